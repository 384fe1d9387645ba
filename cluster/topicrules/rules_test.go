package topicrules

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// pairs turns name=value texts into a map. A name that begins with "r." or "s." is a setting of the rule r or s.
func pairs(texts ...string) map[string]string {
	all := map[string]string{}
	for _, text := range texts {
		name, value, _ := strings.Cut(text, "=")
		if strings.HasPrefix(name, "r.") || strings.HasPrefix(name, "s.") {
			name = ruleconfig.Prefix + name
		}
		all[name] = value
	}
	return all
}

// wantError checks that err has a text. With "", there must be no error.
func wantError(t *testing.T, what any, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("%v: got the error %v, want %q", what, err, text)
	}
}

func wantRefusal(t *testing.T, what any, err error, text string) {
	t.Helper()
	wantError(t, what, err, text)
	if err != nil && !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("%v: %v is no POLICY_VIOLATION", what, err)
	}
}

func TestMistakesAreRefused(t *testing.T) {
	for setting, want := range map[string]string{
		"r.topics= orders|pay[.-].* ":                     "",
		"r.topics=[a-z]*":                                 "",
		"r.protect=TRUE":                                  "",
		"r.config.retention.ms.min=-1":                    "",
		"r.config.min.cleanable.dirty.ratio.max=0.5":      "",
		"r.config.cleanup.policy.values=compact, delete":  "",
		"gracchus.topic.name.pattern=":                    "",
		"r.topics=":                                       "r.topics: it is empty",
		"r.topics=*":                                      "no usable regular expression",
		"r.topics=(?!tmp).*":                              "no usable regular expression",
		"r.topics=orders-*":                               "* repeats only the '-'",
		"r.topics=a-z+":                                   "square brackets",
		"r.except=a,b":                                    "r.except: \"a,b\" is read as a regular expression, so it asks for a ','",
		"r.protect=yes":                                   "true or false",
		"r.protected=true":                                "a rule has no such setting",
		"r.partitions.values=3":                           "a rule has no such setting",
		"r.retention.ms.max=5":                            "a rule has no such setting",
		"r.replicas.min=0":                                "a whole number from 1",
		"r.replicas.min=5":                                "the minimum 5 is above the maximum 4",
		"r.config.retension.ms.max=5":                     `no setting "retension.ms"`,
		"r.config.retention.ms.max=7d":                    "Not a number",
		"r.config.retention.ms.max=":                      "a value is empty",
		"r.config.cleanup.policy.max=delete":              "is no number",
		"r.config.cleanup.policy.values=delete,compacted": "Invalid value compacted",
		"r.config.gracchus.relay.delay.ms.max=5":          "relay topics and mirrors",
		"s.protect=true":                                  "s.topics: it is missing",
		"gracchus.topic.rule.a b.topics=x":                "the name of a rule",
		"gracchus.topic.rule.topics=x":                    "a rule has no such setting",
		"gracchus.topic.rules.r.topics=x":                 "is no setting",
		"Gracchus.Topic.Rule.r.topics=x":                  "is no setting",
		"gracchus.topic.names.pattern=x":                  "is no setting",
		"gracchus.topic.name.pattern=(":                   "name.pattern: \"(\" is no usable",
	} {
		after := pairs("r.topics=.*", "r.replicas.max=4", setting)
		wantError(t, setting, CheckEdit(nil, after, slices.Sorted(maps.Keys(after))), want)
	}
}

func TestNumberOfRulesIsLimited(t *testing.T) {
	rules := func(n int) map[string]string {
		all := map[string]string{}
		for i := range n {
			all[ruleconfig.Setting(fmt.Sprint(i), ruleconfig.Topics)] = "a"
		}
		return all
	}
	wantError(t, "at the limit", CheckEdit(nil, rules(MaxRules), nil), "")
	wantError(t, "above it", CheckEdit(nil, rules(MaxRules+1), nil), "can have 1000 rules")
	wantError(t, "on the way back", CheckEdit(rules(MaxRules+2), rules(MaxRules+1), nil), "")
}

