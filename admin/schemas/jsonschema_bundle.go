package schemas

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/google/jsonschema-go/jsonschema"
)

// bundle is a JSON Schema of any draft and its references, rewritten as one document of draft 2020-12. It has only the keywords
// that the validation library applies correctly. Each $ref names one of its definitions, so the library never loads a URL.
type bundle struct {
	root     *jsonschema.Schema
	resolved *jsonschema.Resolved
	parts    map[*jsonschema.Schema]*part
}

// part has what a survey needs to know about one schema of a bundle. A survey walks a record before the library does. It estimates
// the library's work, and runs the extraChecks.
type part struct {
	path        string             // where the schema is in the bundle, such as "/properties/id"
	target      *jsonschema.Schema // the schema that its $ref names, or nil
	patternSize int                // the size of the regular expression in the keyword "pattern"
	byPattern   []patternProperty  // the entries of the keyword "patternProperties"
	nameCost    int                // the survey's cost for the property names that the keywords list
	// extraChecks are for the keywords that were left out, or that the library cannot apply to every value. A mismatchEffect tells
	// a check whether the whole record fails if this value does not fit.
	extraChecks []func(s *survey, value any, effect mismatchEffect)
}

type patternProperty struct {
	*regexp.Regexp
	size   int
	schema *jsonschema.Schema
}

// bundler builds a bundle. It copies the target of each $ref once, from a queue instead of recursively, because references can
// form long chains and circles.
type bundler struct {
	*bundle
	documents       *documents // the original schema and its references
	definitions     map[string]*jsonschema.Schema
	definitionNames map[uintptr]string // each target's name in definitions, by its identity: the pointer of its Go map
	queue           []func()           // each function copies one target, and may queue more

	// A schema may be hostile, so the work has two budgets.
	instructionsLeft int // for compiled regular expressions
	schemasLeft      int // each copy costs 1, and long lists and paths cost extra; below 0, the whole schema is too large
}

// newBundle builds the bundle of the schema in s. It also raises s.size, so that the limit of the schema cache covers the bundle.
func newBundle(s *sources) (*bundle, error) {
	const (
		mostSchemas      = 20_000
		mostInstructions = 100_000
		// Estimates of memory.
		bytesPerInstruction = 40
		bytesPerSchema      = 1000
		bytesPerSizeUnit    = 10 // s.size counts bytes of schema text, each of which takes about this much memory
	)
	d, err := newDocuments(s.texts)
	if err != nil {
		return nil, err
	}
	b := &bundler{
		bundle:           &bundle{parts: map[*jsonschema.Schema]*part{}},
		documents:        d,
		instructionsLeft: mostInstructions,
		schemasLeft:      mostSchemas,
		definitions:      map[string]*jsonschema.Schema{},
		definitionNames:  map[uintptr]string{},
	}
	b.root = b.copy(d.root, "")
	for i := 0; i < len(b.queue) && b.schemasLeft >= 0; i++ {
		b.queue[i]()
	}
	if b.schemasLeft < 0 || d.budget < 0 { // d has a budget of its own, for finding the targets of references
		return nil, errSchemaSize
	}
	instructions := mostInstructions - max(b.instructionsLeft, 0)
	memory := bytesPerInstruction*instructions + bytesPerSchema*len(b.parts)
	s.size += memory / bytesPerSizeUnit
	b.root.Schema = "https://json-schema.org/draft/2020-12/schema"
	b.root.Defs = b.definitions
	b.resolved, err = b.root.Resolve(nil)
	return b.bundle, err
}

// copy returns the bundle's copy of a schema, or nil if the budget is used up.
func (b *bundler) copy(from subschema, path string) *jsonschema.Schema {
	b.schemasLeft--
	if b.schemasLeft < 0 {
		return nil
	}
	to := new(jsonschema.Schema)
	b.fill(to, from, path)
	return to
}

// refer sets the $ref of referrer, a schema of the bundle, to a definition that holds a copy of target. If there is no such
// definition yet, it queues the copying. address is where the target was found, and serves only to name the definition.
func (b *bundler) refer(referrer *jsonschema.Schema, target subschema, address string) {
	keywords, _ := target.value.(jsonObject)
	name, known := b.definitionNames[identity(keywords)]
	if !known || keywords == nil { // a target that is no object, such as true, has no identity and is copied each time
		name = definitionNameFor(address)
		if name == "" || b.definitions[name] != nil { // a number makes the name unique
			name += "-" + strconv.Itoa(len(b.definitions))
		}
		to := new(jsonschema.Schema)
		b.definitionNames[identity(keywords)] = name
		b.definitions[name] = to
		b.queue = append(b.queue, func() { b.fill(to, target, "/$defs/"+name) })
		b.schemasLeft--
	}
	referrer.Ref = "#/$defs/" + name
	b.parts[referrer].target = b.definitions[name]
}

// definitionNameFor names a definition after the last part of its address, because error messages show that name. It takes the
// first 50 characters after the last slash, and keeps only ASCII letters, digits, '_' and '.'.
func definitionNameFor(address string) string {
	lastPart := fmt.Sprintf("%.50s", address[strings.LastIndexByte(address, '/')+1:])
	var name []byte
	for _, c := range lastPart {
		if c < utf8.RuneSelf && isWordByte(byte(c)) {
			name = append(name, byte(c))
		}
	}
	return string(name)
}

// fill copies the keywords of the schema "from" into the empty schema "to". path is the place of the copy in the bundle.
func (b *bundler) fill(to *jsonschema.Schema, from subschema, path string) {
	c := schemaCopy{bundler: b, to: to, part: &part{path: path}, draft: from.draft}
	b.parts[to] = c.part
	c.keywords, _ = from.value.(jsonObject)
	switch {
	case from.value == false: // the schema that nothing fits; it becomes {"not": {}}, and subschema{} stands for the inner {}
		to.Not = b.copy(subschema{}, "")
	case len(c.keywords) == 0: // the schema that everything fits
	case len(path) > 200:
		// The library keeps the path of each schema, so long paths take much memory. Make "to" a mere $ref to a new definition, and
		// copy the keywords of "from" into that definition, which has the short path "/$defs/NAME".
		const schemaPathBytesPerCost = 1000
		b.schemasLeft -= len(path) / schemaPathBytesPerCost // one property name can make a path huge
		b.refer(to, from, path)
	default:
		c.copyKeywords()
	}
}

// markUnchecked adds an extra check that marks every value as not fully checked, with the given error as the reason.
func (p *part) markUnchecked(why error) {
	p.extraChecks = append(p.extraChecks, func(s *survey, _ any, effect mismatchEffect) { s.noteSkipped(effect, why) })
}

// markUncheckedFor is like markUnchecked, but only for values of type T.
func markUncheckedFor[T any](p *part, why error) {
	p.extraChecks = append(p.extraChecks, func(s *survey, value any, effect mismatchEffect) {
		if _, is := value.(T); is {
			s.noteSkipped(effect, why)
		}
	})
}
