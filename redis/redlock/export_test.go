package redlock

import "time"

// WaitForAll lets background requests finish and makes later calls wait for every server.
func (c *Coordinator) WaitForAll() {
	<-c.inFlight.idle()
	c.grace = time.Hour
}

// StopWaitingForAll lets background requests finish and restores the default grace period.
func (c *Coordinator) StopWaitingForAll() {
	<-c.inFlight.idle()
	c.grace = stragglerGrace
}
