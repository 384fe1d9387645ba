package console

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/console/search"
)

// contents is a key, a value or a header as pages show it. It is always text: never HTML, an image or
// anything else that a browser would run.
type contents struct {
	Text string
	Form form
	Size int64 // the size of the whole in bytes; negative if it is null
	Cut  bool  // Text has only a part
}

// form is the notation in which contents are shown.
type form string

const (
	asText form = "text"
	asJSON form = "json"
	asHex  form = "hex"
)

// automaticForm means that the user has chosen no form (text, JSON or hex), so that the bytes decide it.
const automaticForm form = ""

// summary formats a key or a value for a row in a list of records. It prefers JSON that was decoded with a schema, then text, and
// then hex. c may have only the beginning of the bytes, or of the JSON.
func summary(c search.Content) contents {
	size := int64(c.Size)
	if hasDecodedJSON(c) {
		decoded := c.Decoded.JSON
		return contents{Text: string(wholeRunes(decoded, 0, c.DecodedSize)), Form: asJSON, Size: size, Cut: len(decoded) < c.DecodedSize}
	}
	if b := wholeRunes(c.Bytes, 0, c.Size); isText(b) {
		return contents{Text: string(b), Form: asText, Size: size, Cut: c.IsPartial()}
	}
	const maxHexBytes = 64
	shown := c.Bytes[:min(len(c.Bytes), maxHexBytes)]
	return contents{Text: fmt.Sprintf("% x", shown), Form: asHex, Size: size, Cut: c.IsPartial() || len(shown) < len(c.Bytes)}
}

func hasDecodedJSON(c search.Content) bool { return c.Decoded != nil && c.Decoded.JSON != nil }

// formatContent formats c as text or in hexadecimal. Unless the user wants one of these two forms, the bytes decide.
// The parameter "from" is the position of the first byte in the whole.
func formatContent(c search.Content, from int, wanted form) contents {
	b := wholeRunes(c.Bytes, from, c.Size)
	if wanted == asText || (wanted != asHex && isText(b)) {
		return contents{Text: string(b), Form: asText, Size: int64(c.Size), Cut: c.IsPartial()}
	}
	return contents{Text: hexDump(c.Bytes, from), Form: asHex, Size: int64(c.Size), Cut: c.IsPartial()}
}

// hexDump writes 16 bytes in each line, with their offset and the characters that they are in ASCII.
func hexDump(b []byte, offset int) string {
	const perLine = 16
	var out strings.Builder
	for line := range slices.Chunk(b, perLine) {
		fmt.Fprintf(&out, "%08x  %-48s ", offset, fmt.Sprintf("% x", line))
		for _, c := range line {
			if c < ' ' || c > '~' {
				c = '.'
			}
			out.WriteByte(c)
		}
		out.WriteByte('\n')
		offset += perLine
	}
	return out.String()
}

// number formats binary contents of 4 or 8 bytes as the number that Kafka's integer and long serializers would have written.
// It returns "" for other contents. size is that of the whole, of which b may be a part.
func number(b []byte, size int) string {
	switch {
	case size != len(b) || isText(b):
		return ""
	case size == 4:
		return formatCount(int32(binary.BigEndian.Uint32(b)))
	case size == 8:
		return formatCount(int64(binary.BigEndian.Uint64(b)))
	}
	return ""
}

// parseHex reads bytes that are written like 0a ff or 0x0aff.
func parseHex(text string) ([]byte, error) {
	text = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "0x")
	return hex.DecodeString(strings.NewReplacer(" ", "", ":", "").Replace(text))
}
