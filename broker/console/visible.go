package console

import (
	"fmt"
	"io"
	"unicode/utf8"
)

// writeVisible writes a page. In the text between tags, it replaces characters that are invisible or
// change the direction of the text around them by their numbers, such as \u202e. The templates have none
// of them, so they come from names and records. Otherwise one of them could hide or reorder what the page
// says.
//
// Tags stay as they are: templ writes every < and > in text and attributes as an entity, so a tag
// ends at the first >.
func writeVisible(w io.Writer, page []byte) error {
	written, tag := 0, false
	for i := 0; i < len(page); {
		switch b := page[i]; {
		case b == '<':
			tag = true
		case b == '>':
			tag = false
		case !tag && (b < ' ' || b >= 0x7f):
			r, size := utf8.DecodeRune(page[i:])
			if hidden(r) {
				if _, err := w.Write(page[written:i]); err != nil {
					return err
				}
				if _, err := fmt.Fprintf(w, `\u%04x`, r); err != nil {
					return err
				}
				written = i + size
			}
			i += size
			continue
		}
		i++
	}
	_, err := w.Write(page[written:])
	return err
}

// hidden reports whether a character is a control character, or formats the text around it. Joiners are
// not hidden: several scripts and emojis need them.
func hidden(r rune) bool {
	switch {
	case r == '\n' || r == '\t' || r == '\r':
		return false
	case r < ' ', r >= 0x7f && r < 0xa0:
		return true
	case r == 0x061c, r == 0x200b, r == 0x200e, r == 0x200f, r == 0x2060, r == 0xfeff:
		return true
	}
	return r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}
