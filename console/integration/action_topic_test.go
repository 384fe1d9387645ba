package integration

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDialogsTakeUnitsAndWarnOfFewReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		form := o.open("/actions/create-topic")
		form.submit("name", "a", "settings", "retention.ms=7d\nretention.bytes=10GiB").says(200, "The topic is created")
		o.setting("a", "retention.ms", "604800000")
		o.setting("a", "retention.bytes", "10737418240")
		form.submit("name", "b", "settings", "retention.ms=10GiB").says(400, "retention.ms takes milliseconds")
		o.open("/actions/edit-setting?topic=a&name=retention.ms").submit("value", "30d").says(200, "2592000000").submit().says(200, "is changed")
		o.setting("a", "retention.ms", "2592000000")
		o.open("/actions/add-quotas").submit("user", "bob", "producer_byte_rate", "2MB").submit().click("Show the quotas").says(200, "2000000")

		const warning = "has 1 replica, but its min.insync.replicas is 2"
		form.submit("name", "b", "settings", "min.insync.replicas=2").says(200, "Nothing has changed yet", warning).submit().says(200, "The topic is created")
		o.open("/actions/edit-setting?topic=a&name=min.insync.replicas").submit("value", "2").says(200, warning)
	})
}

func TestDialogsAskAgainAboutATopicInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		for _, name := range []string{"written", "read", "tailed", "old"} {
			o.createTopic(name, 1, nil)
		}
		settle()
		deletion := o.open("/actions/delete-topic?topic=written").says(200, "written 1 0")
		o.produce(nil, &kgo.Record{Topic: "written"})
		deletion = deletion.submit("confirmation", "written").says(409, "has gained records", "written 1 1")
		o.produce(nil, &kgo.Record{Topic: "written"}) // a topic in use can be deleted all the same
		deletion.submit("confirmation", "written").says(200, "The topic is deleted")

		deletion = o.open("/actions/delete-topic?topic=read").omits("billing")
		o.commit(0, "read")
		deletion.submit("confirmation", "read").says(409, "has gained readers", "billing")

		deletion = o.open("/actions/delete-topic?topic=tailed")
		tail, err := o.connect(t.Context(), "", "", kgo.ClientID("tail"), kgo.ConsumeTopics("tailed"))
		o.must(tail, err)
		defer tail.Close()
		settle()
		deletion.submit("confirmation", "tailed").says(409, "has gained readers", "client “tail” of ANONYMOUS")

		group := o.open("/actions/delete-group?id=billing").says(200, "read 0 0 0")
		o.produce(nil, &kgo.Record{Topic: "read"})
		group.submit("confirmation", "billing").says(409, "read 0 0 1").submit("confirmation", "billing").says(200, "is deleted")

		shorter := o.open("/actions/edit-setting?topic=old&name=retention.ms").submit("value", "3600000").says(200, "0 records beyond")
		o.produce(nil, &kgo.Record{Topic: "old", Timestamp: time.Now().Add(-2 * time.Hour)})
		shorter.submit("confirmation", "old").says(409, "has gained records beyond the new retention")
		o.setting("old", "retention.ms", "604800000")
	})
}
