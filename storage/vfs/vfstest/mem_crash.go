package vfstest

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// Crash returns a possible state of the disk after a power loss at this moment, as a new file
// system where everything is durable and nothing is open or locked. It has everything that was
// synced. Each unsynced operation on a name and each unsynced truncation may be lost or not. Of
// an unsynced write, any of its sectors may be lost; the file may still have grown, with zeros
// in their place. rng makes the choices, so a seed reproduces a crash. The Mem itself does not
// change, so many crashes can be tried from one moment.
//
// Disks write whole sectors of at least 512 bytes. Most files in tests would fit into one
// sector, so some crashes use smaller ones. The smallest has five bytes. With four, a crash could
// lose just the leader epoch of a batch. No recovery could notice that, because Kafka's checksum
// does not cover this field.
func (m *Mem) Crash(rng *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := crash{
		rng:       rng,
		names:     map[*memNode]map[string]*memNode{},
		survivors: map[*memNode]*memNode{},
	}
	// Some crashes keep nearly everything and some nearly nothing. Such extremes find bugs that a
	// fixed chance of one half would miss.
	odds := []float64{0, 0.1, 0.5, 0.9, 1}
	c.keepName = odds[rng.IntN(len(odds))]
	c.keepData = odds[rng.IntN(len(odds))]
	sectors := []int64{5, 64, 512}
	c.sector = sectors[rng.IntN(len(sectors))]
	for _, op := range m.pending {
		if c.chance(c.keepName) {
			op.apply(c.namesOf)
		}
	}
	return m.successor(c.survivor(m.root))
}

// Kill returns the state after the end of the process, as a new file system where nothing is
// open or locked. It has everything that was written. Unsynced changes stay unsynced, so a later Crash can still lose them.
func (m *Mem) Kill() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	// twin returns a deep copy of a node. It copies each node only once, although several names and operations may refer to it.
	twins := map[*memNode]*memNode{}
	var twin func(n *memNode) *memNode
	twin = func(n *memNode) *memNode {
		if n == nil {
			return nil
		}
		if t, ok := twins[n]; ok {
			return t
		}
		t := &memNode{perm: n.perm, mtime: n.mtime, data: n.data.clone(), durable: n.durable.clone(), unsynced: cloneOps(n.unsynced)}
		twins[n] = t
		if n.isDir() {
			t.names = map[string]*memNode{}
			t.disk = map[string]*memNode{}
			for name, child := range n.names {
				t.names[name] = twin(child)
			}
			for name, child := range n.disk {
				t.disk[name] = twin(child)
			}
		}
		return t
	}
	k := m.successor(twin(m.root))
	for _, op := range m.pending {
		op.fromDir = twin(op.fromDir)
		op.toDir = twin(op.toDir)
		op.node = twin(op.node)
		k.pending = append(k.pending, op)
	}
	return k
}

// successor returns a file system of the same size with another tree.
func (m *Mem) successor(root *memNode) *Mem {
	s := &Mem{root: root, locks: map[*memNode]bool{}, usable: m.usable, total: m.total, capacity: m.capacity, limited: m.limited}
	s.ignoresCase = m.ignoresCase
	s.recount(root)
	return s
}

// crash has the choices of one crash.
type crash struct {
	rng                *rand.Rand
	keepName, keepData float64                          // the probabilities that an unsynced change of a name, or of data, survives
	sector             int64                            // size of a sector in bytes
	names              map[*memNode]map[string]*memNode // the names of each directory that survive
	survivors          map[*memNode]*memNode            // the results of survivor, so that each node is copied once
}

func (c *crash) chance(p float64) bool { return c.rng.Float64() < p }

// namesOf returns the surviving entries of a directory. They begin as its durable ones, and Crash applies operations to them.
func (c *crash) namesOf(dir *memNode) map[string]*memNode {
	names, ok := c.names[dir]
	if !ok {
		names = maps.Clone(dir.disk)
		c.names[dir] = names
	}
	return names
}

// survivor returns what is left of a file, or of a directory with all below it, as a new node in which everything is durable.
func (c *crash) survivor(n *memNode) *memNode {
	if s, ok := c.survivors[n]; ok {
		return s
	}
	s := &memNode{perm: n.perm, mtime: n.mtime}
	c.survivors[n] = s
	if n.isDir() {
		s.names = map[string]*memNode{}
		s.disk = map[string]*memNode{}
		names := c.namesOf(n)
		for _, name := range slices.Sorted(maps.Keys(names)) { // in a fixed order, so that a seed reproduces the choices
			child := c.survivor(names[name])
			s.names[name] = child
			s.disk[name] = child
		}
		return s
	}
	s.durable = n.durable.clone()
	for _, op := range n.unsynced {
		c.keepSome(op, &s.durable)
	}
	s.data = s.durable.clone()
	return s
}

// keepSome applies the surviving part of an unsynced operation: all, nothing, or some sectors
// of a write.
func (c *crash) keepSome(op dataOp, disk *content) {
	if op.data == nil { // a truncation or an allocation
		if c.chance(c.keepData) {
			op.apply(disk)
		}
		return
	}
	keepWhole := c.keepData * c.keepData // squaring lowers the chance, so that more writes survive only in part
	if c.chance(keepWhole) {
		op.apply(disk)
		return
	}
	// Divide the write into pieces of random length that end at sector boundaries, and keep or lose each piece.
	end := op.off + int64(len(op.data))
	for at := op.off; at < end; {
		next := at + 1 + c.rng.Int64N(end-op.off)
		next = min(end, (next+c.sector-1)/c.sector*c.sector) // rounded up to a sector
		if c.chance(c.keepData) {
			disk.writeAt(op.data[at-op.off:next-op.off], at)
		}
		at = next
	}
	if end > disk.size && c.chance(0.5) {
		disk.truncate(end) // the file has grown, but has zeros in place of the lost end
	}
}
