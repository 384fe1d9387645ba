package vfstest

import "time"

// SetCapacity limits the file system to this number of bytes. As in ext4, space is used in blocks of 4 KiB (pageSize).
// A file takes the blocks that were written or allocated. A directory takes one block, and a further one for every
// namesPerBlock names. An operation that needs more space than is left fails with ErrNoSpace. A write first
// fills the remaining space. Renames may need a block; removals and truncations
// never do. A removed file takes space as long as it is open.
//
// The capacity may be less than the space in use.
func (m *Mem) SetCapacity(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.capacity = bytes
	m.limited = true
}

// Used returns the space in use, in bytes.
func (m *Mem) Used() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used
}

// namesPerBlock is how many names of a directory share a block.
const namesPerBlock = 16

// nameCost returns how many bytes one more name takes in a directory with n names.
func nameCost(n int) int64 {
	if n > 0 && n%namesPerBlock == 0 {
		return pageSize
	}
	return 0
}

// fits reports whether there is space for this number of bytes. Zero bytes fit even if more than the capacity is in use.
func (m *Mem) fits(bytes int64) bool {
	return bytes == 0 || !m.limited || m.used+bytes <= m.capacity
}

// roomFor returns how many of n bytes can be written at off.
func (m *Mem) roomFor(node *memNode, n int, off int64) int {
	if !m.limited {
		return n
	}
	missing := int64(0)
	// Visit each block that the write touches: at is first off, and then the start of each following block. A block takes new
	// space only if the file does not have it yet.
	for at := off; at < off+int64(n); at += pageSize - at%pageSize {
		if node.data.pages[at/pageSize] == nil {
			missing += pageSize
			if !m.fits(missing) {
				return int(at - off)
			}
		}
	}
	return n
}

// blocks returns the space that the content takes, in bytes.
func (c *content) blocks() int64 { return int64(len(c.pages)) * pageSize }

// allocate allocates the blocks of a file up to size, as far as there is space. It reports
// whether there was enough.
func (m *Mem) allocate(node *memNode, size int64) bool {
	room := int64(m.roomFor(node, int(size), 0))
	before := node.data.blocks()
	op := dataOp{off: room, allocate: true, at: time.Now()} // allocates the blocks up to room
	op.apply(&node.data)
	m.used += node.data.blocks() - before
	node.unsynced = append(node.unsynced, op)
	return room == size
}

// unlink removes a name of a file or directory. With the last name it frees the blocks.
func (m *Mem) unlink(node *memNode) {
	node.links--
	if node.isDir() {
		m.used -= pageSize
		return
	}
	m.free(node)
}

// free frees the blocks of a file that has no name and is not open.
func (m *Mem) free(node *memNode) {
	if node.links == 0 && node.opens == 0 {
		m.used -= node.data.blocks()
	}
}

// recount computes m.used and the nodes' numbers of names (links) for a new tree, such as the one that a simulated crash leaves.
func (m *Mem) recount(dir *memNode) {
	for i := range len(dir.names) {
		m.used += nameCost(i)
	}
	for _, n := range dir.names {
		n.links++
		switch {
		case n.isDir():
			m.used += pageSize
			m.recount(n)
		case n.links == 1: // a file with several names counts once
			m.used += n.data.blocks()
		}
	}
}
