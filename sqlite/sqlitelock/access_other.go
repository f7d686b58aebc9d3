//go:build !linux

package sqlitelock

import "errors"

func createFile(path, _ string) error { return errors.New(path + ": not on this system") }

func writable(string) error { return nil }
