package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

const rootModule = "github.com/pitonlock/piton"

// tagAndFetch tags the clone and copies the tags into the current repository.
func tagAndFetch(clone, version string) error {
	if _, err := tag(clone, version); err != nil {
		return err
	}
	if _, err := run(".", "git", "fetch", "--tags", clone); err != nil {
		return err
	}
	// GitHub starts no workflow for a push of more than three tags, so the root tag goes alone.
	fmt.Printf("Tagged. To publish:\n  git push origin 'refs/tags/*/%s'\n  git push origin %[1]s\n", version)
	return nil
}

// tag makes the modules require each other at version, commits that, and tags each public module.
// It returns their directories.
func tag(repo, version string) ([]string, error) {
	if module.CanonicalVersion(version) != version || module.Check(rootModule, version) != nil {
		return nil, fmt.Errorf("invalid version %q; want one like v0.1.0", version)
	}
	dirs, err := publicModules(repo)
	if err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		if err := pinSiblings(filepath.Join(repo, dir, "go.mod"), version); err != nil {
			return nil, err
		}
		// The workspace must build before the tags are published.
		replace := fmt.Sprintf("-replace=%s@%s=./%s", path.Join(rootModule, dir), version, dir)
		if _, err := run(repo, "go", "work", "edit", replace); err != nil {
			return nil, err
		}
	}
	if _, err := run(repo, "git", "commit", "--all", "--message", "Release "+version); err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		if _, err := run(repo, "git", "tag", path.Join(dir, version)); err != nil {
			return nil, err
		}
	}
	return dirs, nil
}

// publicModules returns the directories of the workspace's modules, except examples and tests.
func publicModules(repo string) ([]string, error) {
	list, err := run(repo, "go", "list", "-m")
	var dirs []string
	for _, name := range strings.Fields(list) {
		dirs = append(dirs, path.Join(".", strings.TrimPrefix(name, rootModule)))
	}
	return slices.DeleteFunc(dirs, func(dir string) bool {
		return strings.Contains(dir, "internal/") || dir == "examples" || dir == "lab/peers"
	}), err
}

// pinSiblings rewrites a go.mod to require Piton's other modules at version. It drops their replace
// directives, which "go install" rejects.
func pinSiblings(file, version string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	mod, err := modfile.Parse(file, data, nil)
	if err != nil {
		return err
	}
	args := []string{"mod", "edit", "-fmt"}
	for _, r := range mod.Require {
		if strings.HasPrefix(r.Mod.Path, rootModule) {
			args = append(args, "-require="+r.Mod.Path+"@"+version, "-dropreplace="+r.Mod.Path)
		}
	}
	_, err = run(".", "go", append(args, file)...)
	return err
}
