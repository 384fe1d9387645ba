package schemas

import "testing"

func TestAcceptedAvroSchemas(t *testing.T) {
	field := func(kind string) string {
		return `{"type":"record","name":"R","fields":[{"name":"a","type":` + kind + `}]}`
	}
	decimal := func(attributes string) string {
		return field(`{"type":"bytes","logicalType":"decimal"` + attributes + `}`)
	}
	const (
		money = `{"type":"record","name":"Money","namespace":"m","fields":[{"name":"n","type":"int"}]}`
		b123  = "\x02\x7b"
	)
	holder := func(name string) string {
		return `{"type":"record","name":"` + name + `","fields":[{"name":"m","type":` + money + `}]}`
	}
	testExamples(t, "AVRO", []example{
		{name: "Oracle's NUMBER", schema: decimal(`,"precision":64,"scale":127,"connect.parameters":{"scale":"127"}`), payload: b123, want: fits(`{"a":"123e-127"}`)},
		{name: "negative scale", schema: decimal(`,"precision":5,"scale":-2`), payload: b123, want: fits(`{"a":"123e2"}`)},
		{name: "no precision", schema: decimal(`,"scale":2`), payload: b123, want: fits(`{"a":"1.23"}`)},
		{name: "numbers as text", schema: decimal(`,"precision":"5","scale":"2"`), payload: b123, want: fits(`{"a":"1.23"}`)},
		{name: "scale that is no number", schema: decimal(`,"precision":5,"scale":"two"`), payload: b123, want: fits(`{"a":"ew=="}`)},
		{name: "fixed is too short for the precision", schema: field(`{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":38,"scale":1}`), payload: "\x7b", want: fits(`{"a":"12.3"}`)},
		{name: "decimal of a string", schema: field(`{"type":"string","logicalType":"decimal","precision":0}`), payload: "\x021", want: fits(`{"a":"1"}`)},
		{name: "timestamp of an int", schema: field(`{"type":"int","logicalType":"timestamp-millis"}`), payload: "\x02", want: fits(`{"a":1}`)},
		{name: "date of a long", schema: field(`{"type":"long","logicalType":"date"}`), payload: "\x02", want: fits(`{"a":1}`)},
		{name: "local date", schema: field(`{"type":"int","logicalType":"local-date"}`), payload: "\x02", want: fits(`{"a":1}`)},
		{name: "logical type that is no name", schema: field(`{"type":"int","logicalType":{"name":7}}`), payload: "\x02", want: fits(`{"a":1}`)},
		{name: "logical type of the field", schema: field(`"int","logicalType":"date"`), payload: "\x02", want: fits(`{"a":1}`)},
		{name: "attributes of other types", schema: field(`{"type":"int","size":"big","symbols":3,"items":"none","fields":{},"name":5,"precision":1.5}`), payload: "\x02", want: fits(`{"a":1}`)},
		{name: "huge default", schema: field(`"int","default":1e999,"order":"up","aliases":["a",1],"doc":[]`), payload: "\x02", want: fits(`{"a":1}`)},
		{name: "odd names", payload: "\x00", want: fits(`{"1 ü.x":"a-b"}`),
			schema: `{"type":"record","name":"my-record","namespace":"db-1..2","fields":[{"name":"1 ü.x","type":{"type":"enum","name":"$","namespace":null,"symbols":["a-b"],"default":"z"}}]}`},
		{name: "names of our own records", schema: `{"type":"record","name":"_Record","fields":[{"name":"a","type":"int"}]}`, payload: "\x02", want: fits(`{"a":1}`)},
		{name: "record with the name of a kind", payload: "\x02\x02\x02k\x02\x00", want: fits(`{"k":1}`),
			schema: `[{"type":"record","name":"map","fields":[]},{"type":"map","values":"int"}]`},
		{name: "two references define one type", schema: `["A","B"]`, references: []string{"A", holder("A"), "B", holder("B")}, payload: "\x02\x02", want: fits(`{"m":{"n":1}}`)},
		{name: "the schema repeats its reference", schema: holder("A"), references: []string{"m.Money", money}, payload: "\x02", want: fits(`{"m":{"n":1}}`)},
		{name: "name before its definition", payload: "\x02\x04", want: fits(`{"a":{"n":1},"b":{"n":2}}`),
			schema: `{"type":"record","name":"m.R","fields":[{"name":"a","type":"Money"},{"name":"b","type":` + money + `}]}`},
		{name: "name in an object", schema: field(`{"type":"m.Money","doc":"x"}`), references: []string{"m.Money", money}, payload: "\x02", want: fits(`{"a":{"n":1}}`)},
		{name: "name without a namespace", schema: `{"type":"record","name":"x.R","fields":[{"name":"a","type":"A"}]}`, references: []string{"A", holder("A")}, payload: "\x02", want: fits(`{"a":{"m":{"n":1}}}`)},
		{name: "numbers that JSON lacks", schema: `{"type":"array","items":"float"}`, want: fits(`["NaN","-Infinity"]`),
			payload: "\x04\x00\x00\xc0\x7f\x00\x00\x80\xff\x00"},
		{name: "UUID as bytes", schema: `{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, payload: "0123456789abcdef",
			want: fits(`"30313233-3435-3637-3839-616263646566"`)},
		{name: "only a decimal", schema: `{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}`, payload: "\x7b", want: fits(`"1.23"`)},
		{name: "bytes after the last field", schema: field(`"int"`), payload: "\x02x", want: `{"a":1} the record does not fit`},
		{name: "two types with one name", schema: holder("A"), references: []string{"m.Money", `{"type":"fixed","name":"m.Money","size":1}`}, payload: "\x02", want: `cannot be used: it has two different types with the name "m.Money"`},
		{name: "missing type", schema: field(`"m.Money"`), payload: "\x02", want: `cannot be used: neither it nor its references define the type "m.Money"`},
	})
}
