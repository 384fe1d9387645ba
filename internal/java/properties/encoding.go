package properties

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/gracchus-mq/gracchus/internal/text/bom"
)

type encoding int

const (
	latin1 encoding = iota
	utf8Text
)

var (
	markUTF32LE = []byte{0xff, 0xfe, 0, 0}
	markUTF32BE = []byte{0, 0, 0xfe, 0xff}
)

var errNUL = errors.New("the file has NUL bytes: it is damaged, or UTF-16 without a byte order mark; save it as UTF-8 or as plain text")

// Marked reports whether a file begins with a byte order mark, which names its encoding.
func Marked(data []byte) bool { return bom.Present(data) }

// decode returns the text of a file as UTF-16 units. Java's strings consist of these, and the escape \uXXXX stands for one. unmarked is
// the encoding to assume if the file has no byte order mark.
func decode(data []byte, unmarked encoding) ([]uint16, error) {
	switch {
	case bytes.HasPrefix(data, markUTF32LE), bytes.HasPrefix(data, markUTF32BE):
		return nil, errors.New("the file is UTF-32: save it as UTF-8 with a byte order mark, or as plain text")
	case Marked(data):
		text, err := bom.ReadAll(bytes.NewReader(data)) // drops the mark, and converts UTF-16 to UTF-8
		if err != nil {
			return nil, fmt.Errorf("%w: save the file again, as UTF-8 or as plain text", err)
		}
		return decodeUTF8(text)
	case bytes.IndexByte(data, 0) >= 0:
		return nil, errNUL
	case unmarked == utf8Text:
		return decodeUTF8(data)
	}
	// In Latin-1, each byte is the number of its character.
	text := make([]uint16, len(data))
	for i, b := range data {
		text[i] = uint16(b)
	}
	return text, nil
}

func decodeUTF8(data []byte) ([]uint16, error) {
	if bytes.IndexByte(data, 0) >= 0 {
		return nil, errNUL
	}
	text := make([]uint16, 0, len(data))
	for i := 0; i < len(data); {
		r, size := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && size == 1 {
			return nil, fmt.Errorf("line %d: the file is not all UTF-8: save it again in one encoding", 1+bytes.Count(data[:i], []byte("\n")))
		}
		text = utf16.AppendRune(text, r)
		i += size
	}
	return text, nil
}

// Text returns the text of a file. The file is UTF-8 unless its byte order mark names another
// encoding.
func Text(data []byte) (string, error) {
	text, err := decode(data, utf8Text)
	return string(utf16.Decode(text)), err
}
