//go:build linux && !piton_portable

package machine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/pitonlock/piton/internal/clock"
)

const bootIDFile = "/proc/sys/kernel/random/boot_id"

// SystemClock returns the kernel's boot clock, which cannot be set, and its boot ID.
func SystemClock() (Clock, error) {
	raw, err := os.ReadFile(bootIDFile)
	id := strings.TrimSpace(string(raw))
	if err == nil && id == "" {
		err = errors.New("empty file")
	}
	if err != nil {
		return Clock{}, fmt.Errorf("read boot ID from %s: %w; mount /proc", bootIDFile, err)
	}
	offset, err := timeNamespaceOffset()
	if err != nil {
		return Clock{}, err
	}
	if _, err := clock.SinceBoot(); err != nil {
		return Clock{}, fmt.Errorf("read CLOCK_BOOTTIME: %w", err)
	}
	now := func() int64 {
		uptime, _ := clock.SinceBoot() // cannot fail after the check above
		return uptime.Nanoseconds() - offset
	}
	return Clock{BootID: id, Now: now}, nil
}

// timeNamespaceOffset returns the nanoseconds that this process's time namespace adds to the boot
// clock. Subtracting them lets containers on one machine agree on expiry times.
func timeNamespaceOffset() (int64, error) {
	const file = "/proc/self/timens_offsets"
	raw, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil // a kernel without time namespaces
	}
	if err != nil {
		return 0, fmt.Errorf("read time namespace offsets: %w", err)
	}
	offset, err := parseOffset(raw)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", file, err)
	}
	return offset, nil
}

// parseOffset finds the line "boottime SECONDS NANOSECONDS".
func parseOffset(raw []byte) (int64, error) {
	for line := range strings.SplitSeq(string(raw), "\n") {
		var name string
		var seconds, nanos int64
		_, err := fmt.Sscan(line, &name, &seconds, &nanos)
		if name != "boottime" && name != "7" { // early kernels print the clock's number
			continue
		}
		if err != nil {
			return 0, fmt.Errorf("line %q: %w; want boottime SECONDS NANOSECONDS", line, err)
		}
		return seconds*int64(time.Second) + nanos, nil
	}
	return 0, errors.New("no line for boottime")
}

// CheckLocalFile returns an error if processes that open the SQLite file at path might not see
// each other's locks.
func CheckLocalFile(path string) error {
	// Another machine, with its own boot clock, could open the file.
	if fs, ok := networkFileSystem(path); ok {
		return fmt.Errorf("%s is on a network file system (%s); use a local disk", path, fs)
	}
	// SQLite keeps its write-ahead log next to the file, so each container would have its own.
	if isMountPoint(path) {
		return fmt.Errorf("%s is mounted without its write-ahead log; mount the directory instead", path)
	}
	return nil
}

// isMountPoint reports whether path is listed in proc_pid_mountinfo(5).
func isMountPoint(path string) bool {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false
	}
	raw, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return false
	}
	path = strings.NewReplacer(`\`, `\134`, " ", `\040`, "\t", `\011`, "\n", `\012`).Replace(path)
	for line := range strings.Lines(string(raw)) {
		if fields := strings.Fields(line); len(fields) > 4 && fields[4] == path {
			return true
		}
	}
	return false
}

// networkFileSystem returns the name of the network file system that holds path, if any.
func networkFileSystem(path string) (string, bool) {
	var fs syscall.Statfs_t
	if syscall.Statfs(path, &fs) != nil {
		return "", false
	}
	name, found := map[uint32]string{
		0x6969:     "NFS",
		0x517b:     "SMB",
		0xfe534d42: "SMB",
		0xff534d42: "SMB",
		0xc36400:   "Ceph",
		0x5346414f: "AFS",
		0x73757245: "Coda",
	}[uint32(fs.Type)] // linux/magic.h
	return name, found
}
