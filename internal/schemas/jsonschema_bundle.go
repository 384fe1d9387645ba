package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"path"
	"regexp/syntax"
	"strconv"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
)

const definitionsPath = "#/definitions/"

// bundle is a JSON Schema with its references as one document, in which each $ref names one of the definitions. So
// estimate follows the same references as the library, and the library never loads a URL.
type bundle struct {
	root        map[string]any
	definitions map[string]any
	patternSize int // about the instructions of the largest regular expression

	documents map[string]any    // by the name of the reference; "" is the schema of the record
	names     map[target]string // in definitions
	left      int               // schemas and instructions that may still be added
}

type target struct{ document, pointer string }

func newBundle(sources []source) (*bundle, error) {
	b := &bundle{definitions: map[string]any{}, documents: map[string]any{}, names: map[target]string{}, left: maxValues}
	for _, s := range sources {
		var document any
		if depth, _ := measureJSON([]byte(s.text)); depth > maxDepth {
			return nil, errors.New("the schema is nested more than 100 levels deep")
		}
		if err := json.Unmarshal([]byte(s.text), &document); err != nil {
			return nil, fmt.Errorf("the schema is no JSON: %w", err)
		}
		b.documents[s.name] = document
	}
	root, err := b.copy("", b.documents[""], 0)
	if err != nil {
		return nil, err
	}
	if b.root, _ = root.(map[string]any); b.root == nil {
		b.root = map[string]any{"allOf": []any{root}} // true or false
	}
	// The library knows two drafts. Registries assume draft 7.
	b.root["$schema"] = "http://json-schema.org/draft-07/schema#"
	if own, _ := b.documents[""].(map[string]any); strings.Contains(fmt.Sprint(own["$schema"]), "2020-12") {
		b.root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	}
	b.root["definitions"] = b.definitions
	b.documents, b.names = nil, nil
	return b, nil
}

func (b *bundle) resolve() (*jsonschema.Resolved, error) {
	if e := (estimate{left: maxSteps / 4}); !e.weigh(b.root) { // references can copy parts many times
		return nil, errors.New("the schema is too large")
	}
	text, err := json.Marshal(b.root)
	if err != nil {
		return nil, err
	}
	var schema jsonschema.Schema
	if err := json.Unmarshal(text, &schema); err != nil {
		return nil, err
	}
	return schema.Resolve(nil)
}

// copy returns a schema, or a list of them, with only the keywords that say whether a record fits.
// depth also counts the bytes of the names on the way, because the library keeps the path of each schema.
func (b *bundle) copy(document string, schema any, depth int) (_ any, err error) {
	const weight = 5 // the library takes more than 1 KiB for each schema
	if b.left -= weight + depth/200; b.left < 0 || depth > 5000 {
		return nil, errors.New("the schema is too large")
	}
	if list, ok := schema.([]any); ok {
		copied := make([]any, len(list))
		for i := 0; i < len(list) && err == nil; i++ {
			copied[i], err = b.copy(document, list[i], depth+1)
		}
		return copied, err
	}
	keywords, ok := schema.(map[string]any)
	if !ok {
		return schema, nil
	}
	copied := map[string]any{}
	for keyword, argument := range keywords {
		switch keyword {
		case "$ref":
			copied[keyword], err = b.refer(document, fmt.Sprint(argument), depth)
		case "$dynamicRef", "$recursiveRef":
			err = fmt.Errorf("%s is not supported", keyword)
		case "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "additionalProperties", "unevaluatedProperties", "propertyNames",
			"items", "prefixItems", "additionalItems", "unevaluatedItems", "contains":
			copied[keyword], err = b.copy(document, argument, depth+1)
		case "properties", "patternProperties", "dependencies", "dependentSchemas":
			named, _ := argument.(map[string]any)
			each := map[string]any{}
			for name, one := range named {
				if keyword == "patternProperties" {
					err = b.addPattern(name)
				}
				if err == nil {
					each[name], err = b.copy(document, one, depth+1+len(name))
				}
				if err != nil {
					return nil, err
				}
			}
			copied[keyword] = each
		case "pattern":
			copied[keyword], err = argument, b.addPattern(fmt.Sprint(argument))
		case "multipleOf":
			if f, _ := argument.(float64); f == math.Trunc(f) { // in floating point, 19.99 is no multiple of 0.01
				copied[keyword] = argument
			}
		case "type", "enum", "const", "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "minLength", "maxLength", "minItems", "maxItems",
			"uniqueItems", "minContains", "maxContains", "minProperties", "maxProperties", "required", "dependentRequired":
			copied[keyword] = argument
		}
		if err != nil {
			return nil, err
		}
	}
	return copied, nil
}

// refer adds the target of a $ref to the definitions, and returns the new $ref.
func (b *bundle) refer(document, ref string, depth int) (string, error) {
	address, pointer, _ := strings.Cut(ref, "#")
	missing := fmt.Errorf("the reference %.100q cannot be followed", ref)
	pointer, err := url.PathUnescape(pointer)
	if err != nil || pointer != "" && pointer[0] != '/' {
		return "", missing
	}
	if address != "" {
		var found bool
		if document, found = b.documentAt(address); !found {
			return "", missing
		}
	}
	to := target{document, pointer}
	if name, known := b.names[to]; known {
		return definitionsPath + name, nil
	}
	schema := b.documents[document]
	for _, step := range strings.Split(pointer, "/")[1:] {
		list, _ := schema.([]any)
		members, _ := schema.(map[string]any)
		schema = members[strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")]
		if i, err := strconv.Atoi(step); err == nil && i >= 0 && i < len(list) {
			schema = list[i]
		}
	}
	if schema == nil {
		return "", missing
	}
	name := fmt.Sprintf("%.50s", url.QueryEscape(path.Base(address+pointer))) // errors show it
	if name = strings.NewReplacer("%", "", "~", "").Replace(name); name == "" || name == "." {
		name = "schema"
	}
	for _, taken := b.definitions[name]; taken; _, taken = b.definitions[name] {
		name += "-" + strconv.Itoa(len(b.names))
	}
	b.names[to], b.definitions[name] = name, true
	b.definitions[name], err = b.copy(document, schema, depth+1)
	return definitionsPath + name, err
}

// documentAt finds a document by the name of its reference, or else by its $id.
func (b *bundle) documentAt(address string) (name string, found bool) {
	if _, found := b.documents[address]; found {
		return address, true
	}
	for name, document := range b.documents {
		keywords, _ := document.(map[string]any)
		if id, _ := keywords["$id"].(string); id == address || strings.HasSuffix(id, "/"+address) || strings.HasSuffix(name, "/"+address) {
			return name, true
		}
	}
	return "", false
}

// addPattern counts a regular expression. Repetitions make a short one large.
func (b *bundle) addPattern(pattern string) error {
	if len(pattern) > 4<<10 {
		return errors.New("a pattern of the schema has more than 4 KiB")
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return err
	}
	var size func(*syntax.Regexp) int
	size = func(re *syntax.Regexp) int {
		n := 1 + len(re.Rune)
		for _, sub := range re.Sub {
			n += size(sub)
		}
		return n * max(re.Min, re.Max, 1)
	}
	n := size(parsed)
	b.patternSize = max(b.patternSize, n)
	if b.left -= n; b.left < 0 {
		return errors.New("the patterns of the schema are too large")
	}
	return nil
}
