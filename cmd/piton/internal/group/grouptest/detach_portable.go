//go:build !linux || piton_portable

package grouptest

// Detach is empty because portable cleanup covers only the process group.
const Detach = ""
