package schemas

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/gracchus-mq/gracchus/internal/lists"
)

// schemaCopy copies the keywords of one JSON Schema, of any draft, to the validation library's form of draft 2020-12. It drops those
// with an argument of the wrong type. It also leaves out the keywords that the library cannot apply. It then calls markUnchecked, so
// that the user learns that a record was not fully checked.
type schemaCopy struct {
	// The bundler copies the whole document, with one schemaCopy for each nested schema. It has two budgets against hostile documents:
	// schemasLeft for the number of copies, and instructionsLeft for the size of the compiled regular expressions.
	*bundler
	keywords jsonObject         // the original
	draft    draft              // the draft of the original
	to       *jsonschema.Schema // the copy
	// part has our own notes on the copy: its path, the checks that we run ourselves, and sizes from which we estimate how long the
	// library will take to validate a record.
	part *part
}

func (c schemaCopy) copyKeywords() {
	hasReference := c.copyReference()
	if hasReference && c.draft < draft2019 {
		return // these drafts ignore the keywords beside $ref
	}
	c.copyType()
	c.copyAllowedValues()
	c.copyNumberLimits()
	c.copySizeLimits()
	c.to.UniqueItems = c.keywords["uniqueItems"] == true
	c.to.Required = c.texts(c.keywords["required"])
	c.copyPattern()
	c.copyApplicators()
	c.copyProperties()
	c.copyDependencies()
}

// argument returns the value of a keyword, or nil if the schema lacks it or is older than the draft "since", which has introduced it.
func (c schemaCopy) argument(keyword string, since draft) any {
	if c.draft < since {
		return nil
	}
	return c.keywords[keyword]
}

// copyChild copies a schema that is nested in this one. The path of the copy is this schema's path, followed by step.
func (c schemaCopy) copyChild(value any, step string) *jsonschema.Schema {
	return c.copy(subschema{value, c.draft}, c.part.path+"/"+step)
}

// copySchemaOf copies the argument of a keyword that takes one schema, such as "not".
func (c schemaCopy) copySchemaOf(keyword string, since draft) *jsonschema.Schema {
	if c.argument(keyword, since) == nil {
		return nil
	}
	return c.copyChild(c.keywords[keyword], keyword)
}

// copySchemaListOf copies the argument of a keyword that takes a list of schemas, such as "allOf".
func (c schemaCopy) copySchemaListOf(keyword string, since draft) (copies []*jsonschema.Schema) {
	items, _ := c.argument(keyword, since).([]any)
	for i := 0; i < len(items) && c.schemasLeft >= 0; i++ {
		copies = append(copies, c.copyChild(items[i], keyword+"/"+strconv.Itoa(i)))
	}
	return copies
}

// In the budget bundler.schemasLeft, this many entries of a list or an object cost as much as one schema.
const schemaEntriesPerCost = 20

// forEachMember calls add for the members of a keyword, in the order of their names.
func (c schemaCopy) forEachMember(keyword string, since draft, add func(name string, value any)) {
	members, _ := c.argument(keyword, since).(jsonObject)
	c.schemasLeft -= len(members) / schemaEntriesPerCost
	for _, name := range slices.Sorted(maps.Keys(members)) {
		c.part.nameCost += 1 + len(name)/stepBytes // many or long names make a validation slower
		add(name, members[name])
	}
}

// texts returns the strings in a JSON array, or nil if list is no array.
func (c schemaCopy) texts(list any) (all []string) {
	items, _ := list.([]any)
	c.schemasLeft -= len(items) / schemaEntriesPerCost
	for _, item := range items {
		if text, is := item.(string); is {
			all = append(all, text)
		}
	}
	return all
}

