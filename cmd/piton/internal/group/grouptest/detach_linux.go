//go:build linux && !piton_portable

package grouptest

// Detach is a shell prefix that runs a command in a new session, which Linux cleanup must cover.
const Detach = "setsid"
