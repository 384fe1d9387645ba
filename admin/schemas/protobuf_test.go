package schemas

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

const (
	proto2 = `syntax="proto2"; `
	proto3 = `syntax="proto3"; `
)

// wireBytes encodes a field with a length, such as a string or a message.
func wireBytes(number protowire.Number, content string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
}

func describe(t *testing.T, text string) *descriptorpb.FileDescriptorProto {
	t.Helper()
	errs := reporter.NewHandler(nil)
	tree, err := parser.Parse("test.proto", strings.NewReader(text), errs)
	if err != nil {
		t.Fatal(err)
	}
	result, err := parser.ResultFromAST(tree, true, errs)
	if err != nil {
		t.Fatal(err)
	}
	return result.FileDescriptorProto()
}

func inBase64(t *testing.T, text string) string {
	t.Helper()
	serialized, err := proto.Marshal(describe(t, text))
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(serialized)
}

func TestMessageIndexes(t *testing.T) {
	const (
		order = proto3 + `message Order { map<string,string> tags = 1; message Line { string sku = 1; } }`
		java  = proto3 + `package shop; message Order { repeated .shop.Order.TagsEntry tags = 1;
			message TagsEntry { option map_entry = true; string key = 1; string value = 2; } message Line { string sku = 1; } message Note { string text = 1; } }`
		first, second = "\x04\x00\x00\x0a\x01x", "\x04\x00\x02\x0a\x01x"
	)
	line := fits(`{"sku":"x"}`)
	testExamples(t, "PROTOBUF", []example{
		{name: "a map has no index", schema: order, payload: first, want: line},
		{name: "a writer that counts the map", schema: order, payload: second, want: line},
		{name: "no such message", schema: order, payload: "\x04\x00\x04", want: "the index 2, and the schema has 1 there"},
		{name: "a declared entry has an index", schema: java, payload: second, want: line},
		{name: "a writer that skips the declared entry", schema: java, payload: first, want: line},
		{name: "a declared entry is a map", schema: java, payload: "\x00\x0a\x06\x0a\x01k\x12\x01v", want: fits(`{"tags":{"k":"v"}}`)},
		{name: "descriptor", schema: inBase64(t, order), payload: second, want: line},
		{name: "descriptor, and a writer that skips the entry", schema: inBase64(t, order), payload: first, want: line},
		{name: "a group has no index", schema: proto2 + `message Order { optional group G = 1 { optional string g = 1; } message Line { optional string sku = 1; } }`, payload: first, want: line},
		{name: "a group in an extension has no index", payload: "\x00\x0a\x01x", want: line,
			schema: proto2 + `extend Line { optional group G = 9 { optional string g = 1; } } message Line { optional string sku = 1; extensions 9; }`},
		{name: "only a public import", schema: proto3 + `import public "order.proto";`, references: []string{"order.proto", order}, payload: first, want: line},
	})
}

// There are 2^40 ways from the last file to the first.
func TestManyPublicImports(t *testing.T) {
	var references []string
	imports := ""
	for i := range 41 {
		references = append(references, fmt.Sprint(i), proto3+imports)
		imports += fmt.Sprintf(`import public "%d";`, i)
	}
	testExamples(t, "PROTOBUF", []example{{name: "all", schema: proto3 + imports + "message M {}", references: references, payload: "\x00", want: fits("{}")}})
}