func TestBrokenRuleRefusesAllButItsOwnChange(t *testing.T) {
	stored := pairs("r.topics=orders", "r.protekt=true")
	s := Parse(stored)
	wantRefusal(t, "a deletion", s.CheckDeletion("orders"), "The rule 'r' has a mistake")
	wantRefusal(t, "a creation", s.CheckNew(Topic{Name: "orders"}), "r.protekt")
	wantRefusal(t, "another topic", s.CheckDeletion("other"), "")

	withoutPattern := Parse(pairs("r.topics=("))
	wantRefusal(t, "any topic", withoutPattern.CheckDeletion("other"), "has a mistake")
	wantRefusal(t, "an own topic", withoutPattern.CheckNew(Topic{Name: "__consumer_offsets"}), "")
	wantRefusal(t, "a name", Parse(pairs(ruleconfig.NamePattern+"=(")).CheckNew(Topic{Name: "a"}), "corrected or removed")

	withOther := pairs("r.topics=orders", "r.protekt=true", "s.topics=a")
	wantError(t, "another rule", CheckEdit(stored, withOther, []string{ruleconfig.Setting("s", "topics")}), "")
	wantError(t, "its removal", CheckEdit(stored, nil, slices.Collect(maps.Keys(stored))), "")
}

var defaults = pairs("retention.ms=1000", "retention.bytes=-1", "cleanup.policy=delete", "local.retention.ms=-2", "segment.bytes=500",
	"min.insync.replicas=1", "delete.retention.ms=100", "unclean.leader.election.enable=false")

func topic(name string, overrides ...string) Topic {
	return Topic{Name: name, Partitions: 4, Replicas: 3, Overrides: pairs(overrides...), Defaults: defaults}
}

// ofStreams returns a topic with the settings that Kafka Streams sends.
func ofStreams(name, policy string, overrides ...string) Topic {
	return topic(name, append(overrides, "cleanup.policy="+policy, "message.timestamp.type=CreateTime")...)
}

func TestNewTopics(t *testing.T) {
	for _, c := range []struct {
		setting string
		topic   Topic
		want    string
	}{
		{"r.partitions.max=4", topic("a"), ""},
		{"r.partitions.max=3", topic("a"), "The topic 'a' would break the rule 'r': partitions must be at most 3, and not 4."},
		{"r.partitions.max=3", topic("free"), ""},
		{"r.replicas.min=4", topic("a"), "replicas must be at least 4, and not 3"},
		{"r.config.min.insync.replicas.min=2", topic("a"), "at least 2, and not the brokers' default 1"},
		{"r.config.min.insync.replicas.min=2", topic("a", "min.insync.replicas= 2"), ""},
		{"r.config.min.insync.replicas.values=2,3", topic("a", "min.insync.replicas=03"), ""},
		{"r.config.retention.ms.max=5000", topic("a", "retention.ms=-1"), "not -1 (unlimited)"},
		{"r.config.retention.ms.min=5000", topic("a", "retention.ms=-1"), ""},
		{"r.config.retention.bytes.max=5000", topic("a", "retention.bytes=-7"), "not -7 (unlimited)"},
		{"r.config.local.retention.ms.max=5000", topic("a"), ""},
		{"r.config.local.retention.ms.max=5000", topic("a", "retention.ms=6000"), "6000"},
		{"r.config.cleanup.policy.values=delete", topic("a", "cleanup.policy=delete, compact"), "must be delete, and not delete, compact"},
		{"r.config.cleanup.policy.values=delete,compact", topic("a", "cleanup.policy=compact,delete"), ""},
		{"r.config.unclean.leader.election.enable.values=false", topic("a", "unclean.leader.election.enable=FALSE"), ""},
		{ruleconfig.NamePattern + "=[a-z]+", topic("a1"), "The name 'a1' breaks the rule gracchus.topic.name.pattern: it must match [a-z]+"},

		{ruleconfig.NamePattern + "=[a-z]+", topic("__transaction_state"), ""},
		{ruleconfig.NamePattern + "=[a-z]+", topic("dlq.jobs", "errors.deadletterqueue.group.enable=true"), ""},
		{ruleconfig.NamePattern + "=[a-z]+", topic("dlq.jobs"), "breaks the rule"},
		{ruleconfig.NamePattern + "=[a-z]+", ofStreams("app-STORE-01-changelog", "compact"), ""},
		{ruleconfig.NamePattern + "=[a-z]+", ofStreams("app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic", "delete"), ""},
		{ruleconfig.NamePattern + "=[a-z]+", topic("my-changelog"), "breaks the rule"},
		{"r.config.retention.ms.max=5000", ofStreams("app-a-repartition", "delete", "retention.ms=-1"), ""},
		{"r.config.retention.ms.max=5000", ofStreams("app-a", "delete", "retention.ms=-1"), "at most 5000"},
		{"r.config.retention.ms.max=5000", topic("a", "gracchus.relay.enable=true", "retention.ms=-1"), ""},
		{ruleconfig.NamePattern + "=[a-z]+", topic("events.failed"), ""},
		{ruleconfig.NamePattern + "=[a-z]+", topic("Events.checks"), "breaks the rule"},
		{"r.partitions.min=5", topic("dlq.jobs", "errors.deadletterqueue.group.enable=true"), ""},
		{"r.partitions.min=5", ofStreams("app-a-changelog", "compact"), ""},
		{"r.partitions.max=3", ofStreams("app-a-changelog", "compact"), "at most 3"},
		{"r.replicas.min=4", ofStreams("app-a-changelog", "compact"), "at least 4"},
	} {
		s := Parse(pairs("r.topics=.*", "r.except=free", c.setting))
		wantRefusal(t, fmt.Sprint(c.setting, " ", c.topic.Name, c.topic.Overrides), s.CheckNew(c.topic), c.want)
	}
}

