package tlsconf

import (
	"os"
	"strings"
	"testing"
)

// RecordNames.java of package pki recorded testdata/rules.txt from Kafka 3.9.2: rules, a subject, and the name or the
// exception.
func TestRulesAreThoseOfKafka(t *testing.T) {
	content, err := os.ReadFile("testdata/rules.txt")
	if err != nil {
		t.Fatal(err)
	}
	refused := map[string]bool{} // by rules: Kafka refuses them, for some subjects at least
	compared := 0
	for line := range strings.Lines(string(content)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		text, subject, want := fields[0], fields[1], fields[2]
		rs, err := parseRules(text)
		if err != nil {
			refused[text] = refused[text] || !strings.HasPrefix(want, "=") && want != "NoMatchingRule"
			continue
		}
		compared++
		got := "NoMatchingRule"
		if name, ok := rs.apply(subject); ok {
			got = "=" + name
		}
		if got != want {
			t.Errorf("%s with %q: %s, Kafka says %s", text, subject, got, want)
		}
	}
	if compared < 50 {
		t.Errorf("only %d results were compared", compared)
	}
	for text, kafkaToo := range refused {
		if !kafkaToo {
			t.Errorf("%s is refused, and Kafka accepts it", text)
		}
	}
}

func TestRulesThatGoCannotMatch(t *testing.T) {
	for _, text := range []string{`RULE:CN=(?!x).*/y/`, `RULE:(a)\1/y/`, `RULE:a++/y/`} {
		if _, err := parseRules(text); err == nil || !strings.Contains(err.Error(), "look-around or a back-reference") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// With an empty ssl.principal.mapping.rules, config passes a list without rules.
func TestListWithoutRules(t *testing.T) {
	rules, err := parseRules(",")
	if name, ok := rules.apply("CN=alice"); err != nil || ok {
		t.Errorf("got %q and error %v, want no match", name, err)
	}
}
