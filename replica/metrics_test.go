package replica

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func (w *world) metrics() string {
	w.t.Helper()
	var text strings.Builder
	out := metrics.NewWriter(&text)
	w.replicas.WriteMetrics(out, true)
	w.store.WriteMetrics(out)
	if err := out.Flush(); err != nil {
		w.t.Fatal(err)
	}
	return text.String()
}

func (w *world) expectMetrics(lines ...string) {
	w.t.Helper()
	all := w.metrics()
	for _, line := range lines {
		if !strings.Contains(all, "\n"+line+"\n") {
			name, _, _ := strings.Cut(line, " ")
			_, rest, _ := strings.Cut(all, "\n"+name+" ")
			got, _, _ := strings.Cut(rest, "\n")
			w.t.Errorf("%s is %q, want %s", name, got, line)
		}
	}
}

// The sums over all topics never decrease, also if a topic is deleted.
func TestTrafficOfDeletedTopic(t *testing.T) {
	w := newWorld(t)
	other := protocol.TopicPartition{Topic: "u"}
	mustAppend(t, w.leads(t0, 0), produce, batch(t, 1000, 3))
	w.apply(RoleChange{Partition: other, Leader: self, Replicas: []int32{self}, ISR: []int32{self}, IsNew: true})
	p, err := w.replicas.Partition(other)
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, p, produce, batch(t, 1000, 2))
	const name = "kafka_server_brokertopicmetrics_messagesin_total"
	w.expectMetrics(name+`{topic="t"} 3`, name+`{topic="u"} 2`, name+" 5")
	if errs, err := w.replicas.Roles.StopReplicas(t.Context(), 1, []StopChange{{Partition: t0, LeaderEpoch: epochDuringDelete, Delete: true}}); err != nil || errs[0] != nil {
		t.Fatal(err, errs)
	}
	w.expectMetrics(name+`{topic="u"} 2`, name+" 5")
	if strings.Contains(w.metrics(), `topic="t"`) {
		t.Error("there are still metrics of the deleted topic")
	}
}

// Old producers send messages that are converted.
func TestConvertedMessages(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 0)
	old, err := record.DownConvert(nil, batch(t, 1000, 4), 1, 0, 1<<20, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, p, AppendRequest{Origin: record.Client, ProduceVersion: 2, Acks: AcksLeader}, old)
	mustAppend(t, p, produce, batch(t, 1000, 1))
	w.expectMetrics(`kafka_server_brokertopicmetrics_producemessageconversions_total{topic="t"} 4`, `kafka_server_brokertopicmetrics_messagesin_total{topic="t"} 5`)
}

// While an append holds the locks of its partition, all metrics can be read.
func TestMetricsDoNotWaitForAppends(t *testing.T) {
	w := newWorld(t)
	w.start()
	defer w.faults.Resume()
	p := w.leads(t0, 0)
	mustAppend(t, p, produce, batch(t, 1000, 1, producer(7, 0, 0), transactional))
	w.faults.Hang(vfstest.HangChanges("/data"))
	hung := make(chan error, 1)
	go func() {
		_, err := p.Append(batch(t, 1000, 1), produce)
		hung <- err
	}()
	poll.Until(t, "the append hangs", func() bool { return w.faults.Hung() > 0 })
	within(t, "metrics", func() {
		w.expectMetrics("kafka_server_replicamanager_produceridcount 1", "kafka_server_replicamanager_leadercount 1")
	})
	w.faults.Resume()
	if err := <-hung; err != nil {
		t.Error(err)
	}
}

func BenchmarkMetricsOfTenThousandPartitions(b *testing.B) {
	w := newWorld(b)
	var changes []RoleChange
	for i := range int32(10_000) {
		changes = append(changes, RoleChange{
			Partition: protocol.TopicPartition{Topic: fmt.Sprint("topic-", i/10), Partition: i % 10}, Leader: self, Replicas: []int32{self}, ISR: []int32{self}, IsNew: true,
		})
	}
	w.apply(changes...)
	for b.Loop() {
		out := metrics.NewWriter(io.Discard)
		w.replicas.WriteMetrics(out, true)
		if err := out.Flush(); err != nil {
			b.Fatal(err)
		}
	}
}
