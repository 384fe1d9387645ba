package records

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/recordjson"
)

// parseHeaders reads headers in one of three forms: [{"name":"h","value":"x"}], kcat's ["h","x"], and
// {"h":"x"} or {"h":["x","y"]}.
func parseHeaders(value json.RawMessage) ([]kgo.RecordHeader, error) {
	if isNull(value) {
		return nil, nil
	}
	if value[0] == '{' {
		return parseHeaderObject(value)
	}
	var list []json.RawMessage
	if err := json.Unmarshal(value, &list); err != nil {
		return nil, errors.New(`"headers" must be a list such as [{"name": …, "value": …}]`)
	}
	return parseHeaderList(list)
}

// parseHeaderObject reads {"h":"x"} or {"h":["x","y"]}.
func parseHeaderObject(object json.RawMessage) (headers []kgo.RecordHeader, err error) {
	err = eachField(object, func(name string, value json.RawMessage) error {
		var values []json.RawMessage
		if err := json.Unmarshal(value, &values); err != nil || len(values) == 0 {
			values = []json.RawMessage{value} // a single value or null; newHeader refuses anything else, also an empty list
		}
		for _, v := range values {
			h, err := newHeader(name, v)
			if err != nil {
				return err
			}
			headers = append(headers, h)
		}
		return nil
	})
	return headers, err
}

// parseHeaderList reads a list in which each header is an object, or a name that is followed by its value.
func parseHeaderList(list []json.RawMessage) (headers []kgo.RecordHeader, _ error) {
	for len(list) > 0 {
		if list[0][0] == '{' {
			h, err := parseHeader(list[0])
			if err != nil {
				return nil, fmt.Errorf("header %d: %w", len(headers)+1, err)
			}
			headers = append(headers, h)
			list = list[1:]
			continue
		}
		var name string
		if err := json.Unmarshal(list[0], &name); err != nil || isNull(list[0]) {
			return nil, fmt.Errorf("header %d has no name", len(headers)+1)
		}
		if len(list) == 1 {
			return nil, fmt.Errorf("the header %.100q has no value", name)
		}
		h, err := newHeader(name, list[1])
		if err != nil {
			return headers, err
		}
		headers = append(headers, h)
		list = list[2:]
	}
	return headers, nil
}

// newHeader returns a header whose value is a JSON string or null.
func newHeader(name string, value json.RawMessage) (kgo.RecordHeader, error) {
	content, err := stringBytes(fmt.Sprintf("the header %.100q", name), value)
	return kgo.RecordHeader{Key: name, Value: content}, err
}

var headerFields = []string{"name", "nameBase64", "key", "value", "valueBase64"}

// parseHeader reads {"name":"h","value":"x"}. "key" may stand for "name". For a name that is not UTF-8, consume writes the exact
// bytes in "nameBase64", and a readable form (LossyName) in "name". If both are there, they must agree.
func parseHeader(object json.RawMessage) (h kgo.RecordHeader, err error) {
	o, err := parseObject(object, headerFields)
	if err != nil {
		return h, err
	}
	if err := o.checkNotBoth("name", "key"); err != nil {
		return h, err
	}
	field := "name"
	if !isNull(o["key"]) {
		field = "key"
	}
	name, err := o.text(field)
	if err != nil {
		return h, err
	}
	exact, err := o.base64("nameBase64")
	switch {
	case err != nil:
		return h, err
	case exact == nil && name == nil:
		return h, errors.New(`it has no name; write {"name": …, "value": …}`)
	case exact == nil:
		exact = name
	case name != nil && string(name) != recordjson.LossyName(string(exact)):
		return h, bothFieldsError(field, "nameBase64")
	}
	h.Key = string(exact)
	h.Value, err = o.content("value")
	return h, err
}
