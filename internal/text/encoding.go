package text

import (
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var errDamagedUTF16 = errors.New("the text is UTF-16, and ends within a character or has half of a surrogate pair; save it again as UTF-8")

// NewReader returns a reader of the text in in. If the text begins with a byte order mark, the reader drops the mark, and converts
// UTF-16 to UTF-8. Damaged UTF-16 is an error. All other bytes stay as they are, also those that are not valid UTF-8.
//
// The first Read waits for three bytes, or for the end of the input.
func NewReader(in io.Reader) io.Reader {
	return transform.NewReader(in, lossless{unicode.BOMOverride(transform.Nop)})
}

// lossless fails where its decoder would silently write U+FFFD for a damaged character.
type lossless struct{ transform.Transformer }

func (l lossless) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	const inUTF8, inUTF16LE, inUTF16BE = "\ufffd", "\xfd\xff", "\xff\xfd"
	written, read, err = l.Transformer.Transform(dst, src, atEOF)
	in, out := src[:read], dst[:written]
	// The input may have that character itself.
	own := max(bytes.Count(in, []byte(inUTF8)), bytes.Count(in, []byte(inUTF16LE)), bytes.Count(in, []byte(inUTF16BE)))
	if bytes.Count(out, []byte(inUTF8)) > own {
		return bytes.Index(out, []byte(inUTF8)), read, errDamagedUTF16
	}
	return written, read, err
}
