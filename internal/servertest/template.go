package servertest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const toolTimeout = time.Minute // initdb on a stalled machine

// prepare creates a server directory owned by user, with initial data in the subdirectory "data".
// The data is copied from a template, which tool creates once per machine and server version.
func prepare(name, binary string, user *account, tool func(data string) (path string, args []string)) (dir string, err error) {
	dir, err = newDir(name)
	if err != nil {
		return "", err
	}
	template, err := template(name, binary, user, tool)
	if err == nil {
		err = copyTree(template, filepath.Join(dir, "data"), user)
	}
	if err == nil {
		err = chown(user, dir)
	}
	if err != nil {
		return "", errors.Join(fmt.Errorf("data directory for %s: %w", name, err), os.RemoveAll(dir))
	}
	return dir, nil
}

// template returns the template directory, creating it if necessary.
func template(name, binary string, user *account, tool func(data string) (string, []string)) (string, error) {
	version, err := runTool(nil, "/", binary, "--version")
	if err != nil {
		return "", err
	}
	path, args := tool("data") // a fixed name keeps the key stable
	key := sha256.Sum256(fmt.Append(nil, version, path, args, user))
	made := filepath.Join(run.base, fmt.Sprintf("template-%s-%x", name, key[:8]))
	unlock, err := lockFile(made + ".lock")
	if err != nil {
		return "", err
	}
	defer unlock()
	if _, err := os.Stat(made); err == nil {
		return made, nil
	}
	// Build inside the run's directory, so that the next run cleans up if this one is killed.
	staging, err := os.MkdirTemp(run.dir, "template-")
	if err == nil {
		err = chown(user, staging)
	}
	if err != nil {
		return "", err
	}
	path, args = tool(staging)
	if _, err := runTool(user, staging, path, args...); err != nil {
		return "", err
	}
	return made, os.Rename(staging, made)
}

// copyTree copies a directory, preserving modes, and makes user the owner.
func copyTree(from, to string, user *account) error {
	return filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		inside, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		target := filepath.Join(to, inside)
		info, err := entry.Info()
		switch {
		case err != nil:
			return err
		case info.IsDir():
			err = os.Mkdir(target, info.Mode().Perm())
		case info.Mode().IsRegular():
			err = copyFile(path, target, info.Mode().Perm())
		default:
			return fmt.Errorf("%s is %v; want a file or a directory", path, info.Mode())
		}
		return errors.Join(err, chown(user, target))
	})
}

func copyFile(from, to string, mode fs.FileMode) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, text, mode)
}

// runTool runs a program and returns its trimmed standard output.
func runTool(user *account, dir, path string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), toolTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, path, args...)
	command.Dir = dir
	command.Env = environment()
	command.SysProcAttr = attributes(user)
	var output, problems bytes.Buffer
	command.Stdout, command.Stderr = &output, &problems
	err := startFromPinnedThread(command)
	if err == nil {
		err = command.Wait()
	}
	if err != nil {
		message := bytes.TrimSpace(problems.Bytes())
		if len(message) == 0 {
			message = bytes.TrimSpace(output.Bytes())
		}
		return "", fmt.Errorf("%s %s: %w: %s", path, strings.Join(args, " "), errors.Join(err, ctx.Err()), message)
	}
	return strings.TrimSpace(output.String()), nil
}
