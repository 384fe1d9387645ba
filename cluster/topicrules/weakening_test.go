package topicrules

import (
	"testing"

	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

func TestWeakened(t *testing.T) {
	protecting := func(topics, except string) *Set {
		settings := map[string]string{ruleconfig.Setting("r", "topics"): topics, ruleconfig.Setting("r", "protect"): "true"}
		if except != "" {
			settings[ruleconfig.Setting("r", "except")] = except
		}
		return Parse(settings)
	}
	for _, c := range []struct {
		topics, except, newTopics, newExcept string
		isWeakened                           bool
	}{
		{topics: "a|c", newTopics: "a|b|c"},
		{topics: "(a|b)-.*", newTopics: "(a|b)-.*|c"},
		{topics: "a", newTopics: ".*"},
		{topics: ".*", except: "a|b", newTopics: ".*", newExcept: "b"},
		{topics: ".*", except: "a", newTopics: ".*"},
		{topics: "a|b", newTopics: "a", isWeakened: true},
		{topics: "b", newTopics: "x(a|b|c)", isWeakened: true},
		{topics: ".*", newTopics: ".*", newExcept: "a", isWeakened: true},
		{topics: ".*", except: "a", newTopics: ".*", newExcept: "a|b", isWeakened: true},
	} {
		weakened := protecting(c.topics, c.except).Weakened(protecting(c.newTopics, c.newExcept))
		if (len(weakened) > 0) != c.isWeakened {
			t.Errorf("%+v: got %d weakened rules", c, len(weakened))
		}
	}
}