func TestAcceptedProtobufSchemas(t *testing.T) {
	const one = "\x00\x08\x01"
	var examples []example
	for name, schema := range map[string]string{
		"own option": proto3 + `import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { bool secret = 50000; }
			message M { int32 a = 1 [(secret) = true]; }`,
		"list as an option":       proto3 + `option (owners) = ["a", "b]"]; message M { int32 a = 1 [(tags) = ["x", "y"], (rule) = { in: [1, 2] }]; }`,
		"escape in an option":     proto3 + `message M { option (pattern) = "\d+\";"; int32 a = 1; /* ] */ } // "`,
		"default in proto3":       proto3 + `message M { int32 a = 1 [default = 5]; }`,
		"required in proto3":      proto3 + `message M { required int32 a = 1; }`,
		"no label in proto2":      `message M { int32 a = 1; }`,
		"reserved number in use":  proto3 + `message M { reserved 1, 1 to 5; reserved "a", "a"; int32 a = 1; }`,
		"extensions in proto3":    proto3 + `message M { int32 a = 1; extensions 5 to 9, 10 to max; }`,
		"empty oneof":             proto3 + `message M { int32 a = 1; oneof o {} }`,
		"imported twice":          proto3 + `import "google/protobuf/any.proto"; import "google/protobuf/any.proto"; message M { int32 a = 1; }`,
		"service with wrong type": proto3 + `message M { int32 a = 1; } enum E { Z = 0; } service S { rpc R(E) returns (E) { option (http) = { get: "/{a}" }; } }`,
		"high field number":       proto3 + `message M { int32 a = 1; optional int32 b = 19000; }`,
		"edition 2024":            `edition = "2024"; import option "o.proto"; export message M { int32 a = 1; local enum E { Z = 0; } }`,
		"many marks in comments":  proto3 + "/*" + strings.Repeat("{.", 60_000) + "*/ message M { int32 a = 1; }",
	} {
		examples = append(examples, example{name: name, schema: schema, payload: one, want: fits(`{"a":1}`)})
	}
	for name, enums := range map[string]string{
		"alias without the option": `enum E { Z = 0; A = 1; B = 1; }`,
		"option without an alias":  `enum E { option allow_alias = true; Z = 0; A = 1; }`,
		"first value is not zero":  `enum E { A = 1; }`,
		"two enums share a name":   `enum E { UNKNOWN = 0; A = 1; } enum F { UNKNOWN = 0; }`,
		"names differ by a prefix": `enum E { E_A = 0; A = 1; }`,
		"keywords as values":       `enum E { service = 0; extend = 2; A = 1; }`,
	} {
		examples = append(examples, example{name: name, schema: proto3 + `message M { E e = 1; }` + enums, payload: one, want: fits(`{"e":"A"}`)})
	}
	const inner = "\x00\x0a\x02\x08\x01"
	testExamples(t, "PROTOBUF", append(examples, []example{
		{name: "names that are equal in JSON", schema: proto3 + `message M { int32 a_b = 1; int32 aB = 2 [json_name = "aB"]; }`, payload: one, want: fits(`{"a_b":1,"aB":0}`)},
		{name: "field with the name of its type", schema: proto3 + `message M { City City = 1; } message City { int32 zip = 1; }`, payload: inner, want: fits(`{"City":{"zip":1}}`)},
		{name: "value with the name of a type", schema: proto3 + `message M { City c = 1; enum E { City = 0; } } message City { int32 zip = 1; }`, payload: inner, want: fits(`{"c":{"zip":1}}`)},
		{name: "zero is not the first value", schema: proto3 + `message M { E e = 1; } enum E { A = 1; Z = 0; }`, payload: "\x00", want: fits(`{"e":"Z"}`)},
		{name: "byte order mark", schema: "\ufeff" + proto3 + "\r\nmessage M { int32 a = 1; }", payload: one, want: fits(`{"a":1}`)},
		{name: "copy of a well-known file", schema: proto3 + `import "x/duration.proto"; message M { google.protobuf.Duration d = 1; }`, payload: inner, want: fits(`{"d":"1s"}`),
			references: []string{"x/duration.proto", proto3 + `package google.protobuf; message Duration { int64 seconds = 1; int32 nanos = 2; }`}},
		{name: "enum of proto2 in proto3", schema: proto3 + `import "e.proto"; message M { E e = 1; }`, references: []string{"e.proto", proto2 + `enum E { A = 1; }`}, payload: one, want: fits(`{"e":"A"}`)},
		{name: "one file under two names", schema: proto3 + `import "a.proto"; import "b/a.proto"; message M { A a = 1; }`, payload: inner, want: fits(`{"a":{"n":1}}`),
			references: []string{"a.proto", proto3 + `message A { int32 n = 1; }`, "b/a.proto", proto3 + `message A { int32 n = 1; }`}},
		{name: "an imported type hides one that is not", schema: proto3 + `package p; import "a.proto"; message M { A a = 1; }`, payload: inner, want: fits(`{"a":{"n":1}}`),
			references: []string{"b.proto", proto3 + `package p; message A { int32 other = 1; }`, "a.proto", proto3 + `import "b.proto"; message A { int32 n = 1; }`}},
		{name: "a type that is not imported", schema: proto3 + `import "a.proto"; message M { B b = 1; }`, payload: inner, want: fits(`{"b":{"n":1}}`),
			references: []string{"b.proto", proto3 + `message B { int32 n = 1; }`, "a.proto", proto3 + `import "b.proto";`}},
		{name: "own type with a well-known name", schema: proto3 + `package google.protobuf; message Timestamp { string seconds = 1; }`, payload: "\x00", want: fits(`{"seconds":""}`)},
		{name: "empty enum", schema: proto3 + `message M { E e = 1; } enum E {}`, payload: "\x00", want: fits(`{"e":0}`)},
		{name: "a reference replaces a built-in file", schema: proto3 + `import "google/type/date.proto"; message M { google.type.Date d = 1; }`, payload: inner, want: fits(`{"d":{"era":1}}`),
			references: []string{"google/type/date.proto", proto3 + `package google.type; message Date { int32 era = 1; }`}},
		{name: "group that became a message", schema: proto2 + `message M { optional G g = 1; message G { optional int32 n = 1; } }`, payload: "\x00\x0b\x08\x01\x0c", want: fits(`{"g":{"n":1}}`)},
		{name: "features", payload: "\x00", want: fits(`{"a":0}`),
			schema: `edition = "2023"; option features = { field_presence: IMPLICIT }; message M { int32 a = 1; int32 b = 2 [deprecated = true, features.field_presence = EXPLICIT]; }`},
		{name: "time with a zone", schema: proto3 + `import "google/type/datetime.proto"; message M { google.type.DateTime t = 1; }`, payload: "\x00\x0a\x06\x08\x01\x42\x02\x08\x3c",
			want: fits(`{"t":{"year":1,"month":0,"day":0,"hours":0,"minutes":0,"seconds":0,"nanos":0,"utc_offset":"60s"}}`)},
	}...))
}