func TestOldTopicMayBreakARule(t *testing.T) {
	s := Parse(pairs("r.topics=.*", "r.replicas.min=4", "s.topics=a", "s.config.retention.ms.max=500"))
	old := topic("a")
	wantRefusal(t, "another setting", s.CheckBounds(Change{From: old, To: topic("a", "segment.bytes=600")}), "")
	wantRefusal(t, "the bounded one", s.CheckBounds(Change{From: old, To: topic("a", "retention.ms=900")}), "the rule 's'")
	want := []Violation{
		{Rule: "r", Subject: "replicas", Value: "3", Allowed: "at least 4"},
		{Rule: "s", Subject: "retention.ms", Value: "1000", Allowed: "at most 500", IsDefault: true},
	}
	if got := s.Violations(old); !slices.Equal(got, want) {
		t.Errorf("got the violations %+v, want %+v", got, want)
	}
	if got := s.Violations(topic("__consumer_offsets")); got != nil {
		t.Errorf("an own topic has the violations %+v", got)
	}
	if got := s.Violations(topic("a", "gracchus.mirror.state=following")); !slices.Equal(got, want[:1]) {
		t.Errorf("a copy has the violations %+v, want only that of its replicas", got)
	}
}

func TestLoss(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"", "retention.ms=999", "a change of retention.ms from 1000 to 999 deletes older records"},
		{"", "retention.ms=1001", ""},
		{"retention.ms=-1", "", "from -1 to 1000"},
		{"", "retention.bytes=5", "retention.bytes"},
		{"", "cleanup.policy=compact", "but the last of each key"},
		{"cleanup.policy=compact", "", "beyond the retention"},
		{"cleanup.policy=compact", "cleanup.policy=compact retention.ms=1", ""},
		{"cleanup.policy=compact", "cleanup.policy=compact delete.retention.ms=1", "tombstones"},
		{"", "unclean.leader.election.enable=True", "a new leader lacks"},
		{"", "segment.bytes=100", ""},
		{"", "gracchus.relay.enable=true", "a relay topic"},
		{"gracchus.mirror.state=fenced", "gracchus.mirror.state=following", "as a mirror's copy"},
		{"gracchus.mirror.state=drill", "gracchus.mirror.state=drill-ending", ""},
		{"gracchus.mirror.state=following", "gracchus.mirror.state=discarding", "discarded"},
		{"cleanup.policy=delete", "cleanup.policy=delete message.timestamp.type=CreateTime", "repartition topic"},
	} {
		change := Change{From: topic("a-repartition", strings.Fields(c.from)...), To: topic("a-repartition", strings.Fields(c.to)...)}
		if got := change.Loss(); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("from %q to %q: got %q, want %q", c.from, c.to, got, c.want)
		}
	}
}

func TestTrim(t *testing.T) {
	s := Parse(pairs("r.topics=.*", "r.protect=false", "s.topics=app-.*", "s.protect=true"))
	wantRefusal(t, "no protection", s.CheckTrim(topic("a")), "")
	wantRefusal(t, "only the name", s.CheckTrim(topic("app-a-repartition")), "The rule 's' protects the topic 'app-a-repartition'")
	wantRefusal(t, "a changelog", s.CheckTrim(ofStreams("app-a-changelog", "compact")), "protects")
	wantRefusal(t, "a repartition topic", s.CheckTrim(ofStreams("app-a-repartition", "delete")), "")
	wantRefusal(t, "its deletion", s.CheckDeletion("app-a-repartition"), "it cannot be deleted")
}
