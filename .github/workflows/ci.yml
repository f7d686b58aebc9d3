name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  make:
    strategy:
      fail-fast: false
      matrix:
        target: [test, lint, test-long, cross-vet, release-check]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: golang:1.26-bookworm # the test servers are Debian packages
      options: --init --shm-size=4g --privileged # one test creates a mount namespace
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory '*'
      - run: make ${{ matrix.target }}
