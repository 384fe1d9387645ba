package javaregexp

import (
	"strings"
	"testing"
)

func TestReplace(t *testing.T) {
	for _, tt := range []struct {
		pattern, with, text string
		all                 bool
		want                string
	}{
		{"a", "b", "banana", false, "bbnana"},
		{"a", "b", "banana", true, "bbnbnb"},
		{"(.*)@X", "$1", "kafka@X", false, "kafka"},
		{"(k)(a)", "$2$1x", "kafka", true, "akxfakx"},
		{"(k)", "$12", "kafka", false, "k2afka"},
		{"(x)|k", "[$1]", "kafka", false, "[]afka"},
		{"k", `\$1\\`, "kafka", false, `$1\afka`},
		{"z", "y", "kafka", true, "kafka"},
	} {
		re, err := Compile(tt.pattern)
		if err != nil {
			t.Fatal(err)
		}
		template, err := ParseTemplate(re, tt.with)
		if err != nil {
			t.Fatal(err)
		}
		if got := template.Replace(re, tt.text, tt.all); got != tt.want {
			t.Errorf("%s by %s in %s: got %s, want %s", tt.pattern, tt.with, tt.text, got, tt.want)
		}
	}
}

func TestUnsupported(t *testing.T) {
	for _, pattern := range []string{"(?=a)", `(a)\1`, "(", "a)(b"} {
		if _, err := CompileWhole(pattern); err == nil {
			t.Errorf("%s compiles", pattern)
		}
	}
	re, err := CompileWhole("(a)|b")
	if err != nil || re.MatchString("ab") || !re.MatchString("b") {
		t.Errorf("whole: %v", err)
	}
	for template, part := range map[string]string{"$2": "the group $2", "a$": "without the number", "$x": "without the number", `a\`: "backslash"} {
		if _, err := ParseTemplate(re, template); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%s: %v", template, err)
		}
	}
}

// Java's replaceAll also replaces an empty match that follows another match.
func TestEmptyMatchAfterAMatch(t *testing.T) {
	for _, c := range []struct{ pattern, text, want string }{
		{`.*`, "aé", "<aé><>"},
		{`a*`, "baac", "<>b<aa><>c<>"},
		{`^.*`, "ab", "<ab>"},
		{`a`, "aa", "<a><a>"},
		{`a|\b`, "ab a", "<a>b<> <a><>"},
	} {
		re, err := Compile(c.pattern)
		if err != nil {
			t.Fatal(err)
		}
		template, err := ParseTemplate(re, "<$0>")
		if got := template.Replace(re, c.text, true); err != nil || got != c.want {
			t.Errorf("%s in %q: got %q and error %v, want %q", c.pattern, c.text, got, err, c.want)
		}
	}
}
