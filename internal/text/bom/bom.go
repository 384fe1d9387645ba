// Package bom reads text whose byte order mark names its encoding, as Windows and its editors write it.
package bom

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

var (
	markUTF8    = []byte{0xef, 0xbb, 0xbf}
	markUTF16LE = []byte{0xff, 0xfe}
	markUTF16BE = []byte{0xfe, 0xff}
)

var (
	errHalfCharacter = errors.New("the text is UTF-16 and ends within a character")
	errLoneSurrogate = errors.New("the text is UTF-16 and has half of a surrogate pair")
)

// Present reports whether data begins with the byte order mark of UTF-8 or UTF-16.
func Present(data []byte) bool {
	return bytes.HasPrefix(data, markUTF8) || bytes.HasPrefix(data, markUTF16LE) || bytes.HasPrefix(data, markUTF16BE)
}

// NewReader returns a reader of the text in in. If the text begins with a byte order mark, the reader drops
// the mark, and converts UTF-16 to UTF-8. Other input stays as it is. The reader has a buffer of size bytes,
// and returns an error for invalid UTF-16.
//
// NewReader waits for more bytes only as long as the input matches a mark, so it does not block on a short first line
// from a terminal or a pipe.
func NewReader(in io.Reader, size int) *bufio.Reader {
	r := bufio.NewReaderSize(in, size)
	switch {
	case skip(r, markUTF8): // the text needs no conversion
	case skip(r, markUTF16LE):
		return bufio.NewReaderSize(&utf16Reader{in: r, order: binary.LittleEndian}, size)
	case skip(r, markUTF16BE):
		return bufio.NewReaderSize(&utf16Reader{in: r, order: binary.BigEndian}, size)
	}
	return r
}

// ReadAll returns all the text in in, as a reader from NewReader converts it.
func ReadAll(in io.Reader) ([]byte, error) {
	const bufferBytes = 4096
	return io.ReadAll(NewReader(in, bufferBytes))
}

// skip discards mark if the input begins with it, and reports whether it did. It peeks at one more byte at a
// time, so that it never waits for bytes after a mismatch.
func skip(r *bufio.Reader, mark []byte) bool {
	for n := 1; n <= len(mark); n++ {
		if begin, _ := r.Peek(n); !bytes.Equal(begin, mark[:n]) {
			return false
		}
	}
	_, _ = r.Discard(len(mark)) // Peek has buffered them
	return true
}

type utf16Reader struct {
	in      *bufio.Reader
	order   binary.ByteOrder
	encoded [utf8.UTFMax]byte // the current character in UTF-8
	pending []byte            // the part of encoded that Read has not returned yet
}

// maxCharacterBytes is the size of the longest character in UTF-16, a surrogate pair.
const maxCharacterBytes = 4

// Read blocks only for its first character. After that it goes on only while a whole character is surely buffered.
func (u *utf16Reader) Read(out []byte) (n int, err error) {
	for n < len(out) {
		if len(u.pending) == 0 {
			if n > 0 && u.in.Buffered() < maxCharacterBytes {
				break
			}
			r, err := u.character()
			if err != nil {
				return n, err
			}
			u.pending = utf8.AppendRune(u.encoded[:0], r)
		}
		copied := copy(out[n:], u.pending)
		n += copied
		u.pending = u.pending[copied:]
	}
	return n, nil
}

func (u *utf16Reader) character() (rune, error) {
	first, err := u.unit()
	if err != nil {
		return 0, err
	}
	if !utf16.IsSurrogate(first) {
		return first, nil
	}
	second, err := u.unit()
	if errors.Is(err, io.EOF) {
		return 0, errHalfCharacter
	} else if err != nil {
		return 0, err
	}
	r := utf16.DecodeRune(first, second)
	if r == utf8.RuneError {
		return 0, errLoneSurrogate
	}
	return r, nil
}

func (u *utf16Reader) unit() (rune, error) {
	b, err := u.in.Peek(2)
	if len(b) == 1 && errors.Is(err, io.EOF) {
		return 0, errHalfCharacter
	} else if err != nil {
		return 0, err
	}
	unit := u.order.Uint16(b)
	_, _ = u.in.Discard(2) // Peek has buffered them
	return rune(unit), nil
}
