package config

import (
	"strings"
	"testing"
)

func TestRuleInAFileStopsTheStart(t *testing.T) {
	for _, override := range []string{"gracchus.topic.rule.a.protect=true", "gracchus.topic.name.pattern=a", "gracchus.topic.rules.a.topics=a"} {
		if _, _, err := Load("", []string{override}); err == nil || !strings.Contains(err.Error(), "gracchus config alter broker --default") {
			t.Errorf("%s: got the error %v", override, err)
		}
	}
}

func TestTopicDefaults(t *testing.T) {
	static := map[string]string{"log.retention.minutes": "2", "log.retention.bytes": "5"}
	forAll := map[string]string{"log.retention.bytes": "6", "log.cleanup.policy": "compact", "log.retention.hours": "1"} // hours are read-only
	own := map[string]string{"log.retention.bytes": "7", "log.cleanup.policy": "wrong"}
	got, err := TopicDefaults(static, forAll, own)
	if err != nil || got["retention.ms"] != "120000" || got["retention.bytes"] != "7" || got["cleanup.policy"] != "compact" {
		t.Errorf("got %v and the error %v", got, err)
	}
}