// protojson alone would refuse these records, or print them in another way.
func TestValuesBeyondProtojson(t *testing.T) {
	const (
		imports = `import "google/protobuf/any.proto"; import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto";
			import "confluent/type/decimal.proto";`
		price   = "\x0a\x01\x7b\x18\x02"
		farAway = "\x08\x80\x80\x80\x80\x80\x80\x01"
	)
	packed := func(name, content string) string { return wireBytes(1, "/"+name) + wireBytes(2, content) }
	var examples []example
	for _, test := range []struct{ name, kind, content, want string }{
		{"decimal in a list", "repeated confluent.type.Decimal", price, `["1.23"]`},
		{"decimal in a map", "map<string,confluent.type.Decimal>", wireBytes(2, price), `{"":"1.23"}`},
		{"decimal in an Any", "google.protobuf.Any", packed("confluent.type.Decimal", price), `{"@type":"/confluent.type.Decimal","value":"1.23"}`},
		{"unknown Any", "google.protobuf.Any", packed("X", "x"), `{"type_url":"/X","value":"eA=="}`},
		{"unknown Any in an Any", "google.protobuf.Any", packed("M", wireBytes(1, packed("X", "x"))), `{"@type":"/M","a":{"type_url":"/X","value":"eA=="}}`},
		{"time after the year 9999", "google.protobuf.Timestamp", farAway, `{"seconds":"4398046511104","nanos":0}`},
		{"Value without a kind", "google.protobuf.ListValue", wireBytes(1, ""), `[{}]`},
		{"infinite Value", "google.protobuf.Value", "\x11\x00\x00\x00\x00\x00\x00\xf0\x7f", `"Infinity"`},
		{"bytes in a string of proto2", "string", "a\xff\xff", "\"a\ufffd\ufffd\""},
	} {
		examples = append(examples, example{
			name:    test.name,
			schema:  proto2 + imports + "message M {" + test.kind + " a = 1; }",
			payload: "\x00" + wireBytes(1, test.content),
			want:    fits(`{"a":` + test.want + "}"),
		})
	}
	testExamples(t, "PROTOBUF", examples)
}

// fill sets random fields of a message.
func fill(m protoreflect.Message, random *rand.Rand, depth int) {
	value := func(f protoreflect.FieldDescriptor, empty protoreflect.Value) protoreflect.Value {
		n := int64(random.Uint64()) >> random.IntN(64)
		switch f.Kind() {
		case protoreflect.MessageKind:
			fill(empty.Message(), random, depth+1)
			return empty
		case protoreflect.EnumKind:
			return protoreflect.ValueOfEnum(protoreflect.EnumNumber(n % 3))
		case protoreflect.StringKind:
			return protoreflect.ValueOf([]string{"", "a.b_c", "d"}[random.IntN(3)])
		case protoreflect.BytesKind:
			return protoreflect.ValueOf(fmt.Append(nil, n))
		case protoreflect.BoolKind:
			return protoreflect.ValueOf(n < 0)
		case protoreflect.FloatKind:
			return protoreflect.ValueOf(float32(n) / 10)
		case protoreflect.DoubleKind:
			return protoreflect.ValueOf(float64(n) / 10)
		case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
			return protoreflect.ValueOf(int32(n))
		case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
			return protoreflect.ValueOf(uint32(n))
		case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
			return protoreflect.ValueOf(uint64(n))
		}
		return protoreflect.ValueOf(n)
	}
	fields := m.Descriptor().Fields()
	for range max(3-depth, 0) * 2 {
		switch f := fields.Get(random.IntN(fields.Len())); {
		case f.IsMap():
			entries := m.Mutable(f).Map()
			entries.Set(value(f.MapKey(), protoreflect.Value{}).MapKey(), value(f.MapValue(), entries.NewValue()))
		case f.IsList():
			list := m.Mutable(f).List()
			list.Append(value(f, list.NewElement()))
		default:
			m.Set(f, value(f, m.NewField(f)))
		}
	}
}

