package schemas

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gracchus-mq/gracchus/admin/schemas/schemastest"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// open returns a client with the properties of a file for --command-config, as name=value.
func open(t *testing.T, address string, properties ...string) *Registry {
	t.Helper()
	given := map[string]string{"schema.registry.timeout.ms": "60000"}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		given[name] = value
	}
	client, err := config.ParseClient(given)
	if err != nil {
		t.Fatal(err)
	}
	settings, err := client.SchemaRegistry(address)
	if err != nil {
		t.Fatal(err)
	}
	r, err := New(settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// wantText checks that the JSON or the error has a text.
func wantText(t *testing.T, d *Decoded, want string) {
	t.Helper()
	if d == nil {
		t.Errorf("the record has no schema, want %q", want)
	} else if got := fmt.Sprintf("%s %v", d.JSON, d.Err); !strings.Contains(got, want) {
		t.Errorf("got %.100s, %v; want %q", d.JSON, d.Err, want)
	}
}

func TestRecordsOfRealSerializers(t *testing.T) {
	want := map[string]string{
		"avro": `{"id":9007199254740993,"customer":"Tiberius <Gracchus>","state":"PAID","total":"-19.90","placed":"2026-12-20T12:00:00.25Z","to":{"city":"Köln","zip":50667},` +
			`"bill":{"city":"Roma","zip":null},"items":[{"sku":"grain","weight":0.1},{"sku":"oil","weight":"Infinity"}],"tags":{"a":null,"b":1.5}}`,
		"avro-types": `{"day":"2026-12-20","time":"12:00:00.25","local":"2026-12-20T12:00:00.25","maybe":"2026-12-20T12:00:00.25Z","uuid":"00000000-0000-0000-0000-000000000001",` +
			`"small":"0.0042","again":"1.0000","raw":"AP8=","yes":true,"none":[]}`,
		"avro-tree":  `{"name":"a","children":[{"name":"b","children":[{"name":"c","children":[]}]}]}`,
		"avro-key":   `"order-17"`,
		"avro-bytes": `"AQI="`,
		"protobuf": `{"id":"9007199254740993","customer_name":"Gaius","state":"PAID","placed":"2026-12-20T12:00:00.250Z","to":{"city":"Köln"},"amounts":[1,-2],"tags":{"a":0,"b":1.5},` +
			`"card":"x","note":"ring twice","extra":{"@type":"type.googleapis.com/shop.Address","city":"Roma","zip":0},"free":{"k":[1,null]},"gift":false}`,
		"protobuf-nested":  `{"name":"a","children":[{"name":"b","children":[]}]}`,
		"protobuf-2":       `{"id":0,"list":[1,2],"part":{"s":"s"}}`,
		"protobuf-edition": `{"id":1,"next":{"id":2}}`,
		"json":             `{"name":"Cornelia","city":"Roma","friend":{"name":"Livia"}}`,
	}
	for _, serialized := range []bool{false, true} {
		mock := schemastest.Start(t, false)
		mock.Serialized.Store(serialized)
		r := open(t, mock.URL)
		for name, json := range want {
			if d := r.Decode(t.Context(), Place{}, mock.Records[name]); d == nil {
				t.Errorf("%s has no schema", name)
			} else if string(d.JSON) != json || d.Err != nil {
				t.Errorf("%s, serialized %v: %v\n got %s\nwant %s", name, serialized, d.Err, d.JSON, json)
			}
		}
	}
}

// Damaged records give valid JSON or an error, and no library panics.
func TestDamagedRecords(t *testing.T) {
	mock := schemastest.Start(t, false)
	r := open(t, mock.URL)
	for name, record := range mock.Records {
		random := rand.New(rand.NewPCG(1, 2))
		for range 300 {
			damaged := bytes.Clone(record)
			damaged[frameSize+random.IntN(len(record)-frameSize)] = byte(random.Uint32())
			if random.IntN(4) == 0 {
				damaged = damaged[:frameSize+random.IntN(len(record)-frameSize)]
			}
			d := r.Decode(t.Context(), Place{}, damaged)
			if d.Err == nil && !json.Valid(d.JSON) || d.Err != nil && strings.Contains(d.Err.Error(), "runtime error") {
				t.Fatalf("%s as %x: %s, %v", name, damaged, d.JSON, d.Err)
			}
		}
	}
}

func TestFraming(t *testing.T) {
	var none *Registry
	if d := none.Decode(t.Context(), Place{}, schemastest.Frame(7, "abc")); d == nil || d.ID != 7 || !errors.Is(d.Err, ErrNoRegistry) {
		t.Errorf("without a registry: %+v", d)
	}
	r := open(t, schemastest.Start(t, false).URL)
	long := func(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
	for _, content := range [][]byte{nil, {0, 0, 0, 1}, []byte("grain"), long(42), long(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()), schemastest.Frame(-1, "")} {
		if a, b := none.Decode(t.Context(), Place{}, content), r.Decode(t.Context(), Place{}, content); a != nil || b != nil {
			t.Errorf("%x has a schema: %+v, %+v", content, a, b)
		}
	}
	if d := r.Decode(t.Context(), Place{}, long(1<<32)); d != nil {
		t.Errorf("a number that the registry does not know has a schema: %+v", d)
	}
}

func TestBadSchemasAndRecords(t *testing.T) {
	if testing.Short() {
		t.Skip("it decodes megabytes of schemas and records")
	}
	race.Skip(t, "the race detector makes its large schemas and records slow")
	const (
		pair      = `{"type":"record","name":"P","fields":[{"name":"a","type":"int"},{"name":"b","type":["null","string"]}]}`
		tree      = `{"type":"record","name":"T","fields":[{"name":"c","type":{"type":"array","items":"T"}}]}`
		protoTree = proto3 + `message T { repeated T c = 1; string s = 2; repeated int32 n = 3; }`
		protoAny  = proto3 + `import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; repeated M c = 2; bytes b = 3; }`
	)
	varint := func(n int) string { return string(binary.AppendVarint(nil, int64(n))) }
	doubling := `"null"` // 2^40 nulls in no bytes
	alternatives := `"d40":{"type":"string"}`
	for i := range 40 {
		second := fmt.Sprintf(`"R%d"`, i-1)
		if i == 0 {
			second = `"null"`
		}
		doubling = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":%s}]}`, i, doubling, second)
		alternatives += fmt.Sprintf(`,"d%d":{"anyOf":[{"$ref":"#/definitions/d%d"},{"$ref":"#/definitions/d%[2]d"}]}`, i, i+1)
	}
	var deep []byte
	for range 200 {
		deep = protowire.AppendBytes([]byte{0x0a}, deep)
	}
	long := strings.Repeat("x", 100_000)
	manyMessages := strings.Repeat("\x12\x00", 1<<20)
	nestedAnys := func(n int, innermost string) string {
		content := wireBytes(1, "/M") + wireBytes(2, innermost)
		for range n {
			content = wireBytes(1, "/google.protobuf.Any") + wireBytes(2, content)
		}
		return "\x00" + wireBytes(1, content)
	}
	// many repeats a text with a number in it.
	many := func(n int, format string) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, format, i+1)
		}
		return b.String()
	}
	wide := "message W {" + many(5000, "int32 f%d = %[1]d;") + "}"
	dotted := strings.Repeat(long[:400]+".", 1000) + "a"
	mock := schemastest.Start(t, false)
	r := open(t, mock.URL)
	for i, test := range []struct{ name, kind, schema, payload, want string }{
		{"unknown type", "XML", "<a/>", "x", `its type "XML" is not supported`},
		{"huge", "", `{"type":"int","doc":"` + strings.Repeat("x", 1<<20) + `"}`, "\x02", "more than 1 MiB"},
		{"huger", "", strings.Repeat(" ", 4<<20), "\x02", "more than 1 MiB"},
		{"long record", "", `"string"`, varint(5<<20) + strings.Repeat("x", 5<<20), "too large to decode: it has more than 4 MiB"},

		{"no Avro", "", `{"type":"rekord"}`, "x", "cannot be used"},
		{"deep Avro schema", "", strings.Repeat(`{"type":"array","items":`, 5000) + `"int"` + strings.Repeat("}", 5000), "x", "levels deep"},
		{"short", "", pair, "\x02\x02\x10a", "it ends too early, in the field b"},
		{"rest", "", pair, "\x02\x00xx", "its last field ends after 2 of 4 bytes"},
		{"union", "", pair, "\x02\x08", "it has the index 4 of 2 types in a union, in the field b"},
		{"unions", "", `{"type":"array","items":["null",{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":2,"scale":1},` + pair + `,{"type":"map","values":"F"},{"type":"array","items":"P"}]}`,
			"\x0a\x00\x02\x0f\x04\x02\x00\x06\x02\x02k\x01\x00\x08\x00\x00", `[null,"1.5",{"a":1,"b":null},{"k":"0.1"},[]] <nil>`},
		{"endless record", "", `{"type":"record","name":"E","fields":[{"name":"e","type":"E"}]}`, "", "levels deep"},
		{"doubling records", "", doubling, "", "more than 100,000 values"},
		{"many nulls", "", `{"type":"array","items":"null"}`, varint(1 << 40), "more than 100,000 values"},
		{"nested claims", "", tree, strings.Repeat(varint(200_000), 400) + strings.Repeat("\x00", 200_000), "levels deep"},
		{"long names", "", `{"type":"array","items":{"type":"enum","name":"E","symbols":["` + long + `"]}}`, varint(9000) + strings.Repeat("\x00", 9001), "more than 8 MiB"},
		{"long namespace", "", `{"type":"record","name":"R","namespace":"` + long + `","fields":[` + many(3000, `{"name":"f%d","type":{"type":"fixed","name":"F%[1]d","size":0}},`) + `{"name":"z","type":"null"}]}`, "", "a name"},
		{"doubling defaults", "", strings.ReplaceAll(strings.ReplaceAll(strings.ReplaceAll(doubling, `"type":"null"`, `"default":null,"type":"null"`), `"type":"R`, `"default":{},"type":"R`), `"type":{`, `"default":{},"type":{`), "", "it has more than"},
		{"wrong default", "", `{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":null}]}`, "\x02", `{"a":1} <nil>`},
		{"many fields", "", `{"type":"record","name":"R","fields":[` + many(2000, `{"name":"f%d","type":["null","int"],"default":null},`) + `{"name":"z","type":"null"}]}`, strings.Repeat("\x00", 2000), `"z":null} <nil>`},

		{"many names of types", "", `[{"type":"fixed","name":"F","size":0}` + strings.Repeat(`,"F"`, 250_000) + `]`, "\x00", "cannot be used"},
		{"most fields", "", `{"type":"record","name":"R","fields":[` + many(34_000, `{"name":"%d","type":"int"},`) + `{"name":"z","type":"null"}]}`, strings.Repeat("\x00", 34_000), `"z":null} <nil>`},
		{"long field name", "", `{"type":"record","name":"R","fields":[{"name":"` + long + `","type":"null"}]}`, "", "a name"},
		{"many types", "", `[` + many(4000, `{"type":"record","name":"R%d","fields":[{"name":"a","type":["null","Z"]}]},`) + `{"type":"fixed","name":"Z","size":0}]`, "\x00\x02", `{"a":""} <nil>`},

		{"long package", "PROTOBUF", proto3 + "package " + long + "; message M {" + many(3000, "int32 f%d = %[1]d;") + "}", "\x00", "a name"},
		{"long nested names", "PROTOBUF", proto3 + strings.Repeat("message "+long[:1000]+" {", 30) + strings.Repeat("}", 30), "\x00", "a name"},
		{"many descriptors", "PROTOBUF", base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{0x22, 0}, 380_000)), "\x00", "its descriptor has more than"},
		{"many Protobuf fields", "PROTOBUF", proto3 + "message M {" + many(5000, "optional int32 f%d = %[1]d;") + "}", "\x00\x08\x01", `{"f1":1} <nil>`},
		{"no Protobuf", "PROTOBUF", "message {", "\x00", "syntax error"},
		{"deep Protobuf schema", "PROTOBUF", strings.Repeat("message M {", 50_000), "\x00", "levels deep"},
		{"many tokens", "PROTOBUF", strings.Repeat(";", 1_000_000), "\x00", "punctuation"},
		{"imports itself", "PROTOBUF", proto3 + `import "schema"; message M {}`, "\x00", "imports itself"},
		{"option without an end", "PROTOBUF", proto3 + `message M {} option a = [`, "\x00", "syntax error"},
		{"long options", "PROTOBUF", proto3 + `message M {} option a = ` + strings.Repeat("[", 400_000) + strings.Repeat("]", 400_000) + ";", "\x00", "{} <nil>"},
		{"32 nested messages", "PROTOBUF", proto3 + strings.Repeat("message M {", 32) + strings.Repeat("}", 32), "\x00", "cannot be used"},
		{"many broken rules", "PROTOBUF", proto3 + "message M {" + strings.Repeat("int32 f=0;", 20_000) + "}", "\x00", "already declared"},
		{"broken rules in a long line", "PROTOBUF", proto3 + strings.Repeat(" ", 500_000) + "message M {" + strings.Repeat("int32 f=0;", 24_000) + "}", "\x00", "cannot be used"},
		{"many strings", "PROTOBUF", proto3 + "import " + strings.Repeat(`""`, 500_000) + ";", "\x00", "punctuation"},
		{"many words", "PROTOBUF", strings.Repeat("a ", 500_000), "\x00", "syntax error"},
		{"long dotted name", "PROTOBUF", proto3 + "message M {" + strings.Repeat("a.", 49_000) + "a f = 1; }", "\x00", "{} <nil>"},
		{"many declarations", "PROTOBUF", proto3 + "package " + long[:490] + ";" + many(24_000, "message M%d{}"), "\x00", "{} <nil>"},
		{"many enums", "PROTOBUF", proto3 + "package " + long[:490] + "; message M {}" + many(12_000, "enum E%d{A=0;}"), "\x00", "{} <nil>"},
		{"many maps", "PROTOBUF", proto3 + "package " + long[:480] + "; message M {" + many(9900, "map<bool,bool> f%d=%[1]d;") + "}", "\x00", ":{}} <nil>"},
		{"long symbols", "PROTOBUF", proto3 + "message M { repeated E e = 1; } enum E { " + long[:500] + " = 0; }", "\x00" + wireBytes(1, strings.Repeat("\x00", 99_000)), "more than 8 MiB"},
		{"many defaults", "PROTOBUF", proto3 + "message M { repeated M c = 9999;" + many(5000, "int32 f%d = %[1]d;") + "}", "\x00" + strings.Repeat(wireBytes(9999, ""), 50_000), "more than 100,000 values"},
		{"many defaults in Anys without a value", "PROTOBUF", protoAny + wide, "\x00" + strings.Repeat(wireBytes(2, wireBytes(1, wireBytes(1, "/W"))), 200), "more than 100,000 values"},
		{"many defaults in entries without a value", "PROTOBUF", proto3 + "message M { map<string,W> m = 1; }" + wide, "\x00" + many(200, "\x0a\x05\x0a\x03%03d"), "more than 100,000 values"},
		{"groups in a long package", "PROTOBUF", proto2 + "package " + dotted + "; extend M {" + many(2000, "optional group G%d = %[1]d {}") + "}", "\x00", "a name"},
		{"extensions of a long name", "PROTOBUF", proto2 + "message M {} extend " + dotted + " {" + many(2000, "optional int32 f%d = 0;") + "}", "\x00", "{} <nil>"},
		{"many escapes", "PROTOBUF", protoTree, "\x00" + wireBytes(2, strings.Repeat("\x01", 4<<20-10)), "more than 8 MiB"},
		{"deep Any", "PROTOBUF", protoAny, nestedAnys(200, ""), "levels deep"},
		{"long bytes in a deep Any", "PROTOBUF", protoAny, nestedAnys(90, wireBytes(3, strings.Repeat(long, 40))), "more than 100,000 values"},
		{"many messages in an Any", "PROTOBUF", protoAny, nestedAnys(0, manyMessages), "more than 100,000 values"},
		{"address after the value", "PROTOBUF", protoAny, "\x00" + wireBytes(1, wireBytes(2, manyMessages)+wireBytes(1, "/M")), "more than 100,000 values"},
		{"Any in two parts", "PROTOBUF", protoAny, "\x00" + wireBytes(1, wireBytes(2, manyMessages)) + wireBytes(1, wireBytes(1, "/M")), `{"a":{"@type":"/M","c":[],"b":""},`},
		{"wrapper of itself", "PROTOBUF", proto3 + "package google.protobuf; message StringValue { StringValue value = 1; }", "\x00", "{} <nil>"},
		{"wrapper of itself in an Any", "PROTOBUF", protoAny + "message google { message protobuf { message BoolValue { BoolValue v = 1; } } }",
			"\x00" + wireBytes(1, wireBytes(1, "/google.protobuf.BoolValue")), `BoolValue"},"c":[],"b":""} <nil>`},
		{"many scopes", "PROTOBUF", proto3 + "package " + strings.Repeat("a.", 240) + "a; message M {" + many(5000, "T f%d = %[1]d;") + "}", "\x00", "the schema is too large"},
		{"wide oneof", "PROTOBUF", proto3 + "message M { oneof o {" + many(5000, "int32 f%d = %[1]d;") + "}}", "\x00" + strings.Repeat("\x08\x01", 1<<20), "more than 100,000 values"},
		{"no index", "PROTOBUF", protoTree, "", "lacks the indexes"},
		{"wrong index", "PROTOBUF", protoTree, "\x02\x06", "the index 3, and the schema has 1"},
		{"cut", "PROTOBUF", protoTree, "\x00\x12\x05a", "T is damaged"},
		{"unknown field", "PROTOBUF", protoTree, "\x00\x12\x01a\x48\x01", "T has no field 9"},
		{"wrong type", "PROTOBUF", protoTree, "\x00\x10\x01", "the field T.s is no string"},
		{"deep message", "PROTOBUF", protoTree, "\x00" + string(deep), "levels deep"},
		{"many messages", "PROTOBUF", protoTree, "\x00" + strings.Repeat("\x0a\x00", 1<<20), "more than 100,000 values"},
		{"many numbers", "PROTOBUF", protoTree, "\x00" + string(protowire.AppendBytes([]byte{0x1a}, make([]byte, 3<<20))), "more than 100,000 values"},
		{"missing import", "PROTOBUF", proto3 + `import "a.proto"; message M { a.A a = 1; }`, "\x00\x0a\x02\x08\x01", "no reference to the file with a.A"},
		{"Confluent's files", "PROTOBUF", proto3 + `import "confluent/meta.proto"; import "confluent/type/decimal.proto";
			message M { confluent.type.Decimal d = 1 [(confluent.field_meta) = {params: [{key: "scale", value: "2"}]}]; }`, "\x00\x0a\x05\x0a\x01\x7b\x18\x02", `{"d":"1.23"} <nil>`},

		{"no JSON", "JSON", `{}`, "{grain", "it is no JSON"},
		{"wrong JSON", "JSON", `{"properties":{"a":{"$ref":"#/$defs/A"}},"$defs":{"A":{"type":"integer"}}}`, `{"a": "x"}`, `{"a":"x"} <nil>`},
		{"no JSON Schema", "JSON", `{"type":`, `{}`, "{} <nil>"},
		{"reference to a URL", "JSON", `{"$ref":"` + mock.URL + `/a.json"}`, `{}`, "{} <nil>"},
		{"doubling alternatives", "JSON", `{"$ref":"#/definitions/d0","definitions":{` + alternatives + `}}`, `12`, "12 <nil>"},
		{"no UTF-8", "JSON", `{}`, "\"\xff\"", "it is not UTF-8"},
		{"deepest JSON", "JSON", `{}`, strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000), "]] <nil>"},
		{"too deep JSON", "JSON", `{}`, strings.Repeat("[", 10_001) + strings.Repeat("]", 10_001), "exceeded max depth"},
	} {
		t.Run(test.name, func(t *testing.T) {
			id := int32(1000 + i)
			mock.Add(id, schemastest.Schema{Type: test.kind, Schema: test.schema})
			record := schemastest.Frame(id, test.payload)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			d := r.Decode(t.Context(), Place{}, record)
			runtime.ReadMemStats(&after)
			wantText(t, d, test.want)
			if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 150<<20 { // with the mock
				t.Errorf("it allocated %d MiB", allocated>>20)
			}
		})
	}
}
