package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
)

// jsonObject has the fields of an object by their names.
type jsonObject map[string]json.RawMessage

// parseObject reads a valid JSON object that may have the known fields, each at most once.
func parseObject(object json.RawMessage, known []string) (jsonObject, error) {
	o := jsonObject{}
	err := eachField(object, func(name string, value json.RawMessage) error {
		switch {
		case !slices.Contains(known, name):
			return fmt.Errorf("it has the unknown field %.100q", name)
		case o[name] != nil:
			return fmt.Errorf("it has %q twice", name)
		}
		o[name] = value
		return nil
	})
	return o, err
}

// eachField calls visit for the fields of a valid JSON object, in their order.
func eachField(object json.RawMessage, visit func(name string, value json.RawMessage) error) error {
	decoder := json.NewDecoder(bytes.NewReader(object))
	if _, err := decoder.Token(); err != nil {
		return err
	}
	for decoder.More() {
		name, err := decoder.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return err
		}
		if err := visit(name.(string), value); err != nil {
			return err
		}
	}
	return nil
}

func isNull(value json.RawMessage) bool { return value == nil || string(value) == "null" }

// stringBytes returns the bytes of a JSON string. They are nil for null, and if the value is missing.
func stringBytes(what string, value json.RawMessage) ([]byte, error) {
	if isNull(value) {
		return nil, nil
	}
	var text string
	if err := json.Unmarshal(value, &text); err != nil {
		return nil, fmt.Errorf("%s must be a string or null", what)
	}
	return []byte(text), nil
}

func (o jsonObject) text(name string) ([]byte, error) {
	return stringBytes(strconv.Quote(name), o[name])
}

func (o jsonObject) base64(name string) ([]byte, error) {
	text, err := o.text(name)
	if err != nil {
		return nil, err
	}
	if text == nil {
		return nil, nil
	}
	decoded, err := base64.StdEncoding.AppendDecode([]byte{}, text) // an empty result is not nil, which would mean null
	if err != nil {
		return nil, fmt.Errorf("%q: %w", name, err)
	}
	return decoded, nil
}

// content returns the bytes of a field, such as "key", or else the decoded bytes of its twin, such as "keyBase64".
func (o jsonObject) content(name string) ([]byte, error) {
	if err := o.checkNotBoth(name, name+"Base64"); err != nil {
		return nil, err
	}
	if isNull(o[name]) {
		return o.base64(name + "Base64")
	}
	return o.text(name)
}

// checkNotBoth returns an error if both fields have a value.
func (o jsonObject) checkNotBoth(a, b string) error {
	if isNull(o[a]) || isNull(o[b]) {
		return nil
	}
	return bothFieldsError(a, b)
}

func bothFieldsError(a, b string) error {
	return fmt.Errorf("it has both %q and %q; keep one of them", a, b)
}
