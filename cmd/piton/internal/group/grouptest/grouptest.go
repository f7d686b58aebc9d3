// Package grouptest helps tests start process trees and find their survivors.
package grouptest

import (
	"bytes"
	"crypto/rand"
	"os"
	"strconv"
)

// Tree is a shell script that prints "ready" and keeps TreeSize processes running: children,
// grandchildren, orphans and, where they can be cleaned up, daemons.
const Tree = `
sleep 600 &
(trap - TERM; exec sleep 601) &
` + Detach + ` sleep 602 &
(` + Detach + ` sh -c 'trap "" HUP; sleep 603 & sleep 604; :' &)
echo ready
sleep 605; :
`

// TreeSize is the number of processes in a fully started Tree.
const TreeSize = 8

// StubbornTree is a Tree in which all processes but one ignore SIGTERM.
const StubbornTree = `trap "" TERM` + Tree

// NewMark returns a unique environment entry, which identifies the processes that inherit it.
func NewMark() string { return "PITON_TEST_MARK=" + rand.Text() }

// Survivors returns the live processes that carry mark, other than holder and its watcher.
// It reads /proc, so it finds nothing outside Linux.
func Survivors(mark string, holder int) []int {
	var pids []int
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == holder {
			continue
		}
		env, _ := os.ReadFile("/proc/" + e.Name() + "/environ") // empty for a zombie
		if !bytes.Contains(env, []byte(mark+"\x00")) {
			continue
		}
		args, _ := os.ReadFile("/proc/" + e.Name() + "/cmdline")
		if len(args) > 0 && !bytes.HasPrefix(args, []byte("lock-watch\x00")) {
			pids = append(pids, pid)
		}
	}
	return pids
}
