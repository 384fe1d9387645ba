package relayconfig

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// matches applies a condition to a record with this routing key and these headers (NAME=VALUE).
func matches(t testing.TB, condition, key string, headers ...string) bool {
	t.Helper()
	c, err := ParseCondition(condition)
	if err != nil {
		t.Fatalf("%q: %v", condition, err)
	}
	s := NewSubject([]Route{{Condition: c}})
	s.Set(nil, recordWith(t, "region=eu", "a=1")) // nothing of an earlier record may stay
	c.Matches(s)
	s.Set([]byte(key), recordWith(t, headers...))
	return c.Matches(s)
}

func recordWith(t testing.TB, headers ...string) (r record.Record) {
	t.Helper()
	var list []record.Header
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		list = append(list, record.Header{Key: []byte(name), Value: []byte(value)})
	}
	b := record.NewBuilder()
	b.Append(0, nil, nil, list...)
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for r = range batch.Records(0) {
	}
	return r
}

func TestConditions(t *testing.T) {
	long := strings.Repeat("x", 256)
	for _, c := range []struct {
		condition, key string
		headers        []string
		want           bool
	}{
		{"order.paid", "order.paid", nil, true},
		{"order.paid", "Order.paid", nil, false},
		{"order.*.eu", "order.paid.eu", nil, true},
		{"order.*.eu", "order.eu", nil, false},
		{"order.#", "order", nil, true},
		{"#", "", nil, true},
		{"*", "", nil, false},
		{"a.*.b", "a..b", nil, true},
		{"or*", "order", nil, false},
		{"%2A", "*", nil, true},
		{"%2A", "x", nil, false},
		{"a%3Ab%7C%20", "a:b| ", nil, true},
		{"a%2Eb", "a.b", nil, true},
		{"#", long, nil, true},
		{"#.#", long, nil, true},
		{"*", long, nil, false},
		{"*", long[1:], nil, true},
		{"region:eu", "", []string{"region=eu"}, true},
		{"region:eu", "", []string{"region=eu", "region=us"}, false},
		{"region:#", "", nil, false},
		{"region:", "", []string{"region="}, true},
		{"at:12:30", "", []string{"at=12:30"}, true},
		{" a:1 & b:2 ", "", []string{"a=1", "b=2"}, true},
		{"a:1 & b:2", "", []string{"b=2"}, false},
		{"a:1 | b:2", "", []string{"b=2"}, true},
		{"order.*.eu | order.# & region:eu", "order.paid", []string{"region=eu"}, true},
		{"order.*.eu | order.# & region:eu", "refund", []string{"region=eu"}, false},
	} {
		if got := matches(t, c.condition, c.key, c.headers...); got != c.want {
			t.Errorf("%q on key %.20q and %q is %v, want %v", c.condition, c.key, c.headers, got, c.want)
		}
	}
}

// slowMatch is the definition of a topic exchange.
func slowMatch(pattern, words []string) bool {
	switch {
	case len(pattern) == 0:
		return len(words) == 0
	case pattern[0] == "#":
		return slowMatch(pattern[1:], words) || len(words) > 0 && slowMatch(pattern, words[1:])
	}
	return len(words) > 0 && (pattern[0] == "*" || pattern[0] == words[0]) && slowMatch(pattern[1:], words[1:])
}

func TestPatternsMatchTheDefinition(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(n int, from ...string) (words []string) {
		for range n {
			words = append(words, from[random.IntN(len(from))])
		}
		return words
	}
	for range 20_000 {
		pattern, words := pick(1+random.IntN(6), "a", "b", "*", "#"), pick(random.IntN(7), "a", "b")
		if got := matches(t, strings.Join(pattern, "."), strings.Join(words, ".")); got != slowMatch(pattern, words) {
			t.Fatalf("%q on %q is %v", pattern, words, got)
		}
	}
}

// A matcher that tries each "#" at each word would not finish this.
func TestPatternThatIsMadeToBeSlow(t *testing.T) {
	if matches(t, strings.Repeat("#.a.", 60)+"b", strings.Repeat("a.", 127)+"a") {
		t.Error("a key without b matches")
	}
}

func with(changes ...string) map[string]string {
	values := map[string]string{Enable: "TRUE", FailedTopic: "failed", "segment.ms": "1"}
	for change := range slices.Chunk(changes, 2) {
		values[change[0]] = change[1]
	}
	return values
}

func TestParse(t *testing.T) {
	s, err := Parse(with(RoutePrefix+"b.c", "#", RoutePrefix+"a", " x ", CheckTopic, "checks", CheckBackoffMS, "100, 200"))
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(s.Routes, s.Backoff(0), s.Backoff(9), s.CheckMax, s.MaxDelayMS, s.MaxPending); got != "[{a x} {b.c #}] 100 200 100 31622400000 10000000" {
		t.Errorf("the settings are %s", got)
	}
	want := map[string]string{FailedTopic: "failed", CheckTopic: "checks", RoutePrefix + "a": "a", RoutePrefix + "b.c": "b.c"}
	if got := s.NamedTopics(); !maps.Equal(got, want) {
		t.Errorf("the named topics are %v, want %v", got, want)
	}
	for _, ordinary := range []map[string]string{nil, {"segment.ms": "1"}, {Enable: "false"}} {
		if s, err := Parse(ordinary); s != nil || err != nil {
			t.Errorf("%v gives %v and the error %v", ordinary, s, err)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	manyRoutes := with()
	for i := range 1001 {
		manyRoutes[fmt.Sprint(RoutePrefix, i)] = "#"
	}
	for want, values := range map[string]map[string]string{
		"needs gracchus.relay.enable=true":  {FailedTopic: "failed"},
		"must be true or false":             {Enable: "yes"},
		"needs gracchus.relay.failed.topic": with(FailedTopic, ""),
		"no relay setting":                  with(Prefix+"routes.a", "#"),
		"the limit is 1000":                 manyRoutes,
		"the limit is 65536":                with(RoutePrefix+"a", strings.Repeat("x", 1<<16)),
		"not a valid topic name":            with(RoutePrefix, "#"),
		"a term is empty":                   with(RoutePrefix+"a", "x || y"),
		"no header name":                    with(RoutePrefix+"a", ":x"),
		"hexadecimal":                       with(RoutePrefix+"a", "100%"),
		"from 100 to":                       with(CheckBackoffMS, "100,99"),
		"the limit is 32":                   with(CheckBackoffMS, strings.Repeat("100,", 32)+"100"),
		"check.max must be a number from 1": with(CheckMax, "0"),
		"from 0 to 10, not \"11\"":          with(MaxDelayMS, "10", DelayMS, "11"),
	} {
		if _, err := Parse(values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want one with %q", err, want)
		}
	}
}
