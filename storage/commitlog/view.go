package commitlog

import (
	"errors"
	"io"
	"syscall"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// view is a segment as it was at one moment, with all that a check compares its batches with. Appends may go on meanwhile. After a
// truncation the findings of a view mean nothing, so report drops them.
type view struct {
	*core
	segment *segment
	file    vfs.File
	size    int64 // in bytes
	limit   int64 // all offsets are below it: the next segment's base offset, or the log end offset
	sealed  bool  // another segment follows

	epochList  []epochStart // the log's leader epochs; nil if the batches are not compared with them
	generation uint32       // core.truncating when the view began
	uncached   bool         // openUncachedView has opened the file
}

// These errors mean that the log has changed before or during a check.
var (
	errTruncated = errors.New("the log was truncated meanwhile")
	errReplaced  = errors.New("the segment was removed or replaced meanwhile")
)

// openView opens a segment of the log. The caller must close the view. The error may be errReplaced.
func (c *core) openView(s *segment) (view, error) {
	v, err := c.beginView(s)
	if err == nil {
		v.file, err = s.file.acquire()
	}
	return v, err
}

// openUncachedView is openView for a check of the disk itself; see vfs.Uncached. A sector that the disk cannot read counts as damaged.
func (c *core) openUncachedView(s *segment) (view, error) {
	v, err := c.beginView(s)
	if err != nil {
		return v, err
	}
	file, err := s.file.openUncached()
	v.file = zeroingFile{file}
	v.uncached = true
	return v, err
}

// beginView reads the state of the log in the reverse order of an append's writes. The size and the epochs thus cover the limit.
func (c *core) beginView(s *segment) (view, error) {
	v := view{core: c, segment: s, generation: c.awaitTruncation()}
	v.limit = c.offsets.end.Load()
	list := c.segments.list()
	i := indexOfSegment(list, s.base)
	if i < 0 || list[i] != s {
		return v, errReplaced
	}
	v.sealed = i+1 < len(list)
	if v.sealed {
		v.limit = list[i+1].base
	}
	v.size = s.size.Load()
	if !c.ignoresEpochs.Load() {
		v.epochList = c.epochs.all()
	}
	return v, nil
}

// awaitTruncation waits while a truncation changes the segments, and returns core.truncating.
func (c *core) awaitTruncation() (generation uint32) {
	if generation = c.truncating.Load(); generation%2 == 0 {
		return generation
	}
	c.mu.Lock() // the truncation holds it
	defer c.mu.Unlock()
	return c.truncating.Load()
}

// beginTruncation makes all views outdated, and lets new ones wait until end is called. The caller holds mu, and opens no view meanwhile.
func (c *core) beginTruncation() (end func()) {
	c.truncating.Add(1)
	return func() { c.truncating.Add(1) }
}

func (v *view) close() {
	if v.uncached {
		v.file.Close()
	} else {
		v.segment.file.release()
	}
}

// report adds a finding to the log's damage, and returns the error for it.
func (v *view) report(d *damage) error {
	switch {
	case v.truncating.Load() != v.generation:
		return errTruncated
	case v.segments.dropped(v.segment):
		return errReplaced
	}
	return v.noteDamage(d)
}

// isBeyond reports whether an offset that an index names lies after the segment. The active segment may have grown since the view
// began, and an append writes index entries before it moves the end. So this waits for a running append. The caller must not hold mu.
func (v *view) isBeyond(offset int64) bool {
	if offset < v.limit || v.sealed {
		return offset >= v.limit
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return offset >= v.segments.nextBase(v.segment, v.offsets.end.Load())
}

// mayHaveHoles reports whether compaction explains offsets without a batch in the segment.
func (c *core) mayHaveHoles(s *segment) bool {
	return c.cfg.Load().Compact || s.base < c.cleaned.Load()
}

// headerAt reads the header at a position. ok is false if no batch can begin there.
func (v *view) headerAt(position int64) (h header, ok bool, err error) {
	if position < 0 || position >= v.size {
		return header{}, false, nil
	}
	block := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(block)
	head := block[:min(longestHeader, v.size-position)]
	if err := readPadded(v.file, head, position); err != nil {
		return header{}, false, err
	}
	h, complete, parseErr := parseHeader(head)
	h.position = position
	return h, parseErr == nil && complete && position+h.size <= v.size, nil
}

// zeroingFile reads the blocks that the disk cannot read as zeros.
type zeroingFile struct{ vfs.File }

func (f zeroingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if !errors.Is(err, syscall.EIO) {
		return n, err
	}
	for n < len(p) {
		at := off + int64(n)
		block := p[n:min(len(p), n+blockSize-int(at%blockSize))]
		read, err := f.File.ReadAt(block, at)
		switch {
		case errors.Is(err, syscall.EIO):
			clear(block)
		case err != nil:
			return n + read, err
		}
		n += len(block)
	}
	return n, nil
}

// readPadded is readFull for a file that may have lost its end. The missing bytes are zeros, which no check accepts.
func readPadded(f vfs.File, p []byte, off int64) error {
	n, err := f.ReadAt(p, off)
	if n < len(p) && err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	clear(p[n:])
	return nil
}
