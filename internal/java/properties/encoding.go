package properties

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/gracchus-mq/gracchus/internal/text"
)

type encoding int

const (
	latin1 encoding = iota
	utf8Text
)

var (
	markUTF8    = []byte{0xef, 0xbb, 0xbf}
	markUTF16LE = []byte{0xff, 0xfe}
	markUTF16BE = []byte{0xfe, 0xff}
	markUTF32LE = []byte{0xff, 0xfe, 0, 0}
	markUTF32BE = []byte{0, 0, 0xfe, 0xff}
)

var errNUL = errors.New("the file has NUL bytes: it is damaged, or UTF-16 without a byte order mark; save it as UTF-8 or as plain text")

// Marked reports whether a file begins with a byte order mark, which names its encoding.
func Marked(data []byte) bool {
	return bytes.HasPrefix(data, markUTF8) || bytes.HasPrefix(data, markUTF16LE) || bytes.HasPrefix(data, markUTF16BE)
}

// decode returns the text of a file as UTF-16 units. Java's strings consist of these, and the escape \uXXXX stands for one. unmarked is
// the encoding to assume if the file has no byte order mark.
func decode(data []byte, unmarked encoding) ([]uint16, error) {
	switch {
	case bytes.HasPrefix(data, markUTF32LE), bytes.HasPrefix(data, markUTF32BE):
		return nil, errors.New("the file is UTF-32: save it as UTF-8 with a byte order mark, or as plain text")
	case Marked(data):
		converted, err := io.ReadAll(text.NewReader(bytes.NewReader(data)))
		if err != nil {
			return nil, err
		}
		return decodeUTF8(converted)
	case bytes.IndexByte(data, 0) >= 0:
		return nil, errNUL
	case unmarked == utf8Text:
		return decodeUTF8(data)
	}
	// In Latin-1, each byte is the number of its character.
	units := make([]uint16, len(data))
	for i, b := range data {
		units[i] = uint16(b)
	}
	return units, nil
}

func decodeUTF8(data []byte) ([]uint16, error) {
	if bytes.IndexByte(data, 0) >= 0 {
		return nil, errNUL
	}
	units := make([]uint16, 0, len(data))
	for i := 0; i < len(data); {
		r, size := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && size == 1 {
			return nil, fmt.Errorf("line %d: the file is not all UTF-8: save it again in one encoding", 1+bytes.Count(data[:i], []byte("\n")))
		}
		units = utf16.AppendRune(units, r)
		i += size
	}
	return units, nil
}

// Text returns the text of a file. The file is UTF-8 unless its byte order mark names another
// encoding.
func Text(data []byte) (string, error) {
	units, err := decode(data, utf8Text)
	return string(utf16.Decode(units)), err
}
