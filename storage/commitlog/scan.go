package commitlog

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// scanner reads the headers of the batches in a part of a segment's file, one block at a time.
type scanner struct {
	file     vfs.File
	pos, end int64 // the position of the next batch, and the position at which the scan ends
	block    *[blockSize]byte
	blockPos int64 // the block's position in the file
	blockLen int64
	lastPos  int64 // the position of the latest batch that the method next has returned
}

// scan returns a scanner for the batches from pos to end. A batch must begin at pos. The
// scanner holds a buffer until close.
func scan(f vfs.File, pos, end int64) scanner {
	return scanner{file: f, pos: pos, end: end, block: blocks.Get().(*[blockSize]byte)}
}

func (s *scanner) close() { blocks.Put(s.block) }

// next returns the header of the next batch. more is false at the end, and before an incomplete
// batch.
func (s *scanner) next() (h header, more bool, err error) {
	if s.pos >= s.end {
		return header{}, false, nil
	}
	if s.pos < s.blockPos || s.pos+record.HeaderSize > s.blockPos+s.blockLen { // the header is not entirely in the block
		s.blockPos = s.pos
		s.blockLen = min(blockSize, s.end-s.pos)
		if err := readPadded(s.file, s.block[:s.blockLen], s.blockPos); err != nil {
			return header{}, false, err
		}
	}
	h, complete, err := parseHeader(s.block[s.pos-s.blockPos : s.blockLen])
	if err != nil {
		return header{}, false, fmt.Errorf("%s at %d: %w", s.file.Name(), s.pos, err)
	}
	if !complete || s.pos+h.size > s.end {
		return header{}, false, nil
	}
	h.position = s.pos
	s.lastPos = s.pos
	s.pos += h.size
	return h, true, nil
}

// rawHeader returns the header bytes of the batch at s.lastPos. They are meaningful only if the batch has format 2, and valid until
// s.next is called again. They lie within the block, because s.next begins a new block for a header that does not fit.
func (s *scanner) rawHeader() []byte { return s.block[s.lastPos-s.blockPos:][:record.HeaderSize] }

// findBatch searches the positions [from, end) of a segment's file, which must begin with a batch. It returns the first batch
// for which the function match returns true. That function gets each header both parsed and as raw bytes. The bytes are
// meaningful only for format 2, and valid only during the call.
func (f *cachedFile) findBatch(from, end int64, match func(h header, raw []byte) bool) (h header, found bool, err error) {
	if from >= end {
		return header{}, false, nil
	}
	err = f.with(func(file vfs.File) error {
		sc := scan(file, from, end)
		defer sc.close()
		for {
			candidate, more, err := sc.next()
			if err != nil {
				return err
			}
			if !more {
				return nil
			}
			if match(candidate, sc.rawHeader()) {
				h = candidate
				found = true
				return nil
			}
		}
	})
	return h, found, err
}

// eachHeader calls visit for the batches between two positions of a segment's file.
func (f *cachedFile) eachHeader(from, end int64, visit func(header)) error {
	_, _, err := f.findBatch(from, end, func(h header, _ []byte) bool {
		visit(h)
		return false // no match, so the search goes on to the end
	})
	return err
}
