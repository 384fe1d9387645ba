package diagnose

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

func TestAdviceAboutRules(t *testing.T) {
	refusing := func(setting string) []Problem {
		refusals := config.CheckBrokerValues(map[string]string{setting: "com.example.Class"})
		m := Migration{Running: []int32{1}, Refused: []Finding{{Text: refusals[0], Where: "broker 1"}}}
		return m.Problems()
	}
	broken := topicrules.Parse(map[string]string{ruleconfig.Setting("a", "topics"): "orders-*"})
	for _, c := range []struct {
		problems []Problem
		check    Check
		text     string
	}{
		{refusing("create.topic.policy.class.name"), CheckRefusedSetting, "Keep the class on each Kafka broker"},
		{refusing("alter.config.policy.class.name"), CheckRefusedSetting, "replace it by rules for topics"},
		{refusing("client.quota.callback.class"), CheckRefusedSetting, "keep Kafka if you need it"},
		{BrokenRules(broken), CheckBrokenRule, "The rule a has a mistake"},
		{RulesBeforeKafka(broken), CheckRulesBeforeKafka, "enforces none"},
		{UnknownSettings(SettingNames{Dynamic: []string{"topic.rule.a.topics"}}), CheckUnknownSetting, "gracchus.topic.rule.NAME.KEY"},
	} {
		if len(c.problems) != 1 || c.problems[0].Check != c.check || !strings.Contains(c.problems[0].Line(), c.text) {
			t.Errorf("got %+v, want %v with %q", c.problems, c.check, c.text)
		}
	}
}
