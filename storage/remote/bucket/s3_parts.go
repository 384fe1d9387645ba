package bucket

import (
	"bytes"
	"io"
)

const (
	// maxBufferedPart limits the size of a part if the body can be read only once, because the part is then kept in memory.
	maxBufferedPart = 8 << 20
	// firstBuffer is the initial size of the buffer for a part. A small body of unknown size thus needs no large buffer.
	firstBuffer = 64 << 10
)

// nextPart returns the next part of a body, which is valid until the next call. Only an empty body has an empty part.
type nextPart func() (part *io.SectionReader, last bool, err error)

// split cuts a body into the parts of a multipart upload, each of at most partBytes. size is the body's size, or −1 if it is
// unknown. If the body is a whole, unread SectionReader, the parts are sections of it and need no memory. Any other body is
// read into a buffer, one part at a time.
func split(body io.Reader, size, partBytes int64) nextPart {
	if section, ok := body.(*io.SectionReader); ok {
		position, err := section.Seek(0, io.SeekCurrent)
		if err == nil && position == 0 && (size < 0 || size == section.Size()) {
			return splitSection(section, partBytes)
		}
	}
	partBytes = min(partBytes, maxBufferedPart)
	if size >= 0 {
		partBytes = min(partBytes, size)
	}
	checked := &sizeChecker{body: body, size: size}
	return splitStream(checked, int(partBytes))
}

func splitSection(section *io.SectionReader, partBytes int64) nextPart {
	file, position, left := section.Outer()
	return func() (*io.SectionReader, bool, error) {
		part := io.NewSectionReader(file, position, min(left, partBytes))
		position += part.Size()
		left -= part.Size()
		return part, left == 0, nil
	}
}

// splitStream splits a body that can be read only once. It reads one byte more than a part has, to learn whether another
// part follows.
func splitStream(body io.Reader, partBytes int) nextPart {
	buffer := make([]byte, 0, min(partBytes+1, firstBuffer))
	return func() (*io.SectionReader, bool, error) {
		if len(buffer) > partBytes { // drop the previous part; the extra byte after it begins this part
			buffer = append(buffer[:0], buffer[partBytes])
		}
		for len(buffer) <= partBytes {
			if len(buffer) == cap(buffer) { // the first buffer is too small, so grow it to its final size
				buffer = append(make([]byte, 0, partBytes+1), buffer...)
			}
			n, err := body.Read(buffer[len(buffer):cap(buffer)])
			buffer = buffer[:len(buffer)+n]
			if err == io.EOF {
				break
			}
			if err != nil {
				return nil, false, err
			}
		}
		size := int64(min(len(buffer), partBytes))
		last := len(buffer) <= partBytes
		return io.NewSectionReader(bytes.NewReader(buffer), 0, size), last, nil
	}
}
