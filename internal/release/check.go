package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"
)

// rehearsal is a version that will never be published.
const rehearsal = "v0.999.0"

// check releases the clone to a file proxy and then uses each module as an outsider would.
func check(clone string) error {
	tmp := filepath.Join(clone, ".git", "rehearsal") // outside every module's files
	proxy, bin := filepath.Join(tmp, "proxy"), filepath.Join(tmp, "bin")
	for key, value := range map[string]string{"user.name": "Rehearsal", "user.email": "rehearsal@example.com"} {
		if _, err := run(clone, "git", "config", key, value); err != nil {
			return err
		}
	}
	dirs, err := tag(clone, rehearsal)
	if err != nil {
		return err
	}
	// GoReleaser builds from the workspace of the release commit.
	if _, err := run(clone, "go", "list", "-deps", "./cmd/piton"); err != nil {
		return err
	}
	for _, dir := range dirs {
		if err := publish(proxy, clone, dir); err != nil {
			return err
		}
	}
	if err := useProxy(proxy, filepath.Join(tmp, "modcache"), bin); err != nil {
		return err
	}
	for _, dir := range dirs {
		name := path.Join(rootModule, dir)
		if dir == "cmd/piton" {
			err = installCLI(name, bin)
		} else {
			err = buildConsumer(name, filepath.Join(tmp, "consumer-"+path.Base(name)))
		}
		if err != nil {
			return err
		}
		fmt.Println("installed", name)
	}
	return nil
}

// publish adds the module in dir to the proxy. See https://go.dev/ref/mod#goproxy-protocol.
func publish(proxy, repo, dir string) error {
	m := module.Version{Path: path.Join(rootModule, dir), Version: rehearsal}
	var archive bytes.Buffer
	if err := zip.CreateFromVCS(&archive, m, repo, path.Join(dir, rehearsal), strings.TrimPrefix(dir, ".")); err != nil {
		return err
	}
	gomod, err := os.ReadFile(filepath.Join(repo, dir, "go.mod"))
	if err != nil {
		return err
	}
	return writeFiles(filepath.Join(proxy, m.Path, "@v"), map[string]string{
		"list":              rehearsal + "\n",
		rehearsal + ".info": fmt.Sprintf(`{"Version":%q}`, rehearsal),
		rehearsal + ".mod":  string(gomod),
		rehearsal + ".zip":  archive.String(),
	})
}

// useProxy configures all later go commands. Third-party modules come from the user's module cache
// if possible. A separate cache keeps the rehearsal version out of the user's.
func useProxy(proxy, modcache, bin string) error {
	env, err := run(".", "go", "env", "GOMODCACHE", "GOPROXY")
	userCache, userProxy, _ := strings.Cut(env, "\n")
	return errors.Join(err,
		os.Setenv("GOPROXY", "file://"+proxy+",file://"+userCache+"/cache/download,"+userProxy),
		os.Setenv("GOMODCACHE", modcache),
		os.Setenv("GOBIN", bin),
		os.Setenv("GOWORK", "off"),
		os.Setenv("GOSUMDB", "off"),
		os.Setenv("CGO_ENABLED", "0"),
		os.Setenv("GOFLAGS", "-modcacherw -trimpath -buildvcs=false"),
	)
}

func installCLI(name, bin string) error {
	if _, err := run(".", "go", "install", name+"@latest"); err != nil {
		return err
	}
	version, err := run(".", filepath.Join(bin, "piton"), "version")
	if err == nil && !strings.Contains(version, rehearsal) {
		return fmt.Errorf("the installed command reports %q; want version %s", version, rehearsal)
	}
	return err
}

// buildConsumer builds a new module that imports every public package of the named module.
func buildConsumer(name, dir string) error {
	if err := writeFiles(dir, map[string]string{"go.mod": "module consumer\n"}); err != nil {
		return err
	}
	if _, err := run(dir, "go", "get", name+"@latest"); err != nil {
		return err
	}
	packages, err := run(dir, "go", "list", "-mod=mod", "-f", `{{if ne .Name "main"}}{{.ImportPath}}{{end}}`, name+"/...")
	if err != nil {
		return err
	}
	source := "package consumer\n"
	for _, pkg := range strings.Fields(packages) {
		if !strings.Contains(pkg, "/internal/") {
			source += fmt.Sprintf("import _ %q\n", pkg)
		}
	}
	if !strings.Contains(source, "import") {
		return fmt.Errorf("%s has no public packages", name)
	}
	if err := writeFiles(dir, map[string]string{"consumer.go": source}); err != nil {
		return err
	}
	_, err = run(dir, "go", "build", "-mod=mod", ".") // records indirect requirements, as tidy would
	return err
}

func writeFiles(dir string, files map[string]string) error {
	err := os.MkdirAll(dir, 0o755)
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	return err
}
