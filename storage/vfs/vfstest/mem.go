package vfstest

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Mem is a file system in memory that knows which part of its data is durable.
//
// Every file has two contents: the one that readers see, and the durable one. Between them is
// the list of writes and truncations since the last Sync. In the same way, every directory has
// its names, its durable names, and the list of creations, removals and renames since the last
// SyncDir. [Mem.Crash] chooses from these lists. The rules are those of POSIX: syncing a file
// does not make its name durable, and any combination of unsynced operations may survive.
//
// Names are slash-separated; "a", "/a" and "./a" are the same. One mutex guards everything,
// since the type is for tests.
type Mem struct {
	mu            sync.Mutex
	root          *memNode
	pending       []nameOp // unsynced operations on names, oldest first
	locks         map[*memNode]bool
	open          int   // the number of open files
	usable, total int64 // what Space reports if limited is false
	capacity      int64 // in bytes, if limited
	used          int64 // bytes in use, see mem_space.go
	limited       bool  // SetCapacity was called, so operations fail when the capacity is used up
	ignoresCase   bool  // see NewMemIgnoringCase
}

// memNode is a file or a directory. A removed file exists as long as it is open.
type memNode struct {
	perm  fs.FileMode
	mtime time.Time
	links int // number of names
	opens int // how many times it is open

	names, disk map[string]*memNode // directories: current and durable names

	data, durable content  // files: current and durable content
	unsynced      []dataOp // the changes from durable to data, oldest first
}

// nameOp is a change in one directory, or in two for a rename.
type nameOp struct {
	fromDir *memNode
	removed string   // the name that is removed from fromDir, or ""
	toDir   *memNode // the same as fromDir, except in a rename between directories
	added   string   // the name that is added to toDir, or ""
	node    *memNode // the file or directory that loses or gets the name
	at      time.Time
}

// dataOp is a write (if data is set), a truncation to off, or an allocation up to off.
type dataOp struct {
	off      int64
	data     []byte
	allocate bool
	at       time.Time
}

// NewMem returns an empty file system with 1 TiB of space.
func NewMem() *Mem {
	return &Mem{root: newMemDir(), locks: map[*memNode]bool{}, usable: 1 << 40, total: 1 << 40}
}

// NewMemIgnoringCase is like NewMem, but the file system behaves like that of macOS. A name keeps the case with which it was
// created, and matches in any case.
func NewMemIgnoringCase() *Mem {
	m := NewMem()
	m.ignoresCase = true
	return m
}

func newMemDir() *memNode {
	return &memNode{perm: fs.ModeDir | 0o755, mtime: time.Now(), names: map[string]*memNode{}, disk: map[string]*memNode{}}
}

func (n *memNode) isDir() bool { return n.names != nil }

// SetSpace sets the result of Space for a file system without SetCapacity. It does not limit
// anything.
func (m *Mem) SetSpace(usable, total int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.usable = usable
	m.total = total
}

// OpenFiles returns the number of open files.
func (m *Mem) OpenFiles() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.open
}

func clean(name string) string { return path.Clean("/" + name) }

// spelling returns the name in dir that matches name. It returns name if there is none.
func (m *Mem) spelling(dir *memNode, name string) string {
	if !m.ignoresCase {
		return name
	}
	for existing := range dir.names {
		if strings.EqualFold(existing, name) {
			return existing
		}
	}
	return name
}

// find returns the node with this name, or nil.
func (m *Mem) find(name string) *memNode {
	n := m.root
	for part := range strings.SplitSeq(strings.TrimPrefix(clean(name), "/"), "/") {
		if part == "" {
			continue
		}
		n = n.names[m.spelling(n, part)] // a file has no names
		if n == nil {
			return nil
		}
	}
	return n
}

// parent splits a name into its directory and its last part. dir is nil if there is no such directory.
func (m *Mem) parent(name string) (dir *memNode, base string) {
	d, base := path.Split(clean(name))
	dir = m.find(d)
	if dir == nil || !dir.isDir() {
		return nil, base
	}
	return dir, m.spelling(dir, base)
}

