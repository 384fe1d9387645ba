package session

import "time"

// Latency returns the time in which ZooKeeper has responded to half of the operations of the last minutes, 0 if
// there were none.
func (c *Client) Latency() time.Duration {
	return time.Duration(c.counts.latency.Recent().Quantile(0.5))
}
