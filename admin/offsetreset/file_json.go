package offsetreset

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// jsonStart tells JSON from a row of CSV whose group begins with a bracket.
var jsonStart = lazyregexp.New(`^\s*(\[\s*($|[{\]])|\{\s*($|"))`)

// jsonEntry is an entry in the JSON output of an earlier reset. Its field newOffset is ignored, because the file is read to undo that
// reset.
type jsonEntry struct {
	Group     string          `json:"group"`
	Topic     string          `json:"topic"`
	Partition json.RawMessage `json:"partition"`
	Offset    json.RawMessage `json:"offset"` // raw, because a missing offset is a mistake, and null is not
}

// jsonReader reads arrays of entries, and single entries as jq prints them.
type jsonReader struct {
	file    *File
	content string
	decoder *json.Decoder
	line    int // the number of the line at position
	// position is where the value begins that is read next.
	position int
}

func (f *File) readJSON(content string) error {
	r := jsonReader{file: f, content: content, decoder: json.NewDecoder(strings.NewReader(content)), line: 1}
	for r.advance() {
		read := r.readEntry
		if content[r.position] == '[' {
			read = r.readArray
		}
		if err := read(); err != nil {
			return err
		}
	}
	return nil
}

// advance moves position and line to the next value. It returns false at the end of the file.
func (r *jsonReader) advance() bool {
	rest := strings.TrimLeft(r.content[r.decoder.InputOffset():], ", \t\n")
	if rest == "" {
		return false
	}
	next := len(r.content) - len(rest)
	r.line += strings.Count(r.content[r.position:next], "\n")
	r.position = next
	return true
}

func (r *jsonReader) readArray() error {
	if _, err := r.decoder.Token(); err != nil { // the opening bracket
		return r.explain(err)
	}
	for r.advance() && r.decoder.More() {
		if err := r.readEntry(); err != nil {
			return err
		}
	}
	if _, err := r.decoder.Token(); err != nil { // the closing bracket
		return r.explain(err)
	}
	return nil
}

func (r *jsonReader) readEntry() error {
	var e jsonEntry
	if err := r.decoder.Decode(&e); err != nil {
		return r.explain(err)
	}
	written := fields{group: e.Group, topic: e.Topic, partition: strings.Trim(string(e.Partition), `"`)}
	if string(e.Offset) != "null" {
		written.offset = new(strings.Trim(string(e.Offset), `"`))
	}
	return r.file.add(r.line, written)
}

func (r *jsonReader) explain(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%s: the JSON is cut off; the file is incomplete", r.file.at(r.line))
	}
	if _, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf(`%s: an entry must look like {"topic": "orders", "partition": 0, "offset": 15}`, r.file.at(r.line))
	}
	// A decoder's offsets are unreliable after Token. So decode the value alone, to find the line of a mistake within it.
	line := r.line
	value := r.content[r.position:]
	again := json.NewDecoder(strings.NewReader(value)).Decode(new(json.RawMessage))
	if syntax, ok := errors.AsType[*json.SyntaxError](again); ok {
		line += strings.Count(value[:max(syntax.Offset-1, 0)], "\n")
	}
	return fmt.Errorf("%s: this is not valid JSON: %w; correct it, or %s", r.file.at(line), err, removeOtherLines)
}
