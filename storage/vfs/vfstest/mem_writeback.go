package vfstest

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// WriteBackOld makes durable what an operating system would have written by now, if it keeps no change in memory for longer than
// delay. Each file has its own rhythm: it was last written at a random moment within that time. So a later [Mem.Crash] can take more
// from one file than from another.
func (m *Mem) WriteBackOld(rng *rand.Rand, delay time.Duration) {
	oldest := time.Now().Add(-delay)
	m.writeBackUpTo(oldest, func() time.Time { return oldest.Add(time.Duration(rng.Int64N(int64(delay)))) })
}

// WriteBackAll makes everything durable, like the command sync.
func (m *Mem) WriteBackAll() { m.writeBackUpTo(time.Now(), time.Now) }

// writeBackUpTo makes the changes of names up to oldest durable. For the content of each file, it calls upTo to get the limit.
func (m *Mem) writeBackUpTo(oldest time.Time, upTo func() time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(m.pending) > 0 && !m.pending[0].at.After(oldest) {
		m.pending[0].apply(func(n *memNode) map[string]*memNode { return n.disk })
		m.pending = m.pending[1:]
	}
	m.root.writeBack(upTo)
}

// writeBack makes the old changes of a file durable, or those of all files below a directory. upTo is called for each file.
func (n *memNode) writeBack(upTo func() time.Time) {
	if n.isDir() {
		for _, name := range slices.Sorted(maps.Keys(n.names)) { // in a fixed order, so that a seed reproduces the choices
			n.names[name].writeBack(upTo)
		}
		return
	}
	last := upTo()
	for len(n.unsynced) > 0 && !n.unsynced[0].at.After(last) {
		n.unsynced[0].apply(&n.durable)
		n.unsynced = n.unsynced[1:]
	}
}
