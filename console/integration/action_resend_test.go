package integration

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestActionAsksBeforeALetterReplacesANewerValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"))
		o.createQueue()
		o.open("/actions/resend?id=workers").submit().says(200, "sent 2 letters")
		o.must(o.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, "jobs"))
		settle()
		old := deadLetter("jobs", "old", 0)
		old.Key = []byte("k")
		o.produce(nil, old, &kgo.Record{Topic: "jobs", Key: old.Key, Value: []byte("new")})
		question := o.open("/actions/resend?id=workers").says(200, "0 letters of the topic", "would replace a newer value")
		question.click("Send them too").says(200, "1 letter of the topic")
		question.click("Skip them").submit().says(200, "sent 0 letters", "have newer values")
	})
}
