package commitlog

// Open returns the number of open files.
func (c *FileCache) Open() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open
}

// HasOpenTransaction reports whether the producer has a transaction here without a marker.
func (p *Producers) HasOpenTransaction(producerID int64) bool {
	return p.TransactionStart(producerID) >= 0
}
