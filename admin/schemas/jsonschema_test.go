package schemas

import (
	"fmt"
	"testing"
)

// Each schema has a record that fits, and one that does not.
func TestJSONSchemaRules(t *testing.T) {
	const (
		named4    = `"$schema":"http://json-schema.org/draft-04/schema#",`
		named2019 = `"$schema":"https://json-schema.org/draft/2019-09/schema",`
		named2020 = `"$schema":"https://json-schema.org/draft/2020-12/schema",`
		id, next  = "1234567890123456789", "1234567890123456790"
	)
	var examples []example
	for _, test := range [][3]string{
		{`"uniqueItems":true`, "[" + id + "," + next + "]", "[" + id + "," + id + ".0]"},
		{`"uniqueItems":true`, `[{"a":1,"b":"2"},{"a":1,"b":2},["a,b"],["a","b"]]`, `[{"a":10,"b":0},{"b":-0,"a":1e1}]`},
		{`"enum":[` + id + `]`, id, next},
		{`"const":{"id":` + id + `}`, `{"id":` + id + `}`, `{"id":` + next + `}`},
		{`"oneOf":[{"const":` + id + `},{"const":` + next + `}]`, id, "1"},
		{`"minimum":` + next, next, id},
		{`"maximum":9223372036854775807`, "9223372036854775807", "9223372036854775808"},
		{`"exclusiveMinimum":` + id, next, id},
		{`"exclusiveMaximum":-0.1`, "-0.10000000000000000001", "-1e-1"},
		{`"maximum":1e400`, "9e399", "1e999999999"},
		{`"oneOf":[{"type":"null"},{"type":"number","minimum":0.1,"maximum":0.3}]`, "0.1", "0.31"},
		{`"multipleOf":10`, next, id},
		{`"multipleOf":0.01`, "19.99", "19.991"},
		{`"multipleOf":0.8`, "1e999999999", "2"},
		{`"type":"integer"`, "1.50e1", id + ".5"},
		{`"type":["null","number"]`, "1", "true"},
		{`"maxLength":9223372036854775807,"minLength":2`, `"äö"`, `"ä"`},
		{`"maxItems":1`, "[1]", "[1,2]"},
		{`"minProperties":1`, `{"a":1}`, "{}"},
		{`"allOf":[true,{"not":{"type":"string"}}]`, "1", `""`},
		{`"anyOf":[false,{"type":"string"}]`, `""`, "1"},
		{`"oneOf":[{"minimum":1},{"minimum":2}]`, "1", "2"},
		{`"if":{"minimum":5},"then":{"multipleOf":5},"else":{"const":1}`, "10", "2"},
		{`"properties":{"a":true},"patternProperties":{"^x":{"type":"null"}},"additionalProperties":false`, `{"a":1,"x1":null}`, `{"b":1}`},
		{`"propertyNames":{"maxLength":1}`, `{"a":1}`, `{"ab":1}`},
		{`"dependencies":{"a":["b"],"b":{"required":["c"]}}`, `{"a":1,"b":1,"c":1}`, `{"b":1}`},
		{`"items":[{"type":"null"}],"additionalItems":{"type":"string"}`, `[null,""]`, `[null,1]`},
		{`"contains":{"const":1}`, "[2,1]", "[2]"},

		{named4 + `"minimum":1,"exclusiveMinimum":true,"maximum":2,"exclusiveMaximum":false`, "2", "1"},
		{named4 + `"type":"integer","const":1`, "2", `""`},
		{`"properties":{"a":{"type":"integer","required":true}}`, `{"a":1}`, `{"a":""}`},
		{`"type":"object","unevaluatedProperties":false`, `{"a":1}`, "1"},
		{`"$ref":"#/definitions/a","minimum":5,"definitions":{"a":{"type":"integer"}}`, "1", `""`},
		{named2019 + `"$ref":"#/$defs/a","minimum":5,"$defs":{"a":{"type":"integer"}}`, "5", "1"},
		{named2019 + `"dependentRequired":{"a":["b"]}`, `{"a":1,"b":1}`, `{"a":1}`},
		{named2020 + `"prefixItems":[{"type":"null"}],"items":false`, "[null]", "[null,1]"},
		{named2020 + `"contains":{"const":1},"maxContains":1`, "[1,2]", "[1,1]"},
		{named2020 + `"anyOf":[{"properties":{"a":{"const":1}}},true],"unevaluatedProperties":false`, `{"a":1}`, `{"a":2}`},
		{named2020 + `"allOf":[{"prefixItems":[true]}],"unevaluatedItems":false`, "[1]", "[1,2]"},

		{`"$ref":"#/$defs/a","definitions":{"a":{"type":"integer"}}`, "1", `""`},
		{`"items":{"$ref":"#a"},"definitions":{"a":{"$id":"#a","type":"integer"}}`, "[1]", `[""]`},
		{named2020 + `"$ref":"#a","$defs":{"a":{"$anchor":"a","type":"integer"}}`, "1", `""`},
		{`"$id":"https://example.com/a/b.json","items":{"$ref":"../c.json"},"definitions":{"c":{"$id":"/c.json","type":"integer"}}`, "[1]", `[""]`},
		{`"items":{"$id":"x/","$ref":"c.json"},"definitions":{"c":{"$id":"c.json","type":"integer"},"d":{"$id":"x/c.json"}}`, "[1]", `[""]`},

		{`"pattern":"^[\\u00c0-\\u00ff\\ud83d\\ude00]+$"`, `"ä😀"`, `"a"`},
		{`"pattern":"^\\p{Alpha}[\\p{Digit}_]\\P{Upper}\\p{IsLatin}\\h\\Z"`, `"a1bä "`, `"a1Bä "`},
		{`"pattern":"^a$"`, `"a\n"`, `"a\nb"`},
		{`"properties":{"a":{"pattern":"^(?!x)"},"b":{"$ref":"other.json"}},"required":["c"]`, `{"c":1}`, `{"a":"y","b":1}`},
	} {
		schema := "{" + test[0] + "}"
		examples = append(examples, example{name: fmt.Sprint(schema, " fits"), schema: schema, payload: test[1], want: fits(test[1])},
			example{name: fmt.Sprint(schema, " differs"), schema: schema, payload: test[2], want: test[2] + " the record does not fit"})
	}
	testExamples(t, "JSON", examples)
}

