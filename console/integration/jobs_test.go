package integration

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// startQueue makes the queue q of the topic jobs with a job for each key, and returns a function that starts a worker.
func startQueue(t *testing.T, settings map[string]string, keys ...string) (wants func(string, ...string), get func(string, int), worker func() *kgo.Client) {
	c, ctx := startCluster(t, "share.coordinator.state.topic.num.partitions=1"), t.Context()
	c.must(c.admin.CreateTopic(ctx, 1, 1, nil, "jobs"))
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q"}
	settings["share.auto.offset.reset"] = "earliest"
	for name, value := range settings {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	c.must((&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(ctx, c.client))
	for _, key := range keys {
		c.must(nil, c.client.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Key: []byte(key)}).FirstErr())
	}
	return func(path string, texts ...string) { t.Helper(); c.wants(path, texts...) }, func(path string, status int) { t.Helper(); c.get(path, status) }, func() *kgo.Client {
		w, err := c.connect(ctx, "", "", kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"), kgo.ClientID("<i>"))
		c.must(w, err)
		return w
	}
}

func TestJobsPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wants, get, start := startQueue(t, map[string]string{"gracchus.order": "key"}, "<b>", "<b>", "<b>", "\x00\xff")
		worker := start()
		defer worker.Close()
		worker.PollFetches(t.Context())
		wants("/jobs?id=q", "Keys that hold up the most", "jobs:0:0 Unacknowledged &lt;b&gt; 2 1 &lt;i&gt;", "jobs:0:2 Waiting for its key &lt;b&gt; 0", "00 ff")
		wants("/jobs?id=q&state=ready&key=%3Cb%3E", "No such job")
		wants("/queue?id=q", "Waiting for their keys 2", "Longest job")
		get("/jobs?id=q&offset=-1", http.StatusBadRequest)
		get("/jobs?id=q&state=done", http.StatusBadRequest)
		get("/jobs?id=other", http.StatusNotFound)
	})
}

func TestOneWorkerHoldsAllJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wants, _, start := startQueue(t, map[string]string{}, make([]string, 12)...)
		busy := start()
		defer busy.Close()
		busy.PollFetches(t.Context())
		idle := start()
		defer idle.Close()
		time.Sleep(15 * time.Second) // the clock of the test
		wants("/problems", "1 worker holds all 12 jobs in flight, and 1 worker has none")
	})
}

func TestActionSendsChosenLetters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"))
		o.createQueue()
		const chosen = "/actions/resend?id=workers&from=1&to=1"
		o.open(chosen).says(200, "1 letter of the topic").submit().says(200, "sent 1 letter")
		o.open(chosen).says(200, "matches the filter")
		o.open("/actions/resend?id=workers&from=5&to=4").says(400, "is below the first offset")
		o.open("/actions/resend?id=workers&since=soon").says(400, "such as 90m or 7d")
		o.open("/actions/resend?id=workers").submit().says(200, "sent 1 letter")
	})
}

func TestSpansCountFromThePreview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"))
		o.createQueue()
		o.open("/actions/resend?id=workers&before=1h").says(200, "matches the filter")
		preview := o.open("/actions/resend?id=workers&since=1m").says(200, "2 letters of the topic")
		time.Sleep(2 * time.Minute) // the clock of the test
		preview.submit().says(200, "sent 2 letters")
	})
}
