package logdump

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/gracchus-mq/gracchus/admin/recordjson"
)

// itemPrinter prints each item as a line: its type and name=value for each field, or an object of JSON.
type itemPrinter struct {
	recordjson.Writer
	asJSON bool
}

func (p itemPrinter) print(item Item) error {
	begin, end := item.Type, "\n"
	switch {
	case p.asJSON:
		begin = `{"type":"` + item.Type + `"`
		end = "}\n"
	case item.Type == "record" || item.Type == "marker":
		begin = "  " + begin // indented below their batch
	}
	p.Out.WriteString(begin)
	for _, f := range item.Fields {
		p.field(f.Name, f.Value)
	}
	_, err := p.Out.WriteString(end) // the buffer remembers earlier errors
	return err
}

func (p itemPrinter) field(name string, value any) {
	if content, ok := value.(Content); ok && p.asJSON {
		p.Content(name, content) // a record's key or value; recordjson also writes the field's name
		return
	}
	if p.asJSON {
		p.Out.WriteString(`,"` + name + `":`)
	} else {
		p.Out.WriteString(" " + name + "=")
	}
	switch v := value.(type) {
	case Content:
		p.content(v)
	case Raw: // bytes that could not be decoded
		p.text(hex.EncodeToString(v))
	case Headers:
		p.headers(v)
	case string:
		p.text(v)
	case nil:
		p.Out.WriteString("null")
	case map[string]any: // a decoded record of an internal topic
		encoded, _ := json.Marshal(v) // it has only plain values
		p.Decoded(encoded)
	default:
		fmt.Fprint(p.Out, v)
	}
}

// text writes a text in quotes. Outside of JSON, it omits the quotes around a single word of printable ASCII.
func (p itemPrinter) text(text string) {
	needsQuotes := func(r rune) bool { return r <= ' ' || r > '~' || r == '"' }
	if !p.asJSON && text != "" && !strings.ContainsFunc(text, needsQuotes) {
		p.Out.WriteString(text)
		return
	}
	p.String([]byte(strings.ToValidUTF8(text, "\ufffd")))
}

// content writes bytes for people: as null, as a text in quotes, or in hexadecimal.
func (p itemPrinter) content(b []byte) {
	switch {
	case b == nil:
		p.Out.WriteString("null")
	case utf8.Valid(b):
		p.String(b)
	default:
		p.Out.WriteString("0x")
		hex.NewEncoder(p.Out).Write(b)
	}
}

// headers writes the headers of a record, which has at least one. In JSON they have the format of "gracchus consume".
func (p itemPrinter) headers(headers Headers) {
	separator := "["
	for h := range headers {
		p.Out.WriteString(separator)
		separator = ","
		if p.asJSON {
			p.Header(string(h.Key), h.Value)
			continue
		}
		p.content(h.Key)
		p.Out.WriteByte(':')
		p.content(h.Value)
	}
	p.Out.WriteByte(']')
}
