package schemas

import (
	"slices"

	"github.com/google/jsonschema-go/jsonschema"
)

// This file is the walk of a survey. It also runs our extra checks, for keywords that the library gets wrong. A mismatchEffect tells
// such a check what a mismatch means for the whole record: it is fatal, the record may still be valid (inside "anyOf"), or the mismatch
// may make it valid (inside "not"). Inside several keywords, the greatest effect applies.

// visit estimates the work of the validation library for one value and one JSON Schema, and spends it from s.stepsLeft. All rates in
// this file are rough.
//
// Much of the work is for error texts: the library builds one for each mismatch, even in an alternative that it then drops. So visit
// returns the length, in steps, of the longest error that the library might build.
func (s *survey) visit(schema *jsonschema.Schema, value any, effect mismatchEffect, depth int) (errorSize int) {
	const (
		stepsPerVisit    = 2
		errorPrefixSteps = 2 // the size of the fixed words that each level puts before an error text
	)
	if depth > 5*maxDepth { // far deeper than a record may be nested, so the schema probably refers to itself without end
		s.stepsLeft = -1
	}
	if schema == nil || !s.spend(stepsPerVisit) {
		return 0
	}
	v := schemaVisit{survey: s, schema: schema, part: s.parts[schema], effect: effect, depth: depth}
	v.countKeywords(value)
	// At each level, the library puts the schema's path before the error text, and copies the whole.
	errorSize = v.errorSize + errorPrefixSteps + len(v.part.path)/stepBytes
	s.spend(errorSize)
	return errorSize
}

// schemaVisit is the state of one call of survey.visit. All visits of a record share the embedded survey, and so its stepsLeft.
type schemaVisit struct {
	*survey
	schema *jsonschema.Schema
	part   *part // our own notes on the schema, such as its path and its extra checks
	effect mismatchEffect
	depth  int
	// errorSize is an upper estimate for the schema's error. The library returns only the first error of the subschemas, so only the
	// longest of those counts. The texts of the schema's own keywords are added to it.
	errorSize int
}

// descend visits a value with each of the subschemas of a keyword. They may be nil.
func (v *schemaVisit) descend(keywordEffect mismatchEffect, value any, subschemas ...*jsonschema.Schema) {
	for i := 0; i < len(subschemas) && v.stepsLeft >= 0; i++ {
		size := v.visit(subschemas[i], value, max(v.effect, keywordEffect), v.depth+1)
		v.errorSize = max(v.errorSize, size)
	}
}

// countKeywords counts the work of all keywords of the schema, and runs its extra checks.
func (v *schemaVisit) countKeywords(value any) {
	schema := v.schema
	v.descend(mismatchFatal, value, v.part.target) // the schema that $ref names
	if container := typeOfContainer(value); container != "" && refusesType(schema, container) {
		// The library stops at the wrong type, and quotes the value in its error. So the error grows by the size of the value.
		valueSize := v.spendOnReading(value)
		v.errorSize += valueSize
		return
	}
	for _, check := range v.part.extraChecks {
		check(v.survey, value, v.effect)
	}
	v.countValueKeywords(value)
	v.errorSize += len(schema.Pattern) / stepBytes               // the error of pattern quotes the expression
	v.errorSize += len(schema.OneOf)                             // the error of oneOf names each alternative
	for i := 0; i < len(schema.AnyOf) && v.stepsLeft >= 0; i++ { // the error of anyOf joins those of all alternatives, so they add up
		v.errorSize += v.visit(schema.AnyOf[i], value, max(v.effect, mismatchMayPass), v.depth+1)
	}
	v.descend(mismatchFatal, value, schema.AllOf...)
	v.descend(mismatchMayPass, value, schema.Then, schema.Else)
	v.descend(mismatchMayHelp, value, schema.Not, schema.If)
	v.descend(mismatchMayHelp, value, schema.OneOf...) // the value must fail all alternatives but one
	switch value := value.(type) {
	case string:
		const valueMatchWorkPerStep = 256 // the work of a regular expression is its size times the length of the string
		v.spend(len(value) * v.part.patternSize / valueMatchWorkPerStep)
	case []any:
		v.countItems(value)
	case jsonObject:
		v.countProperties(value)
	}
}

// typeOfContainer returns "" for a value that is no object and no array.
func typeOfContainer(value any) string {
	switch value.(type) {
	case jsonObject:
		return "object"
	case []any:
		return "array"
	}
	return ""
}

// refusesType reports whether the keyword "type" of a schema excludes a type.
func refusesType(schema *jsonschema.Schema, name string) bool {
	if schema.Type != "" && schema.Type != name {
		return true
	}
	return schema.Types != nil && !slices.Contains(schema.Types, name)
}

func (v *schemaVisit) countItems(items []any) {
	schema := v.schema
	const itemsPerStep = 8
	v.spend(len(items) / itemsPerStep)
	for i := 0; i < len(items) && v.stepsLeft >= 0; i++ {
		if i < len(schema.PrefixItems) {
			v.descend(mismatchFatal, items[i], schema.PrefixItems[i])
		} else {
			v.descend(mismatchFatal, items[i], schema.Items)
			v.descend(mismatchMayPass, items[i], schema.UnevaluatedItems)
		}
		v.descend(mismatchMayHelp, items[i], schema.Contains)
	}
}

func (v *schemaVisit) countProperties(object jsonObject) {
	schema := v.schema
	const nameCostPerStep = 4 // a step covers 4 short property names that the schema lists, or fewer long ones
	v.spend(v.part.nameCost / nameCostPerStep)
	v.countRequired(schema.Required)
	for name, member := range object {
		if !v.spend(1 + len(name)/stepBytes) {
			break
		}
		v.countRequired(schema.DependentRequired[name])
		v.descend(mismatchFatal, object, schema.DependentSchemas[name])
		v.descend(mismatchFatal, name, schema.PropertyNames)
		v.descend(mismatchFatal, member, schema.Properties[name])
		matchesPattern := v.countPatternProperties(name, member)
		if schema.Properties[name] == nil && !matchesPattern {
			v.countAdditionalProperty(name, member)
		}
	}
}

// countPatternProperties visits a property with the schema of each pattern that matches its name.
func (v *schemaVisit) countPatternProperties(name string, value any) (matchesAny bool) {
	const nameMatchWorkPerStep = 128
	for _, pattern := range v.part.byPattern {
		withinLimit := v.spend(1 + len(name)*pattern.size/nameMatchWorkPerStep)
		if withinLimit && pattern.MatchString(name) {
			matchesAny = true
			v.descend(mismatchFatal, value, pattern.schema)
		}
	}
	return matchesAny
}

func (v *schemaVisit) countAdditionalProperty(name string, value any) {
	if v.schema.AdditionalProperties != nil { // the error of additionalProperties lists all such names
		v.errorSize += 1 + len(name)/stepBytes
	}
	v.descend(mismatchFatal, value, v.schema.AdditionalProperties)
	v.descend(mismatchMayPass, value, v.schema.UnevaluatedProperties)
}

// countRequired spends a step for each required name, and adds the size of an error that lists all of them.
func (v *schemaVisit) countRequired(names []string) {
	const punctuationBytes = 4
	errorBytes := 0
	for _, name := range names {
		errorBytes += punctuationBytes + len(name)
	}
	v.spend(len(names))
	v.errorSize += errorBytes / stepBytes
}