func pathError(op, name string, err error) error {
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// add gives node a name in dir. A directory grows by whole pages, so the space that a name takes (nameCost) depends on how many
// names the directory has.
func (m *Mem) add(dir *memNode, name string, node *memNode) {
	m.used += nameCost(len(dir.names))
	dir.names[name] = node
	node.links++
	m.pending = append(m.pending, nameOp{fromDir: dir, toDir: dir, added: name, node: node, at: time.Now()})
}

// drop is the reverse of add.
func (m *Mem) drop(dir *memNode, name string) {
	node := dir.names[name]
	delete(dir.names, name)
	m.used -= nameCost(len(dir.names))
	m.unlink(node)
	m.pending = append(m.pending, nameOp{fromDir: dir, removed: name, toDir: dir, node: node, at: time.Now()})
}

func (m *Mem) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base := m.parent(name)
	if dir == nil {
		return nil, pathError("open", name, fs.ErrNotExist)
	}
	node := dir.names[base]
	switch {
	case node == nil && flag&os.O_CREATE == 0:
		return nil, pathError("open", name, fs.ErrNotExist)
	case node != nil && flag&(os.O_CREATE|os.O_EXCL) == os.O_CREATE|os.O_EXCL:
		return nil, pathError("open", name, fs.ErrExist)
	case node != nil && node.isDir():
		return nil, pathError("open", name, syscall.EISDIR)
	case node == nil && !m.fits(nameCost(len(dir.names))):
		return nil, pathError("open", name, vfs.ErrNoSpace)
	case node == nil:
		node = &memNode{perm: perm, mtime: time.Now()}
		m.add(dir, base, node)
	}
	f := &memFile{
		fs:       m,
		node:     node,
		name:     name,
		writable: flag&(os.O_WRONLY|os.O_RDWR) != 0,
		readable: flag&os.O_WRONLY == 0,
	}
	if flag&os.O_TRUNC != 0 && f.writable && node.data.size > 0 {
		m.truncate(node, 0)
	}
	m.open++
	node.opens++
	return f, nil
}

func (m *Mem) MkdirAll(name string, perm fs.FileMode) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.root
	for part := range strings.SplitSeq(strings.TrimPrefix(clean(name), "/"), "/") {
		if part == "" {
			continue
		}
		next := n.names[m.spelling(n, part)]
		if next == nil {
			if !m.fits(nameCost(len(n.names)) + pageSize) { // the name, and the first page of the new directory
				return pathError("mkdir", name, vfs.ErrNoSpace)
			}
			next = newMemDir()
			m.add(n, part, next)
			m.used += pageSize
		} else if !next.isDir() {
			return pathError("mkdir", name, syscall.ENOTDIR)
		}
		n = next
	}
	return nil
}

func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base := m.parent(name)
	if dir == nil || dir.names[base] == nil {
		return pathError("remove", name, fs.ErrNotExist)
	}
	if n := dir.names[base]; n.isDir() && len(n.names) > 0 {
		return pathError("remove", name, syscall.ENOTEMPTY)
	}
	m.drop(dir, base)
	return nil
}

func (m *Mem) RemoveAll(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base := m.parent(name)
	if dir != nil && dir.names[base] != nil {
		m.removeTree(dir, base)
	}
	return nil
}

func (m *Mem) removeTree(dir *memNode, name string) {
	node := dir.names[name]
	for _, child := range slices.Sorted(maps.Keys(node.names)) {
		m.removeTree(node, child)
	}
	m.drop(dir, name)
}

func (m *Mem) Rename(oldName, newName string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	fail := func(err error) error {
		return &os.LinkError{Op: "rename", Old: oldName, New: newName, Err: err}
	}
	from, oldBase := m.parent(oldName)
	to, newBase := m.parent(newName)
	if from == nil || to == nil || from.names[oldBase] == nil {
		return fail(fs.ErrNotExist)
	}
	node, there := from.names[oldBase], to.names[newBase]
	switch {
	case node == there:
		return nil
	case there != nil && there.isDir() && !node.isDir():
		return fail(syscall.EISDIR)
	case there != nil && there.isDir() && len(there.names) > 0:
		return fail(fs.ErrExist)
	case there != nil && !there.isDir() && node.isDir():
		return fail(syscall.ENOTDIR)
	}
	// The new name is added before the old one is removed, so even a rename can fail on a full disk.
	if there == nil && !m.fits(nameCost(len(to.names))) {
		return fail(vfs.ErrNoSpace)
	}
	if there != nil {
		m.unlink(there)
	} else {
		m.used += nameCost(len(to.names))
	}
	to.names[newBase] = node
	delete(from.names, oldBase)
	m.used -= nameCost(len(from.names))
	m.pending = append(m.pending, nameOp{fromDir: from, removed: oldBase, toDir: to, added: newBase, node: node, at: time.Now()})
	return nil
}

