package integration

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

func TestRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		o.createTopic("kept", 1, nil)
		o.createTopic("free", 1, nil)
		o.produce(nil, &kgo.Record{Topic: "kept"})
		o.open("/topics").click("Rules").says(200, "There are no rules.")

		client, err := o.connect(t.Context(), "", "")
		o.must(client, err)
		defer client.Close()
		rules := []admin.Property{
			{Name: ruleconfig.NamePattern, Value: "(?P<b>[a-z]+)"},
			{Name: ruleconfig.Setting("keep", "topics"), Value: "(?P<i>kept|new)"},
			{Name: ruleconfig.Setting("keep", "protect"), Value: "true"},
			{Name: ruleconfig.Setting("keep", "partitions.max"), Value: "2"},
			{Name: ruleconfig.Setting("keep", "config.retention.ms.min"), Value: "86400000"},
		}
		o.must(nil, admin.AllBrokers.Alter(t.Context(), client, rules, nil))
		settle()
		const row = "keep (?P<i>kept|new) – Yes"
		o.open("/rules").says(200, "must match (?P<b>[a-z]+)", row, "retention.ms: at least 86400000 (1 day)", "partitions: at most 2")
		o.open("/topic?name=kept").says(200, "Protected By the rule keep", row)
		o.open("/topic?name=free").omits("Protected").omits(row)

		const protects = "The rule 'keep' protects the topic 'kept'"
		o.open("/actions/delete-topic?topic=kept").says(409, protects)
		o.open("/actions/delete-records?topic=kept").submit("which", "All records").says(409, protects)
		o.open("/actions/edit-setting?topic=kept&name=retention.bytes").submit("value", "1GiB").says(409, protects)
		o.open("/actions/create-topic").submit("name", "new", "partitions", "3").says(400, "would break the rule 'keep'")
		o.open("/actions/edit-setting?name="+ruleconfig.Setting("keep", "protect")).submit("value", "false", "scope", "All brokers").
			says(200, "ends the protection of kept")
	})
}