// sizeLimit returns the argument of a keyword such as "maxItems", or nil. A JSON number can have any size, so it is clamped to fit
// into an int. All negative limits have the same effect, and become −1.
func (c schemaCopy) sizeLimit(keyword string, since draft) *int {
	given, has := c.argument(keyword, since).(json.Number)
	if !has {
		return nil
	}
	n, _ := given.Float64()
	return new(int(max(-1, min(n, math.MaxInt32))))
}

// copyReference copies $ref, and reports whether the schema has that keyword. It leaves out a reference that it cannot follow.
func (c schemaCopy) copyReference() (has bool) {
	var why error
	for _, keyword := range []string{"$dynamicRef", "$recursiveRef"} {
		if c.argument(keyword, draft2019) != nil {
			why = fmt.Errorf("%s is not supported", keyword)
		}
	}
	ref, has := c.keywords["$ref"].(string)
	if has {
		if target, found := c.documents.target(c.keywords, ref); found {
			c.refer(c.to, target, ref)
		} else {
			why = fmt.Errorf("the reference %.100q cannot be followed", ref)
		}
	}
	if why != nil {
		c.part.markUnchecked(why)
		// The two "unevaluated" keywords apply to what no other keyword has checked. The missing target might have checked any
		// item or property, so they get the schema true, which allows all.
		c.to.UnevaluatedItems = c.copyChild(true, "")
		c.to.UnevaluatedProperties = c.copyChild(true, "")
	}
	return has
}

func (c schemaCopy) copyType() {
	to, k := c.to, c.keywords
	typeNames := c.texts(k["type"])
	if name, isSingle := k["type"].(string); isSingle {
		typeNames = []string{name}
	}
	to.Types = lists.Distinct(typeNames)
	for _, name := range to.Types {
		if !slices.Contains([]string{"null", "boolean", "integer", "number", "string", "array", "object"}, name) {
			c.part.markUnchecked(fmt.Errorf("the type %.100q is not known", name))
			to.Types = nil
			break
		}
	}
	if len(to.Types) == 1 { // the library has a separate field for a single type
		to.Type = to.Types[0]
		to.Types = nil
	}
}

// copyAllowedValues copies "enum" and "const". Their numbers stay text, so that the library compares them exactly.
func (c schemaCopy) copyAllowedValues() {
	to, k := c.to, c.keywords
	to.Enum, _ = k["enum"].([]any)
	if value, has := k["const"]; has && c.draft >= draft6 {
		to.Const = &value
	}
}

func (c schemaCopy) copyNumberLimits() {
	to, k := c.to, c.keywords
	// In draft 4, these two are booleans that make minimum and maximum exclusive.
	above := k["exclusiveMinimum"]
	below := k["exclusiveMaximum"]
	if above == true {
		above = k["minimum"]
	}
	if below == true {
		below = k["maximum"]
	}
	// The library rounds numbers to float64. addBound and addMultipleOf return the argument for the library, and add an extra check
	// if the rounding could matter.
	const inclusive, exclusive = false, true
	to.Minimum = c.part.addBound("minimum", k["minimum"], lowerBound, inclusive)
	to.ExclusiveMinimum = c.part.addBound("exclusiveMinimum", above, lowerBound, exclusive)
	to.Maximum = c.part.addBound("maximum", k["maximum"], upperBound, inclusive)
	to.ExclusiveMaximum = c.part.addBound("exclusiveMaximum", below, upperBound, exclusive)
	to.MultipleOf = c.part.addMultipleOf(k["multipleOf"])
}

func (c schemaCopy) copySizeLimits() {
	to := c.to
	to.MinLength = c.sizeLimit("minLength", draft4)
	to.MaxLength = c.sizeLimit("maxLength", draft4)
	to.MinItems = c.sizeLimit("minItems", draft4)
	to.MaxItems = c.sizeLimit("maxItems", draft4)
	to.MinContains = c.sizeLimit("minContains", draft2019)
	to.MaxContains = c.sizeLimit("maxContains", draft2019)
	to.MinProperties = c.sizeLimit("minProperties", draft4)
	to.MaxProperties = c.sizeLimit("maxProperties", draft4)
}

