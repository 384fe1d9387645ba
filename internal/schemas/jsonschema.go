package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/google/jsonschema-go/jsonschema"
)

// jsonCodec compares JSON with its schema. People can read JSON without a schema, so a schema that the library cannot
// use is no error.
type jsonCodec struct {
	bundle   *bundle
	resolved *jsonschema.Resolved
	unusable error
}

func newJSONSchema(sources []source) (codec, error) {
	c := new(jsonCodec)
	if c.bundle, c.unusable = newBundle(sources); c.unusable == nil {
		c.resolved, c.unusable = c.bundle.resolve()
	}
	if c.unusable != nil {
		c = &jsonCodec{unusable: errors.New(brief(c.unusable.Error()))}
	}
	return c, nil
}

func (c *jsonCodec) decode(payload []byte) ([]byte, error) {
	var line bytes.Buffer
	if err := json.Compact(&line, payload); err != nil {
		return nil, fmt.Errorf("it is no JSON: %w", err)
	}
	if !utf8.Valid(payload) {
		return nil, errors.New("it is not UTF-8")
	}
	return line.Bytes(), c.check(payload)
}

func (c *jsonCodec) check(payload []byte) error {
	switch depth, values := measureJSON(payload); {
	case c.unusable != nil:
		return unchecked{c.unusable}
	case depth > maxDepth:
		return unchecked{errDepth}
	case values > maxValues:
		return unchecked{errValues}
	}
	var value any
	if err := json.Unmarshal(payload, &value); err != nil { // a number is too large
		return unchecked{err}
	}
	if e := (estimate{bundle: c.bundle, left: maxSteps}); !e.apply(c.bundle.root, value, 0) {
		return unchecked{errors.New("the comparison would take too long, or the schema refers to itself without end")}
	}
	err := c.resolved.Validate(value)
	if err == nil {
		return nil
	}
	// The library names each schema on the way. The last one is enough.
	where, rest := "", err.Error()
	for strings.HasPrefix(rest, "validating ") {
		where, rest, _ = strings.Cut(strings.TrimPrefix(rest, "validating "), ": ")
	}
	if where != "root" && where != "" {
		rest = "at " + where + ", " + rest
	}
	return errors.New(rest)
}

// maxSteps limits the comparison of one record. A step stands for a value, or for 16 bytes of an error message.
const maxSteps = 1 << 20

// estimate is an upper limit of the work of the library, which cannot be interrupted. Alternatives that refer to
// further alternatives multiply it.
type estimate struct {
	bundle *bundle
	left   int
}

// apply reports whether the steps suffice to apply a schema to a value.
func (e *estimate) apply(schema, value any, depth int) bool {
	keywords, _ := schema.(map[string]any)
	e.left -= depth / 8 // an error is wrapped at each level
	if depth > 5*maxDepth || !e.weigh(value) {
		return false
	}
	ok := true
	sub := func(schema, value any) { ok = ok && e.apply(schema, value, depth+1) }
	members, _ := value.(map[string]any)
	items, _ := value.([]any)
	for keyword, argument := range keywords {
		named, _ := argument.(map[string]any)
		switch keyword {
		case "$ref":
			sub(e.bundle.definitions[strings.TrimPrefix(argument.(string), definitionsPath)], value)
		case "definitions":
		case "allOf", "anyOf", "oneOf", "not", "if", "then", "else":
			for _, one := range asList(argument) {
				sub(one, value)
			}
		case "dependencies", "dependentSchemas":
			for _, one := range named {
				ok = ok && e.weigh(one)
				sub(one, value)
			}
		case "properties":
			e.left -= len(named) / 8
			for name, member := range members {
				if one, has := named[name]; has {
					sub(one, member)
				}
			}
		case "patternProperties":
			for _, one := range named {
				for name, member := range members {
					e.left -= len(name) * e.bundle.patternSize >> 8
					sub(one, member)
				}
			}
		case "additionalProperties", "unevaluatedProperties", "propertyNames":
			declared, _ := keywords["properties"].(map[string]any)
			for name, member := range members {
				if keyword == "propertyNames" {
					sub(argument, name)
				} else if _, has := declared[name]; !has {
					sub(argument, member)
				}
			}
		case "items", "prefixItems", "additionalItems", "unevaluatedItems", "contains":
			each, isTuple := argument.([]any)
			for i, item := range items {
				if !isTuple {
					sub(argument, item)
				} else if i < len(each) {
					sub(each[i], item)
				}
			}
		case "pattern":
			text, _ := value.(string)
			e.left -= len(text) * e.bundle.patternSize >> 8
		default:
			ok = ok && e.weigh(argument)
		}
		if !ok {
			return false
		}
	}
	return e.left >= 0
}

// weigh counts a value that an error message may quote.
func (e *estimate) weigh(value any) bool {
	e.left--
	switch v := value.(type) {
	case string:
		e.left -= len(v) / 16
	case []any:
		for _, item := range v {
			e.weigh(item)
		}
	case map[string]any:
		for name, member := range v {
			e.left -= len(name) / 16
			e.weigh(member)
		}
	}
	return e.left >= 0
}

func asList(value any) []any {
	if list, ok := value.([]any); ok {
		return list
	}
	return []any{value}
}
