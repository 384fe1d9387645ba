package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Contents is what a journal's file has for a replay. It keeps only the positions of the batches in memory. It is safe for concurrent
// use. The zero value is a journal that does not exist.
type Contents struct {
	Exists bool
	// Damage is not nil if entries are missing that were synced. Any log may lack acknowledged records then.
	Damage error

	file    vfs.File
	entries map[LogID][]Entry
}

// Entry is an append that a log may lack.
type Entry struct {
	From, To int64 // as in Span
	position int64 // of the batches
	size     int
}

// Read reads the journal of a log directory. It returns the intact entries even if others are damaged. Call Close afterwards.
func Read(fsys vfs.FS, dir string) *Contents {
	file, err := fsys.OpenFile(filepath.Join(dir, FileName), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return &Contents{}
	}
	if err != nil {
		return &Contents{Exists: true, Damage: err}
	}
	r := reader{Contents: &Contents{Exists: true, file: file, entries: map[LogID][]Entry{}}}
	for _, g := range r.needed(r.findGroups()) {
		r.addEntries(g)
	}
	return r.Contents
}

// Of returns the entries of a log in their order.
func (c *Contents) Of(log LogID) []Entry { return c.entries[log] }

// Batches reads the batches of an entry. It may use the memory of buffer.
func (c *Contents) Batches(e Entry, buffer []byte) ([]byte, error) {
	buffer = slices.Grow(buffer[:0], e.size)[:e.size]
	_, err := c.file.ReadAt(buffer, e.position)
	return buffer, err
}

// Close closes the file, and frees the entries.
func (c *Contents) Close() {
	if c.file != nil {
		c.file.Close() // nothing was written
	}
	c.file = nil
	c.entries = nil
}

// reader fills Contents.
type reader struct {
	*Contents
	buffer []byte
}

// foundGroup is an intact group in the file.
type foundGroup struct {
	groupHeader
	position int64
}

func (r *reader) noteDamage(err error) {
	if r.Damage == nil {
		r.Damage = err
	}
}

// read returns nil if the file is too short or cannot be read there. The bytes are valid until the next call.
func (r *reader) read(position int64, size int) []byte {
	r.buffer = slices.Grow(r.buffer[:0], size)[:size]
	n, err := r.file.ReadAt(r.buffer, position)
	if n == size {
		return r.buffer
	}
	if !errors.Is(err, io.EOF) {
		r.noteDamage(err)
	}
	return nil
}

func (r *reader) readSalt() (salt uint64, ok bool) {
	for position := int64(0); position < ringStart; position += blockSize {
		block := make([]byte, fileHeaderSize)
		if _, err := r.file.ReadAt(block, position); err != nil {
			continue // the other copy is enough
		}
		if salt, ok = parseFileHeader(block); ok {
			return salt, true
		}
	}
	return 0, false
}

// findGroups looks at every block, so that it also finds the groups after a damaged one.
func (r *reader) findGroups() (groups []foundGroup) {
	salt, ok := r.readSalt()
	if !ok {
		r.noteDamage(errors.New("both copies of its header are damaged"))
		return nil
	}
	fileSize, err := r.file.Size()
	if err != nil {
		r.noteDamage(err)
	}
	for position := int64(ringStart); position < fileSize; {
		g, ok := r.groupAt(position, salt)
		if !ok {
			position += blockSize
			continue
		}
		groups = append(groups, g)
		position += wholeBlocks(int64(g.size))
	}
	return groups
}

func (r *reader) groupAt(position int64, salt uint64) (g foundGroup, ok bool) {
	block := r.read(position, groupHeaderSize)
	if block == nil {
		return foundGroup{}, false
	}
	g = foundGroup{parseGroupHeader(block), position}
	if g.salt != salt || g.size < groupHeaderSize || g.size > maxGroupBytes {
		return foundGroup{}, false
	}
	whole := r.read(position, g.size)
	return g, whole != nil && hasRightChecksum(whole)
}

// needed sorts the groups, and drops those that a trim has covered.
func (r *reader) needed(groups []foundGroup) []foundGroup {
	if len(groups) == 0 {
		return nil
	}
	slices.SortFunc(groups, func(a, b foundGroup) int { return cmp.Compare(a.number, b.number) })
	due := groups[len(groups)-1].oldest
	groups = slices.DeleteFunc(groups, func(g foundGroup) bool { return g.number < due })
	for _, g := range groups {
		if g.number > due {
			r.noteDamage(fmt.Errorf("group %d is missing or damaged, and group %d shows that it was synced", due, g.number))
		}
		due = g.number + 1
	}
	return groups
}

func (r *reader) addEntries(g foundGroup) {
	whole := r.read(g.position, g.size)
	for at := groupHeaderSize; at < len(whole); {
		s, size, ok := parseEntry(whole[at:])
		if !ok {
			r.noteDamage(fmt.Errorf("group %d ends inside of an entry", g.number))
			return
		}
		at += entryHeaderSize
		r.entries[s.Log] = append(r.entries[s.Log], Entry{From: s.From, To: s.To, position: g.position + int64(at), size: size})
		at += size
	}
}
