package state

// queueCounts counts, for each record of a relay partition, in how many queues it still waits. A record is queued once for each
// route that it matches. It is identified by its location.
//
// Queued records usually come and go in the order of the log, so most calls are for a location near the previous one. The
// counts of groupSize neighbouring locations therefore form a group, which is one entry of the map. The group that was used
// last, the "current" one, is kept outside the map. Most calls then need no map access.
type queueCounts struct {
	groups map[int64]countGroup // by location / groupSize
	peak   int                  // the largest len(groups) so far

	key   int64      // the key of the current group
	group countGroup // the current group; groups[key] is out of date

	len int // the number of locations that are queued
}

// countGroup has the counts of neighbouring locations. 16 bits are enough, because a topic has far
// fewer than 65,536 routes.
type countGroup [groupSize]uint16

const groupSize = 8

// get returns the count of a location, which is 0 if it is in no queue.
func (c *queueCounts) get(location int64) uint16 { return *c.at(location) }

// at returns a pointer to the count of a location. The pointer is valid until the next call.
func (c *queueCounts) at(location int64) *uint16 {
	if key := location / groupSize; key != c.key {
		c.switchTo(key)
	}
	return &c.group[uint64(location)%groupSize]
}

// switchTo writes the current group back to the map, and makes another group the current one.
func (c *queueCounts) switchTo(key int64) {
	if c.group == (countGroup{}) { // all counts are 0
		delete(c.groups, c.key)
	} else {
		c.groups[c.key] = c.group
		c.peak = max(c.peak, len(c.groups))
	}
	c.key = key
	c.group = c.groups[key]
}

// add counts an entry of a queue, and reports whether it is the first one for its location.
func (c *queueCounts) add(location int64) (first bool) {
	n := c.at(location)
	*n++
	if *n == 1 {
		c.len++
	}
	return *n == 1
}

// remove reverses an add, and reports whether that was the last entry for its location.
func (c *queueCounts) remove(location int64) (last bool) {
	n := c.at(location)
	*n--
	if *n > 0 {
		return false
	}
	c.len--
	// A Go map keeps its memory when entries are deleted. Replace a map that has been large, once nothing is queued.
	const largeMap = 1 << 13
	if c.len == 0 && c.peak > largeMap {
		c.groups = map[int64]countGroup{}
		c.peak = 0
	}
	return true
}
