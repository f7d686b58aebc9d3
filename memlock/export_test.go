package memlock

// Wipe simulates a total loss of data.
func (c *Coordinator) Wipe() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastToken = 0
	clear(c.locks)
	clear(c.hugeTokens)
}

// Entries returns the number of lock and watcher entries in memory.
func (c *Coordinator) Entries() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.locks) + len(c.watchers)
}
