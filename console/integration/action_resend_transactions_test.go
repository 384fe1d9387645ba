package integration

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestResendPreviewCountsOnlyCommittedValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"))
		o.createQueue()
		job := &kgo.Record{Topic: "jobs", Key: []byte("k"), Value: []byte("first")}
		letter := deadLetter("jobs", "first", 0)
		letter.Key = job.Key
		for i, h := range letter.Headers {
			if h.Key == "__dlq.errors.offset" {
				letter.Headers[i].Value = []byte("2")
			}
		}
		o.produce(nil, job, letter)
		o.must(o.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, "jobs"))
		producer, err := o.connect(t.Context(), "", "", kgo.TransactionalID("writer"))
		o.must(producer, err)
		defer producer.Close()
		for _, step := range []struct {
			end  kgo.TransactionEndTry
			want string
		}{{kgo.TryAbort, "1 letter of the topic dlq.jobs can be sent"}, {kgo.TryCommit, "Superseded"}} {
			o.must(nil, producer.BeginTransaction())
			o.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "jobs", Key: job.Key, Value: []byte("later")}).First())
			settle()
			o.open("/actions/resend?id=workers").says(200, "Undecided", "No key")
			o.must(nil, producer.EndTransaction(t.Context(), step.end))
			settle()
			o.open("/actions/resend?id=workers").says(200, step.want)
		}
	})
}
