package script

import (
	"fmt"
	"strings"
)

// LacksPrivilege reports whether a server error message is an ACL rejection, either of a
// command or from inside a script.
func LacksPrivilege(message string) bool {
	return strings.HasPrefix(message, "NOPERM") || LacksPrivilegeInScript(message)
}

// LacksPrivilegeInScript reports whether a server error message is an ACL rejection from a
// script that had already started, and so may have written.
func LacksPrivilegeInScript(message string) bool {
	return strings.Contains(message, "The user executing the script can't") || // Redis 7
		strings.Contains(message, "ACL failure in script")
}

// Explain adds advice to authentication and ACL errors. It returns other errors, and nil, as is.
func Explain(err error) error {
	switch {
	case err == nil:
		return nil
	case LacksPrivilege(err.Error()):
		return fmt.Errorf("the user lacks a privilege; apply the ACL rule in docs/backends/redis.md: %w", err)
	case strings.HasPrefix(err.Error(), "NOAUTH"), strings.Contains(err.Error(), "unauthenticated"):
		// Redis rejects a long unauthenticated command with a protocol error instead of NOAUTH.
		return fmt.Errorf("the server requires a password; set Username and Password in the client options: %w", err)
	}
	return err
}

// UnexpectedReply returns the error for a reply that does not have the expected shape.
func UnexpectedReply(reply any) error {
	return fmt.Errorf("unexpected reply %v; check that nothing else writes to piton:* keys", reply)
}
