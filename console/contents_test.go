package console

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/console/search"
)

func TestIndentJSON(t *testing.T) {
	const source = `{"a":[1,2,{"b":"x,{\"y\"}"}],"c":{ },"d":[],"e":null}`
	var want strings.Builder
	encoder := json.NewEncoder(&want)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(json.RawMessage(source)); err != nil {
		t.Fatal(err)
	}
	if got, cut := indentJSON([]byte(source), 1000); cut || got+"\n" != want.String() {
		t.Errorf("got\n%s\nwant\n%s", got, want.String())
	}
	// Deep nesting makes the result much larger than the source.
	deep := strings.Repeat("[", 9000) + strings.Repeat("]", 9000)
	if got, cut := indentJSON([]byte(deep), 100_000); !cut || len(got) > 100_000 {
		t.Errorf("%d bytes, cut %v", len(got), cut)
	}
}

func TestSummary(t *testing.T) {
	for _, test := range []struct {
		bytes string
		size  int // of the whole
		want  contents
	}{
		{"grain", 5, contents{"grain", asText, 5, false}},
		{"grän", 5, contents{"grän", asText, 5, false}},
		{"gr\xc3", 9, contents{"gr", asText, 9, true}}, // cut in the middle of a character
		{"\x00\x00\x00\x2a", 4, contents{"00 00 00 2a", asHex, 4, false}},
		{"gr\xffin", 5, contents{"67 72 ff 69 6e", asHex, 5, false}},
		{"\x80A", 2, contents{"80 41", asHex, 2, false}},
		{"\x80A", 9, contents{"80 41", asHex, 9, true}},
		{"caf\xe9", 4, contents{"63 61 66 e9", asHex, 4, false}},
	} {
		if got := summary(search.Content{Bytes: []byte(test.bytes), Size: test.size}); got != test.want {
			t.Errorf("%q: got %+v, want %+v", test.bytes, got, test.want)
		}
	}
}

func TestRangeThatBeginsInsideACharacter(t *testing.T) {
	const value = "\U0001f600A" // the first character has four bytes
	for from := 1; from <= 4; from++ {
		got := formatContent(search.Content{Bytes: []byte(value[from:]), Size: len(value)}, from, automaticForm)
		if got.Form != asText || got.Text != "A" {
			t.Errorf("from byte %d: got %+v", from, got)
		}
	}
}

func TestHexDump(t *testing.T) {
	const want = "00000020  30 31 32 33 34 35 36 37 38 39 3a 3b 3c 3d 3e 3f  0123456789:;<=>?\n" +
		"00000030  40 00 ff                                         @..\n"
	if got := hexDump([]byte("0123456789:;<=>?@\x00\xff"), 0x20); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestParseTime(t *testing.T) {
	for text, want := range map[string]int64{
		"1767225600000":             1767225600000,
		"2026-01-01":                1767225600000,
		"2026-01-01 00:00":          1767225600000,
		"2026-01-01T00:00:01":       1767225601000,
		"2026-01-01T01:00:00+01:00": 1767225600000,
		"2026-01-01 00:00:00.250Z":  1767225600250,
	} {
		if got, err := parseTime(text); err != nil || got.UnixMilli() != want {
			t.Errorf("%s: got %v, %v, want %d", text, got, err, want)
		}
	}
	if _, err := parseTime("tomorrow"); err == nil {
		t.Error("tomorrow is not accepted by anything else, either")
	}
}
