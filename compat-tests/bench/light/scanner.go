package light

import (
	"io"

	primitives "github.com/gracchus-mq/gracchus/protocol/wire"
)

const (
	scanWindow = 128 << 10 // bytes
	lookAhead  = 4 << 10   // bytes; more than any element of an array takes without its own arrays of structures
)

// scanner reads a request of a flexible version through a window. So 200 light brokers can each read a large one at
// the same time, in little memory. The caller calls advance before each element.
type scanner struct {
	primitives.Reader
	from   io.Reader
	unread int // bytes of the request that from still has
	window []byte
	err    error // of from
}

func newScanner(from io.Reader, size int, window []byte) *scanner {
	s := &scanner{from: from, unread: size, window: window}
	s.Reader = primitives.NewReader(nil, true)
	s.advance()
	return s
}

// advance makes sure that the window has lookAhead bytes, or the rest of the request. It returns false after an error.
func (s *scanner) advance() bool {
	if s.Len() < lookAhead {
		s.refill()
	}
	return !s.Failed()
}

func (s *scanner) refill() {
	if s.unread == 0 || s.Failed() {
		return
	}
	kept := copy(s.window, s.Rest())
	more := min(s.unread, len(s.window)-kept)
	_, s.err = io.ReadFull(s.from, s.window[kept:kept+more])
	s.unread -= more
	s.Reader = primitives.NewReader(s.window[:kept+more], true)
	if s.err != nil {
		s.Fail()
	}
}

// elements reads the length of an array, which may reach beyond the window.
func (s *scanner) elements() int { return s.Uvarint() - 1 }

// ids appends an array of broker ids.
func (s *scanner) ids(to []int32) []int32 {
	for range s.ArrayLen(4) {
		to = append(to, s.Int32())
	}
	return to
}

func (s *scanner) skipIDs() { s.Take(4 * s.ArrayLen(4)) }

// remainder returns all bytes of the request that were not read yet.
func (s *scanner) remainder() ([]byte, error) {
	all := make([]byte, s.Len()+s.unread)
	n := copy(all, s.Rest())
	_, err := io.ReadFull(s.from, all[n:])
	return all, err
}

// complete reports whether the whole request was read without an error.
func (s *scanner) complete() bool { return !s.Failed() && s.Len() == 0 && s.unread == 0 }
