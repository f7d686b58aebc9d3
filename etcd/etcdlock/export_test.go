package etcdlock

var RevokesLiveLeases = revokesLiveLeases

func (c *Coordinator) Subscriptions() int { return c.subscriptions.Len() }
