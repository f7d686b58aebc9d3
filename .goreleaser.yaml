version: 2
project_name: piton

before:
  hooks:
    - mkdir -p bin/completions
    - sh -ec 'for s in bash zsh fish; do go run ./cmd/piton completion $s > bin/completions/piton.$s; done'

builds:
  - dir: cmd/piton
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.version=v{{ .Version }}"]
    goos: [linux, darwin]
    goarch: [amd64, arm64]

archives:
  - formats: [tar.gz]
    files:
      - LICENSE
      - README.md
      - CHANGELOG.md
      - { src: bin/completions/*, dst: completions }

nfpms:
  - formats: [deb]
    description: Distributed locks with fencing tokens
    homepage: https://github.com/pitonlock/piton
    maintainer: The Piton Authors
    license: Apache-2.0
    section: utils
    contents:
      - { src: bin/completions/piton.bash, dst: /usr/share/bash-completion/completions/piton }
      - { src: bin/completions/piton.zsh, dst: /usr/share/zsh/vendor-completions/_piton }
      - { src: bin/completions/piton.fish, dst: /usr/share/fish/vendor_completions.d/piton.fish }
      - { src: LICENSE, dst: /usr/share/doc/piton/copyright }

changelog:
  disable: true # CHANGELOG.md has the release notes

release:
  draft: true
