package jaas

import (
	"bufio"
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"
)

// recorded is a text, and what Kafka 3.9.2 and Java 17 read in it.
type recorded struct {
	Property, File *string
	Entries        []Entry
	Sections       map[string][]Entry
	Error          string
}

func readRecorded(t testing.TB) (all []recorded) {
	f, err := os.Open("testdata/recorded.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		var r recorded
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			t.Fatal(err)
		}
		all = append(all, r)
	}
	if len(all) < 100 {
		t.Fatalf("only %d texts are recorded", len(all))
	}
	return all
}

// These system properties were set when the texts were recorded.
var properties = map[string]string{"test.a": "A", "test.empty": ""}

func TestTextsAreReadAsByJava(t *testing.T) {
	for _, want := range readRecorded(t) {
		if want.Property != nil {
			got, err := ParseProperty(*want.Property)
			if (err != nil) != (want.Error != "") {
				t.Errorf("property %q: error %v, and Kafka says %q", *want.Property, err, want.Error)
			} else if err == nil && !reflect.DeepEqual([]Entry{got}, want.Entries) {
				t.Errorf("property %q: got %#v, want %#v", *want.Property, got, want.Entries)
			}
			continue
		}
		got, err := ParseFile(*want.File, properties)
		if (err != nil) != (want.Error != "") {
			t.Errorf("file %q: error %v, and Java says %q", *want.File, err, want.Error)
		} else if err == nil && !reflect.DeepEqual(got, want.Sections) {
			t.Errorf("file %q: got %#v, want %#v", *want.File, got, want.Sections)
		}
	}
}

func TestErrorsSayWhere(t *testing.T) {
	for text, want := range map[string]string{
		"":                        "no login module",
		"a required":              "character 11: the semicolon",
		"a required x=b y;":       "character 17: = must come",
		"a never;":                "character 3: after the class",
		"a required; b required;": "character 13: there is more",
		"1 required;":             "character 1: the class",
	} {
		if _, err := ParseProperty(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
	for text, want := range map[string]string{
		"A {\r\n  b required\r\n  x=1;\r\n};": "line 3, column 5: the value",
		"A {\r  b required\r  x=1;\r};":       "line 3, column 5: the value",
		"A {\n b required; };\nA { };":        "line 3, column 1: a section with this name",
		"A { b required x=\"${c}\"; };":       "line 1, column 18: the value has ${…}",
	} {
		if _, err := ParseFile(text, nil); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// A password with a wrong quote can end up anywhere in the text.
func TestErrorsHaveNoSecrets(t *testing.T) {
	const secret = "verysecret"
	for _, text := range []string{
		`a required password="x"verysecret";`, `a required password="x"verysecret="y" z;`, `a required password=verysecret/x;`, `verysecret@ required;`, `verysecret`,
		`a verysecret;`, `a required verysecret;`, `a required x="${verysecret}";`, `a required x=1verysecret;`,
	} {
		if _, err := ParseFile("KafkaServer {"+text+"};", nil); err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%s in a file: %v", text, err)
		}
		if _, err := ParseProperty(text); err != nil && strings.Contains(err.Error(), secret) {
			t.Errorf("%s in a property: %v", text, err)
		}
	}
	if e, err := ParseProperty(`a required user_b="verysecret";`); err != nil || strings.Contains(e.String(), secret) || !strings.Contains(e.String(), "user_b") {
		t.Errorf("%v, %v", e, err)
	}
}

func TestOption(t *testing.T) {
	entries := []Entry{{Class: "a", Options: map[string]string{"x": "1"}}, {Class: "b", Options: map[string]string{"x": "2", "y": ""}}}
	for _, c := range []struct {
		class, name, want string
		ok                bool
	}{{"", "x", "1", true}, {"b", "x", "2", true}, {"", "y", "", true}, {"a", "y", "", false}, {"c", "x", "", false}} {
		if got, ok := Option(entries, c.class, c.name); got != c.want || ok != c.ok {
			t.Errorf("%s of %q: got %q, %v", c.name, c.class, got, ok)
		}
	}
}

// encode writes an entry so that both parsers read it.
func encode(e Entry) string {
	quote := func(s string) string {
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "$", `\$`).Replace(s) + `"`
	}
	text := e.Class + " " + e.Flag
	for name, value := range e.Options {
		text += " " + quote(name) + "=" + quote(value)
	}
	return text + ";"
}

// What either parser reads can be written again, and is then read the same.
func FuzzParse(f *testing.F) {
	for _, r := range readRecorded(f) {
		if r.Property != nil {
			f.Add(*r.Property)
		} else {
			f.Add(*r.File)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ToValidUTF8(text, "?")
		var found []Entry
		if e, err := ParseProperty(text); err == nil {
			found = append(found, e)
		}
		sections, _ := ParseFile(text, properties)
		for _, entries := range sections {
			found = append(found, entries...)
		}
		for _, e := range found {
			if again, err := ParseProperty(encode(e)); err != nil || !reflect.DeepEqual(again, e) {
				t.Errorf("%q is read as %#v, and then as %#v, %v", text, e, again, err)
			}
		}
	})
}
