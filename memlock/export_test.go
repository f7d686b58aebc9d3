package memlock

// Forget simulates a total loss of data.
func (c *Coordinator) Forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastToken = 0
	clear(c.locks)
	clear(c.hugeTokens)
}

// Kept returns the number of lock and watcher entries in memory.
func (c *Coordinator) Kept() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.locks) + len(c.watchers)
}
