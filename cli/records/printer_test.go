package records

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// Decoded strings come from others, like all contents.
func TestDecodedRecordsOnATerminal(t *testing.T) {
	var out bytes.Buffer
	p := &printer{out: bufio.NewWriter(&out)}
	p.writeShown(nil, &schemas.Decoded{JSON: []byte("\"\u009b31m\u202eä\"")})
	if err := p.flush(); err != nil || out.String() != `"\u009b31m\u202eä"` {
		t.Errorf("printed %q, %v", out.String(), err)
	}
}

func TestSchemaIDOnATerminal(t *testing.T) {
	var out bytes.Buffer
	p := &printer{out: bufio.NewWriter(&out), isTerminal: true}
	p.writeShown([]byte("a"), &schemas.Decoded{ID: 7, Err: schemas.ErrNoRegistry})
	if err := p.flush(); err != nil || out.String() != "[schema 7] a" {
		t.Errorf("printed %q, %v", out.String(), err)
	}
}

// Long contents are escaped in pieces. No character may break at the end of a piece.
func TestLongContentsArePrintedWhole(t *testing.T) {
	for shift := range 4 {
		value := strings.Repeat("x", shift) + strings.Repeat("😀é\x00\"\\\u2028\x7f\t<", 3000)
		var asJSON, asText, want strings.Builder
		for format, out := range map[string]io.Writer{"json": &asJSON, "text": &asText} {
			p, err := newPrinter(out, format, "\n", false)
			if err != nil || p.print(&kgo.Record{Topic: "t", Value: []byte(value)}) != nil || p.flush() != nil {
				t.Fatal(err)
			}
		}
		encoder := json.NewEncoder(&want)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(value); err != nil {
			t.Fatal(err)
		}
		if asJSON.String() != `{"topic":"t","partition":0,"offset":0,"key":null,"value":`+strings.TrimSpace(want.String())+"}\n" {
			t.Errorf("shifted by %d, the JSON is not that of package json: %.200s", shift, &asJSON)
		}
		if asText.String() != "0\t0\t-\t-\t"+output.Printable(value)+"\n" {
			t.Errorf("shifted by %d, the text is wrong: %.200s", shift, &asText)
		}
	}
}
