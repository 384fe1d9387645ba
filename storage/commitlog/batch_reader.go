package commitlog

import (
	"errors"
	"io"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// hugeBatch is the size from which a batch must have the right checksum before it gets a buffer. Its length may be damaged.
const hugeBatch = 4 << 20

// batchReader reads whole batches from a file, one after the other. It reads ahead into a buffer.
type batchReader struct {
	file     vfs.File
	pos, end int64 // the position of the next batch, and where to stop
	chunk    int64 // bytes to read at once
	buf      []byte
	have     []byte // the part of buf with the bytes from pos on
	isShort  bool   // the file ends with these bytes, and so before end
}

// next returns the next batch, or nil at the end. h.position is the position where it begins.
// The bytes are valid until the next call. Errors wrap kerr.CorruptMessage or
// record.ErrTruncated if there is no complete batch.
func (r *batchReader) next() (h header, b []byte, err error) {
	for {
		left := r.end - r.pos
		if left == 0 {
			return header{position: r.pos}, nil, nil
		}
		h, b, rest, err := splitBatch(r.have)
		if err == nil {
			h.position = r.pos
			r.pos += h.size
			r.have = rest
			return h, b, nil
		}
		if !errors.Is(err, record.ErrTruncated) {
			return header{position: r.pos}, nil, err
		}
		// The buffer lacks a part of the batch. h.size is its size if the buffer has enough of its header, and otherwise 0.
		allIsRead := int64(len(r.have)) == left || r.isShort
		if allIsRead || h.size > left { // reading more cannot complete the batch
			return header{position: r.pos}, nil, err
		}
		if h.size > hugeBatch {
			if err := checkCRCInFile(r.file, r.pos, h.size); err != nil {
				return header{position: r.pos}, nil, err
			}
		}
		// The next header comes along, because a verifier looks at it.
		if err := r.fill(min(left, max(h.size+longestHeader, r.chunk))); err != nil {
			return header{position: r.pos}, nil, err
		}
	}
}

// seek goes on with the batch at a position.
func (r *batchReader) seek(position int64) {
	r.pos = position
	r.have = nil
	r.isShort = false
}

// fill makes sure that have contains n bytes, if the file has them. It moves the bytes that it has to the start of buf, and reads the rest.
func (r *batchReader) fill(n int64) error {
	if int64(cap(r.buf)) < n {
		r.buf = make([]byte, n)
	}
	r.buf = r.buf[:n]
	kept := copy(r.buf, r.have)
	read, err := r.file.ReadAt(r.buf[kept:], r.pos+int64(kept))
	r.have = r.buf[:kept+read]
	r.isShort = len(r.have) < len(r.buf)
	if r.isShort && !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// checkCRCInFile is checkCRC for the size bytes at a position of a file. It needs little memory.
func checkCRCInFile(file vfs.File, position, size int64) error {
	buffer := make([]byte, min(max(size, legacyHeader), verifierChunk))
	if err := readPadded(file, buffer[:legacyHeader], position); err != nil {
		return err
	}
	sum, covered := record.NewChecksum(buffer)
	for at := int64(covered); at < size; at += int64(len(buffer)) {
		piece := buffer[:min(int64(len(buffer)), size-at)]
		if err := readPadded(file, piece, position+at); err != nil {
			return err
		}
		_, _ = sum.Write(piece)
	}
	return sum.Check()
}