func (m *Mem) ReadDir(name string) ([]fs.DirEntry, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.find(name)
	if n == nil {
		return nil, pathError("open", name, fs.ErrNotExist)
	}
	if !n.isDir() {
		return nil, pathError("readdir", name, syscall.ENOTDIR)
	}
	entries := make([]fs.DirEntry, 0, len(n.names))
	for _, base := range slices.Sorted(maps.Keys(n.names)) {
		entries = append(entries, fs.FileInfoToDirEntry(n.names[base].info(base)))
	}
	return entries, nil
}

func (m *Mem) Stat(name string) (fs.FileInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.find(name)
	if n == nil {
		return nil, pathError("stat", name, fs.ErrNotExist)
	}
	return n.info(path.Base(clean(name))), nil
}

func (m *Mem) SetModTime(name string, modified time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.find(name)
	if n == nil {
		return pathError("chtimes", name, fs.ErrNotExist)
	}
	n.mtime = modified
	return nil
}

// SyncDir makes the pending operations that involve the directory durable, and takes them off the list.
func (m *Mem) SyncDir(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir := m.find(name)
	if dir == nil || !dir.isDir() {
		return pathError("sync", name, fs.ErrNotExist)
	}
	m.pending = slices.DeleteFunc(m.pending, func(op nameOp) bool {
		if op.fromDir != dir && op.toDir != dir {
			return false
		}
		op.apply(func(n *memNode) map[string]*memNode { return n.disk })
		return true
	})
	return nil
}

// apply replays the operation. names chooses which map of a directory is changed, for example that of the durable names.
// A rename is atomic, as in any journaling file system. A name is removed only if it leads to op.node in that map, because an
// earlier operation on the name may not have been replayed.
func (op nameOp) apply(names func(dir *memNode) map[string]*memNode) {
	if op.removed != "" && names(op.fromDir)[op.removed] == op.node {
		delete(names(op.fromDir), op.removed)
	}
	if op.added != "" {
		names(op.toDir)[op.added] = op.node
	}
}

func (m *Mem) Lock(name string) (io.Closer, error) {
	f, err := m.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	mf := f.(*memFile)
	m.mu.Lock()
	locked := m.locks[mf.node]
	m.locks[mf.node] = true
	m.mu.Unlock()
	if locked {
		f.Close()
		return nil, pathError("lock", name, vfs.ErrLocked)
	}
	return &memLock{mf}, nil
}

type memLock struct{ *memFile }

func (l *memLock) Close() error {
	l.fs.mu.Lock()
	delete(l.fs.locks, l.node)
	l.fs.mu.Unlock()
	return l.memFile.Close()
}

// WriteBack does nothing. It promises no durability on a real disk either, so tests must not find any here.
func (m *Mem) WriteBack(string) error { return nil }

// DropCache forgets the data that a failed sync has kept from the disk.
func (m *Mem) DropCache(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.find(name)
	if n == nil {
		return pathError("fadvise", name, fs.ErrNotExist)
	}
	m.used -= n.data.blocks()
	n.data = n.durable.clone()
	for _, op := range n.unsynced {
		op.apply(&n.data)
	}
	m.used += n.data.blocks()
	return nil
}

func (m *Mem) Space(name string) (usable, total int64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.find(name) == nil {
		return 0, 0, pathError("statfs", name, fs.ErrNotExist)
	}
	if m.limited {
		return max(0, m.capacity-m.used), m.capacity, nil
	}
	return m.usable, m.total, nil
}
