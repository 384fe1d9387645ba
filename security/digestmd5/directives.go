package digestmd5

import (
	"errors"
	"strings"
)

// maxMessage limits a message of the other side. RFC 2831 has the same limit for responses.
const maxMessage = 4096

var errMalformed = errors.New("malformed DIGEST-MD5 message")

// parse reads a list of directives, such as nonce="abc",qop=auth. It returns their values by lower-case name. A directive that
// appears twice is an error. The exception is realm, of which a server may offer several. Its first value counts.
func parse(message []byte) (map[string]string, error) {
	if len(message) > maxMessage {
		return nil, errMalformed
	}
	found := map[string]string{}
	rest := string(message)
	for {
		rest = strings.TrimLeft(rest, ", \t\r\n")
		if rest == "" {
			return found, nil
		}
		name, after, ok := strings.Cut(rest, "=")
		if !ok {
			return nil, errMalformed
		}
		name = strings.ToLower(strings.TrimRight(name, " \t\r\n"))
		value, after, ok := parseValue(strings.TrimLeft(after, " \t\r\n"))
		if !ok {
			return nil, errMalformed
		}
		if _, twice := found[name]; !twice {
			found[name] = value
		} else if name != "realm" {
			return nil, errMalformed
		}
		rest = after
	}
}

// parseValue reads the value at the start of text, and returns the text after it as rest. A value without quotes ends at a
// comma or white space. In a quoted value, a backslash escapes the next character. ok is false if the closing quote is
// missing, or is followed by anything but a comma or the end.
func parseValue(text string) (value, rest string, ok bool) {
	if !strings.HasPrefix(text, `"`) {
		end := strings.IndexAny(text, ", \t\r\n")
		if end < 0 {
			end = len(text)
		}
		return text[:end], text[end:], true
	}
	var b strings.Builder
	for i := 1; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			rest = strings.TrimLeft(text[i+1:], " \t\r\n")
			return b.String(), rest, rest == "" || rest[0] == ','
		case c == '\\' && i+1 < len(text):
			i++
			b.WriteByte(text[i])
		default:
			b.WriteByte(c)
		}
	}
	return "", "", false
}

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

func quote(text string) string { return `"` + escapes.Replace(text) + `"` }