func (c schemaCopy) copyPattern() {
	given, has := c.keywords["pattern"].(string)
	if !has {
		return
	}
	p, err := translatePattern(given, &c.instructionsLeft)
	if err != nil {
		markUncheckedFor[string](c.part, err) // a pattern applies only to strings, so other values are still fully checked
		return
	}
	c.to.Pattern = p.text
	c.part.patternSize = p.size
}

// copyApplicators copies the keywords that apply nested schemas to a value or to its items.
func (c schemaCopy) copyApplicators() {
	to := c.to
	to.AllOf = c.copySchemaListOf("allOf", draft4)
	to.AnyOf = c.copySchemaListOf("anyOf", draft4)
	to.OneOf = c.copySchemaListOf("oneOf", draft4)
	to.Not = c.copySchemaOf("not", draft4)
	to.If = c.copySchemaOf("if", draft7)
	if to.If != nil {
		to.Then = c.copySchemaOf("then", draft7)
		to.Else = c.copySchemaOf("else", draft7)
	}
	if _, isTuple := c.keywords["items"].([]any); isTuple { // the form before draft 2020-12, which has renamed both keywords
		to.PrefixItems = c.copySchemaListOf("items", draft4)
		to.Items = c.copySchemaOf("additionalItems", draft4)
	} else {
		to.PrefixItems = c.copySchemaListOf("prefixItems", draft2020)
		to.Items = c.copySchemaOf("items", draft4)
	}
	to.Contains = c.copySchemaOf("contains", draft6)
	to.PropertyNames = c.copySchemaOf("propertyNames", draft6)
	if to.UnevaluatedItems == nil { // otherwise copyReference has set both to allow all
		to.UnevaluatedItems = c.copySchemaOf("unevaluatedItems", draft2019)
		to.UnevaluatedProperties = c.copySchemaOf("unevaluatedProperties", draft2019)
	}
}

// copyProperties copies the keywords about the properties of an object.
func (c schemaCopy) copyProperties() {
	to := c.to
	c.forEachMember("properties", draft4, func(name string, value any) {
		put(&to.Properties, name, c.copyChild(value, "properties/"+name))
	})
	var unusable error
	c.forEachMember("patternProperties", draft4, func(given string, value any) {
		p, err := translatePattern(given, &c.instructionsLeft)
		if err == nil && to.PatternProperties[p.text] != nil {
			err = fmt.Errorf("the pattern %.100q is there twice", given)
		}
		if err != nil {
			unusable = err
			return
		}
		put(&to.PatternProperties, p.text, c.copyChild(value, "patternProperties/"+p.text))
		c.part.byPattern = append(c.part.byPattern, patternProperty{
			Regexp: regexp.MustCompile(p.text),
			size:   p.size,
			schema: to.PatternProperties[p.text],
		})
	})
	to.AdditionalProperties = c.copySchemaOf("additionalProperties", draft4)
	if unusable != nil { // without all patterns, it is unknown which properties are additional
		markUncheckedFor[jsonObject](c.part, unusable)
		to.AdditionalProperties = c.copyChild(true, "")
	}
}

func (c schemaCopy) copyDependencies() {
	to := c.to
	// Draft 2019-09 has split "dependencies" into two keywords: one for lists of required names, and one for schemas.
	depend := func(name string, value any) {
		if _, isList := value.([]any); isList {
			put(&to.DependentRequired, name, append(to.DependentRequired[name], c.texts(value)...))
		} else {
			put(&to.DependentSchemas, name, c.copyChild(value, "dependentSchemas/"+name))
		}
	}
	c.forEachMember("dependencies", draft4, depend)
	c.forEachMember("dependentRequired", draft2019, depend)
	c.forEachMember("dependentSchemas", draft2019, depend)
}

func put[V any](m *map[string]V, name string, value V) {
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[name] = value
}
