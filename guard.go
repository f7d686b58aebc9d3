package piton

import "context"

// A Guard protects a storage system from stale writes. For each lock it stores a high-water mark:
// the newest fence it has been sealed with.
//
// Sealing is all that a [Locker] needs. Each implementation has its own methods for writing,
// such as Tx in package sqlguard. Package guardtest has the conformance tests.
type Guard interface {
	// Seal atomically raises the high-water mark of f.Lock to f and commits the change. It
	// succeeds if f.Token is greater than the mark's token or if the mark is already f.
	// Otherwise it returns a [*StaleError].
	//
	// Any other error means that the outcome is unknown. It is safe to retry with the same fence.
	Seal(ctx context.Context, f Fence) error
}