// A rule that cannot be applied never makes a record wrong.
func TestRulesThatAreNotApplied(t *testing.T) {
	const warning = " <nil> the record was not compared"
	testExamples(t, "JSON", []example{
		{name: "lookahead", schema: `{"pattern":"^(?!x)"}`, payload: `"a"`, want: warning},
		{name: "intersection", schema: `{"pattern":"^[a-z&&[^x]]$"}`, payload: `"a"`, want: warning},
		{name: "nested class", schema: `{"pattern":"^[a[0-9]]$"}`, payload: `"a"`, want: warning},
		{name: "in not", schema: `{"not":{"pattern":"(?=x)"}}`, payload: `"a"`, want: warning},
		{name: "in oneOf", schema: `{"oneOf":[{"pattern":"(?=x)"},true]}`, payload: `"a"`, want: warning},
		{name: "in if", schema: `{"if":{"pattern":"(?=x)"},"then":false}`, payload: `"a"`, want: warning},
		{name: "rounded bound in not", schema: `{"not":{"minimum":0.1}}`, payload: `0.09999999999999999999`, want: warning},
		{name: "rounded bound in oneOf", schema: `{"oneOf":[{"maximum":1234567890123456789},{"minimum":1234567890123456790}]}`, payload: `1234567890123456789`, want: warning},
		{name: "fraction as a divisor in if", schema: `{"if":{"multipleOf":0.5},"then":false}`, payload: `0.7`, want: warning},
		{name: "multiple that is rounded", schema: `{"multipleOf":1000003}`, payload: `1000003000022000066`, want: warning},
		{name: "for names", schema: `{"patternProperties":{"(?=a)":true},"additionalProperties":false}`, payload: `{"a":1}`, want: warning},
		{name: "dynamic reference", schema: `{"$schema":"https://json-schema.org/draft/2020-12/schema","$dynamicRef":"#a","unevaluatedProperties":false}`, payload: `{"a":1}`, want: warning},
	})
}

func TestErrorCallsNullByItsName(t *testing.T) {
	testExamples(t, "JSON", []example{{name: "null", schema: `{"type":"string"}`, payload: "null", want: `type: null has type "null"`}})
}
