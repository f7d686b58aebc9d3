//go:build !unix

package sqlitelock

import "errors"

func checkWritable(string) error { return errors.ErrUnsupported }