// Random records give the same JSON as with Google's library.
func TestProtobufAgreesWithItsLibrary(t *testing.T) {
	race.SkipSequential(t)
	text, fields := proto3+"enum E { Z = 0; A = 1; }", ""
	for _, name := range strings.Fields("timestamp duration struct wrappers field_mask") {
		text += `import "google/protobuf/` + name + `.proto";`
	}
	for i, kind := range strings.Fields(`int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 float double bool string bytes E M
		.Timestamp .Duration .Struct .Value .ListValue .FieldMask .Int64Value .FloatValue .BytesValue`) {
		kind = strings.Replace(kind, ".", "google.protobuf.", 1)
		fields += fmt.Sprintf("%s a%d = %[2]d1; repeated %[1]s b%[2]d = %[2]d2; optional %[1]s c%[2]d = %[2]d3; map<sint64,%[1]s> d%[2]d = %[2]d4;", kind, i+1)
	}
	text += "message M { oneof o { M m = 1; string s = 2; }" + fields + "}"
	file, err := protodesc.NewFile(describe(t, text), protoregistry.GlobalFiles)
	if err != nil {
		t.Fatal(err)
	}
	c, err := newProtobuf(&sources{texts: []schemaText{{text: text}}})
	if err != nil {
		t.Fatal(err)
	}
	random, compared := rand.New(rand.NewPCG(1, 2)), 0
	for range 1000 {
		var record []byte
		for range 2 { // the second message is merged into the first
			m := dynamicpb.NewMessage(file.Messages().Get(0))
			fill(m, random, 1)
			if record, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(record, m); err != nil {
				t.Fatal(err)
			}
		}
		m := dynamicpb.NewMessage(file.Messages().Get(0))
		if err := proto.Unmarshal(record, m); err != nil {
			t.Fatal(err)
		}
		got, err := c.decode(append([]byte{0}, record...))
		if err != nil {
			t.Fatalf("%x: %v", record, err)
		}
		want, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}.Marshal(m)
		if err != nil { // such as a time outside of the calendar, whose fields we show
			continue
		}
		compared++
		var a, b any
		if err := errors.Join(json.Unmarshal(got, &a), json.Unmarshal(want, &b)); err != nil || !reflect.DeepEqual(a, b) {
			t.Fatalf("%x: %v\n got %s\nwant %s", record, err, got, want)
		}
	}
	if compared < 250 {
		t.Errorf("only %d records were compared", compared)
	}
}

func TestWhoIsBlamedInProtobuf(t *testing.T) {
	testExamples(t, "PROTOBUF", []example{
		{name: "missing message", schema: proto3 + `import "a.proto"; message M { a.A a = 1; int32 b = 2; }`, payload: "\x00\x0a\x02\x08\x01", want: `{"b":0} schema 1001 is faulty: the registry has no reference to the file with a.A`},
		{name: "missing enum", schema: proto3 + `message M { E e = 1; }`, payload: "\x00\x08\x01", want: `{} schema 1002 is faulty`},
		{name: "no message", schema: proto3 + `enum E { Z = 0; }`, payload: "\x00", want: "schema 1003 is faulty: it has no message"},
		{name: "number used twice", schema: proto3 + `message M { int32 a = 1; int32 b = 1; }`, payload: "\x00\x08\x01", want: "schema 1004 cannot be used"},
		{name: "missing type that the record does not use", schema: proto3 + `message M { a.A a = 1; int32 b = 2; }`, payload: "\x00", want: fits(`{"b":0}`)},
		{name: "required field", schema: proto2 + `message M { required int32 a = 1; }`, payload: "\x00", want: "does not fit schema 1006: it lacks the required field M.a"},
		{name: "no UTF-8", schema: proto3 + `message M { string s = 1; }`, payload: "\x00\x0a\x01\xff", want: "does not fit schema 1007: the field M.s is not UTF-8"},
		{name: "missing type in a map", schema: proto3 + `message M { map<string,A> a = 1; }`, payload: "\x00\x0a\x00", want: `{"a":{}} schema 1008 is faulty`},
		{name: "ranges that overlap", schema: proto2 + `message M { extensions 5 to 9, 7 to max; }`, payload: "\x00", want: "schema 1009 cannot be used"},
	})
}
