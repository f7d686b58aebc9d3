// Package group runs a command and kills it, with its subprocesses, before a deadline.
//
// The caller may itself be killed or suspended, so the deadline is enforced by a watcher: a second
// process of the same executable. Watcher and command each get their own process group.
//
//	caller --- requests ---> watcher --- signals ---> command
//	       <--- reports ----
//
// The command's processes are stopped in these cases:
//
//   - The deadline approaches: SIGTERM, then SIGKILL just before the deadline.
//   - The command exits: its remaining processes get SIGTERM, then SIGKILL.
//   - The caller dies: the request pipe closes and the watcher sends SIGKILL.
//   - The watcher dies, or misses the deadline: the caller sends SIGKILL.
//
// On Linux this covers every descendant of the command, including daemons. On other Unix systems,
// and with the piton_portable build tag, it covers only the command's process group. Work handed
// to another service (ssh, docker, systemd-run) and other users' processes are never covered.
package group
