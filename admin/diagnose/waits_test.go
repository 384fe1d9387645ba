package diagnose

import (
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func TestWaitsAreSummarised(t *testing.T) {
	end := time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)
	waits := []replicastatus.Wait{
		{Topic: "a", For: []int32{2}, Until: end.Add(time.Minute)},
		{Topic: "b", For: []int32{2}, Until: end},
		{Topic: "c", For: []int32{2}, Doubt: RestoredDoubt},
	}
	for p := range int32(5000) {
		waits = append(waits, replicastatus.Wait{Topic: "d", Partition: p, For: []int32{3, 2}})
	}
	want := []string{
		"2 partitions wait for broker 2 until 2027-01-02 03:04:05 UTC",
		"1 partition has had no leader since a restore. Start broker 2",
		"5,000 partitions wait for brokers 2, 3 without a limit",
	}
	got := Waits(waits)
	if len(got) != len(want) {
		t.Fatalf("the problems are %+v", got)
	}
	for i, p := range got {
		if !strings.HasPrefix(p.What+" "+p.Do, want[i]) || !strings.Contains(p.Do, "--unclean") || len(p.Affected) > maxAffected {
			t.Errorf("%+v, want %s", p, want[i])
		}
	}
}

func TestWaitsNameEachTopicEarly(t *testing.T) {
	var waits []replicastatus.Wait
	for _, topic := range []string{"__consumer_offsets", "large", "small"} {
		for p := range map[string]int32{"__consumer_offsets": 50, "large": 50, "small": 1}[topic] {
			waits = append(waits, replicastatus.Wait{Topic: topic, Partition: p, For: []int32{2}})
		}
	}
	p := Waits(waits)[0]
	if got := strings.Join(p.Affected[:3], " "); got != "large-0 small-0 large-1" || p.Total != 101 {
		t.Errorf("%d partitions wait, first %s", p.Total, got)
	}
}

// A user's topic may begin with two underscores.
func TestOnlyTopicsOfBrokersWaitLast(t *testing.T) {
	got := SpreadOverTopics([]replicastatus.Wait{{Topic: "__consumer_offsets"}, {Topic: "__mine"}})
	if got[0].Topic != "__mine" {
		t.Errorf("got %+v", got)
	}
}
