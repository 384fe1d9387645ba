package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"
)

// jsonCodec shows the records of a JSON Schema, which are JSON already. It does not compare them with the schema: a few nested
// alternatives keep a validator busy for days, and nothing can interrupt it.
type jsonCodec struct{}

func newJSONSchema(*sources) (codec, error) { return jsonCodec{}, nil }

func (jsonCodec) decode(payload []byte) ([]byte, error) {
	var line bytes.Buffer
	if err := json.Compact(&line, payload); err != nil {
		return nil, fmt.Errorf("it is no JSON: %w", err)
	}
	if !utf8.Valid(payload) {
		return nil, errors.New("it is not UTF-8")
	}
	return line.Bytes(), nil
}
