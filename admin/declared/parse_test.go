package declared

import (
	"encoding/binary"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

func parse(t *testing.T, text string) *File {
	t.Helper()
	f, err := Parse("f", []byte(text))
	if err != nil {
		t.Fatalf("%v in:\n%s", err, text)
	}
	return f
}

func TestMistakesHaveTheirLine(t *testing.T) {
	const (
		topic = "topics:\n  a:\n    "
		relay = "relays:\n  r:\n    "
		rule  = "acls:\n  User:a:\n    - "
	)
	bomb := "a0: &a0 [x, x, x, x, x, x, x, x]\n"
	for i := range 12 {
		bomb += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 8))
	}
	for _, c := range [][2]string{
		{"# only a comment\n", "f is empty"},
		{"\nTopics: {}", `f:2: the file has no key "Topics"; it takes topics, queues`},
		{"topics: {}\ntopics: {}", "f:2: topics stands twice in the file; the first is in line 1"},
		{"topics:\n  a:\n  'a':", "f:3: a stands twice in topics"},
		{"topics:\n  - name: a", "f:2: topics takes a map of names and values, not a list"},
		{"topics:\n\ta:", "f is not valid YAML: line 2"},
		{"topics: {}\n---\nacls: {}", "f:2: a second document"},
		{"topics:\n  # gr\xfcn\n", "f:2: this line is not UTF-8"},
		{"t\x00o\x00", "f:1: this line is not UTF-8"},
		{"topics:\n  a b:", `f:2: "a b" is not accepted`},
		{"topics:\n  __consumer_offsets:", "f:2: topic __consumer_offsets belongs to the brokers"},
		{"topics: {a: {}}\nrelays: {a: {}}", "f:2: a also stands under topics, in line 1"},
		{topic + "replicas: 3", `f:3: topic a has no key "replicas"`},
		{topic + `partitions: "3"`, `f:3: partitions takes a number from 1 to 2147483647, not the text "3"`},
		{topic + "partitions: 010", "f:3: partitions takes a number"},
		{topic + "partitions: 0", "f:3: partitions takes a number"},
		{topic + "partitions:", "f:3: partitions takes a number from 1 to 2147483647, not an empty value"},
		{topic + "replicationFactor: 65537", "f:3: replicationFactor takes a number"},
		{topic + "config: {retension.ms: 1}", `f:3: a topic has no setting "retension.ms"`},
		{topic + "config: {retention.ms: 6.048e+08}", "f:3: retention.ms takes milliseconds, or a span"},
		{topic + "config: {retention.ms: 1us}", "f:3: retention.ms takes milliseconds"},
		{topic + "config: {segment.bytes: big}", "f:3: segment.bytes takes bytes, or a size"},
		{topic + "config: {min.insync.replicas: many}", "f:3: Invalid value many"},
		{topic + "config: {retention.ms: [1]}", "f:3: retention.ms takes a text or a number, not a list"},
		{topic + "config: {retention.ms: !env X}", "f:3: the tag !env is not supported"},
		{topic + "config: {gracchus.relay.enable: true}", "f:3: gracchus.relay.enable is a setting of relay topics"},
		{relay + "routes:\n      a: #", "f:4: the route to a takes a condition in quotes"},
		{relay + "routes: {a: 'x |'}", "f:3: the condition of the route to a"},
		{relay + "config: {retention.ms: 1}", "f:3: retention.ms is the same for all relay topics"},
		{relay + "config: {gracchus.relay.check.max: many}", "f:3: gracchus.relay.check.max must be a number"},
		{relay + "config: {gracchus.relay.delay.ms: 400d}", "f:2: relay topic r: gracchus.relay.delay.ms must be"},
		{"queues:\n  q:", "f:2: queue q needs the key topics"},
		{"queues:\n  q: {topics: [a],\n    config: {gracchus.order: yes}}", "f:3: Invalid value yes"},
		{"acls:\n  User:a:", "f:2: User:a takes a list, or [] for none, not an empty value"},
		{"acls:\n  alice: []", "f:2: \"alice\" is no principal"},
		{rule + "{topic: a}", "f:3: an ACL needs allow or deny"},
		{rule + "{topic: a, group: b, allow: Read}", "f:3: an ACL needs allow or deny, and exactly one of"},
		{rule + "{cluster: false, allow: All}", "f:3: an ACL needs"},
		{rule + "{topic: a, allow: Read, deny: }", "f:3: an operation takes"},
		{rule + "{topic: a, allow: Read, host: }", "f:3: host takes"},
		{rule + "{topic: a, allow: [Any]}", `f:3: "Any" is no operation`},
		{rule + "{group: a, allow: [producer]}", `f:3: "producer" is no operation on a group`},
		{rule + "{topic: a, prefix: yes, deny: All}", `f:3: prefix takes true or false, not the text "yes"`},
		{"quotas:\n- {user: ''}", "f:2: user takes a name"},
		{"quotas:\n- {user: a, ip: 127.0.0.1}", "f:2: a quota is for"},
		{"quotas:\n- {user: a}\n- {user: a}", "f:3: user a stands twice in quotas; the first is in line 2"},
		{"quotas:\n- {user: a, config: {producer_byte_rate: fast}}", "f:2: the quota producer_byte_rate takes a"},
		{"topics: &a {<<: *a}", "an alias contains itself"},
		{bomb, "the aliases expand to more than 32 MiB"},
		{"queues: {q: " + strings.Repeat("x", 1<<15) + "}", "f:1: this text has more than"},
		{strings.Repeat("#", MaxFileBytes+1), "f has more than 64 MiB"},
	} {
		if _, err := Parse("f", []byte(c[0])); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.100q: got %v, want %s", c[0], err, c[1])
		}
	}
}

func TestEncodings(t *testing.T) {
	const text = "topics:\n  a:\n    partitions: 3\nqueues:\n  grün:\n    topics:\n      - a\n"
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	wide := func(order binary.ByteOrder) string {
		data, _ := binary.Append(nil, order, utf16.Encode([]rune("\ufeff"+crlf)))
		return string(data)
	}
	want := parse(t, text)
	for _, saved := range []string{crlf, "\ufeff" + text, "\ufeff" + crlf, wide(binary.LittleEndian), wide(binary.BigEndian), text + "---\n"} {
		if got := parse(t, saved); !reflect.DeepEqual(got, want) || len(got.queues["grün"].topics) != 1 {
			t.Errorf("%q: got %+v, want %+v", saved, got, want)
		}
	}
}

func TestValuesAndAliases(t *testing.T) {
	f := parse(t, `
topics:
  a: {config: &common {retention.ms: 7d, flush.ms: 9223372036854775807, cleanup.policy: [compact, delete]}}
  1.10: {config: {<<: *common, retention.ms: -1}}
`)
	want := map[string]string{"retention.ms": "604800000", "flush.ms": "9223372036854775807", "cleanup.policy": "compact,delete"}
	if got := f.topics["a"].config; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	want["retention.ms"] = "-1"
	if got := f.topics["1.10"].config; !maps.Equal(got, want) {
		t.Errorf("with a merge key: got %v, want %v", got, want)
	}
}
