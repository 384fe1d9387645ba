package reporter

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func TestWaitsOf(t *testing.T) {
	view := cluster.NewView()
	view.Apply(cluster.Update{ControllerID: 1, Brokers: []cluster.Broker{{ID: 1}, {ID: 2}}, Topics: []cluster.TopicUpdate{{
		Name: "restored", Partitions: []cluster.Partition{
			{ID: 0, Leader: cluster.NoLeader, Replicas: []int32{1, 3}},
			{ID: 1, Leader: cluster.NoLeader, Replicas: []int32{1, 2}},
			{ID: 2, Leader: cluster.NoLeader, Replicas: []int32{1, 3}, ISR: []int32{3}},
		},
	}}})
	elected := []replicastatus.Wait{
		{Topic: "usual", For: []int32{2}, Since: time.Now().Add(time.Hour)},
		{Topic: "slow", For: []int32{2}, Since: time.Now().Add(-usualWait)},
		{Topic: "down", For: []int32{3}, Since: time.Now().Add(time.Hour)},
	}
	for broker, want := range map[int32]string{1: "slow-0[2] down-0[3] restored-0[3] ", 2: "slow-0[2] down-0[3] "} {
		got := ""
		for _, w := range WaitsOf(broker, elected, view.Snapshot()) {
			got += fmt.Sprintf("%s-%d%v ", w.Topic, w.Partition, w.For)
		}
		if got != want {
			t.Errorf("broker %d reports %s, want %s", broker, got, want)
		}
	}
}

func TestSeriesOfWaitsAreBounded(t *testing.T) {
	var waits Waits
	for p := range int32(5000) {
		waits = append(waits, replicastatus.Wait{Topic: "orders", Partition: p, For: []int32{2, 3, 4}})
	}
	waits[len(waits)-1].Topic = "small"
	var out strings.Builder
	w := metrics.NewWriter(&out)
	waits.WriteMetrics(w)
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	if strings.Count(out.String(), "awaited_replica{") != maxWaitSeries || !strings.Contains(out.String(), "waiting_partitions 5000\n") {
		t.Errorf("the metrics are %.1000s", out.String())
	}
	if !strings.Contains(out.String(), `topic="small"`) {
		t.Error("one topic has taken all series")
	}
}

func TestWaitsOfHiddenTopicsAreLeftOut(t *testing.T) {
	r := Reporter{Waits: func() Waits { return Waits{{Topic: "hidden"}, {Topic: "seen"}} }}
	got := r.Report(report.Query{Kind: report.Waits}, func(kind acl.ResourceType, name string) bool { return kind == acl.Topic && name == "seen" })
	if waits := got.(Waits); len(waits) != 1 || waits[0].Topic != "seen" {
		t.Errorf("the report is %+v", waits)
	}
}
