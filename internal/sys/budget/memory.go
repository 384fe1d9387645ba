package budget

// Memory is a limit of bytes that refuses what does not fit, and counts these refusals. It is safe for concurrent use.
type Memory struct {
	Counter
	Shortages
}

// Take counts n more bytes if they fit, and reports whether they do.
func (m *Memory) Take(n int64) bool {
	if !m.TryAdd(n) {
		m.CountRefusal()
		return false
	}
	return true
}

// Usage returns the limit, the bytes in use and the number of refusals, for the metrics with this name.
func (m *Memory) Usage(name string) Usage { return m.Shortages.Usage(name, m.Limit, m.Used()) }
