// Package process pauses, resumes and inspects operating system processes.
//
// The kernel delivers SIGSTOP thread by thread, some time after kill(2) returns. The functions
// here wait until the new state is visible, so the caller's next step really happens while the
// process is stopped. The Tree variants include descendants, which is where servers such as
// PostgreSQL do their work.
//
// The package reads /proc on Linux and runs ps on other Unix systems. Elsewhere it returns errors.
package process
