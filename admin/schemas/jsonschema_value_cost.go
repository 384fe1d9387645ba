package schemas

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/google/jsonschema-go/jsonschema"
)

// This file counts the steps that a survey spends on reading whole values. A step is about the work for one value, or for stepBytes of
// text. A schemaVisit embeds the survey, and adds the current schema. Its errorSize is the length of the error text that the library
// might build, also in steps.

// countValueKeywords counts the work for the keywords that make the library read a whole value, such as enum. Their errors quote
// the value and the keyword's argument.
func (v *schemaVisit) countValueKeywords(value any) {
	schema := v.schema
	valueSize := 0
	if readsWholeValue(schema, value) {
		valueSize = v.spendOnReading(value)
	}
	// The library parses the numbers in a value again for each comparison, with an entry of enum or with another item.
	if _, isString := value.(string); !isString {
		// Each entry of enum counts as one more reading of the value. For uniqueItems, an array of n items is read n times only in the
		// worst case, in which all items have the same hash. Those readings count at a discount.
		const uniqueItemsDiscount = 32
		itemCount := itemsComparedInPairs(schema, value)
		rereadings := len(schema.Enum) + itemCount/uniqueItemsDiscount
		v.spend(valueSize * rereadings)
	}
	v.errorSize += valueSize
	if schema.Enum != nil {
		v.errorSize += v.spendOnReading(schema.Enum)
	}
	if schema.Const != nil {
		v.errorSize += v.spendOnReading(*schema.Const)
	}
}

// readsWholeValue reports whether the schema's own keywords make the library read all of a value.
func readsWholeValue(schema *jsonschema.Schema, value any) bool {
	if schema.Enum != nil || schema.Const != nil {
		return true
	}
	hasType := schema.Type != "" || schema.Types != nil
	switch value.(type) {
	case json.Number:
		hasBound := cmp.Or(schema.Minimum, schema.Maximum, schema.ExclusiveMinimum, schema.ExclusiveMaximum, schema.MultipleOf) != nil
		return hasType || hasBound
	case string:
		return true
	case []any:
		return schema.UniqueItems || schema.Contains != nil
	case jsonObject:
		return false
	}
	return hasType // a bool or null
}

// itemsComparedInPairs returns the length of an array if uniqueItems may make the library compare each pair of its items, and
// otherwise 0. The library finds duplicates by hashes, but containers such as ["a","bc"] and ["ab","c"] have the same one.
func itemsComparedInPairs(schema *jsonschema.Schema, value any) int {
	items, _ := value.([]any)
	if schema.UniqueItems && slices.ContainsFunc(items, func(item any) bool { return typeOfContainer(item) != "" }) {
		return len(items)
	}
	return 0
}

// spendOnReading spends the steps for reading a whole value, and returns their number. That number also serves as the size of an
// error that quotes the value.
func (s *survey) spendOnReading(value any) (steps int) {
	before := s.stepsLeft
	switch v := value.(type) {
	case string:
		s.spend(len(v) / stepBytes)
	case json.Number:
		// The library converts a number to an exact fraction, so 1e1000 counts as 1000 digits. The work grows with their square.
		const maxDigits = 1 << 15
		const stepsPerNumber, squaredDigitsPerStep = 2, 256
		exponent := parseNumber(v).exponent
		digits := int(min(int64(len(v))+max(exponent, -exponent), maxDigits))
		s.spend(stepsPerNumber + digits*digits/squaredDigitsPerStep)
	case []any:
		for i := 0; i < len(v) && s.stepsLeft >= 0; i++ {
			s.spendOnReading(v[i])
		}
	case jsonObject:
		for name, member := range v {
			if s.spend(1 + len(name)/stepBytes) {
				s.spendOnReading(member)
			}
		}
	}
	s.spend(1)
	return before - s.stepsLeft
}
