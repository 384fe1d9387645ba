package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

func TestRelays(t *testing.T) {
	blocked := func(topic string, sinceMS int64) relaystatus.Blocked {
		return relaystatus.Blocked{Topic: topic, Partition: 2, Records: 7, SinceMS: sinceMS, Error: "too few replicas"}
	}
	for name, test := range map[string]struct {
		report  relaystatus.Partition // of both partitions
		missing []string
		other   string // another relay topic
		want    []string
	}{
		"busy":      {report: relaystatus.Partition{State: relaystatus.Running, Undecided: 5, Waiting: 9, Ready: 100, OverdueMS: 900}},
		"loading":   {report: relaystatus.Partition{State: relaystatus.Loading}},
		"no leader": {report: relaystatus.Partition{State: RelayNoLeader}},
		"paused": {report: relaystatus.Partition{State: relaystatus.Paused, Error: "a newer version"},
			want: []string{"failure relay-paused [in-0 in-1] Broker 3 has paused 2 relay partitions, and passes none of their records on: a newer version."}},
		"Kafka": {report: relaystatus.Partition{State: RelayUnsupported},
			want: []string{"failure relay-unsupported [in-0 in-1] Broker 3 leads 2 relay partitions"}},
		"silent": {report: relaystatus.Partition{State: RelayNoReport, Error: "broker 3 gives no report"},
			want: []string{"warning relay-no-report [in-0 in-1] The state of 2 relay partitions is not known, because broker 3"}},
		"unanswered": {report: relaystatus.Partition{State: relaystatus.Running, Undecided: 4, Unanswered: 3},
			want: []string{"warning relay-unanswered [in-0 in-1] Nobody answers the checks of 6 half messages in relay topic in"}},
		"full": {report: relaystatus.Partition{State: relaystatus.Running, Waiting: 1, DedupIDs: 40, MemoryFull: true},
			want: []string{"failure relay-memory [in-0 in-1] Broker 3 has refused records for relay topics in the last minute, because their memory is full. It has 2 pending records and 80 remembered ids."}},
		"overdue": {report: relaystatus.Partition{State: relaystatus.Running, OverdueMS: 90_500},
			want: []string{"warning relay-overdue [in-0 in-1] Timers or checks of relay topic in are up to 1m30s late."}},
		"blocked": {report: relaystatus.Partition{State: relaystatus.Running, OverdueMS: 60_000, Blocked: []relaystatus.Blocked{blocked("out", 1000), blocked("rest", 60_000)}},
			want: []string{"failure relay-blocked [out-2] Topic out does not take 14 copies from relay topic in: too few replicas.", "warning relay-blocked [rest-2]"}},
		"missing": {report: relaystatus.Partition{State: relaystatus.Running, OverdueMS: 60_000, Blocked: []relaystatus.Blocked{blocked("failed", 0)}}, missing: []string{"checks", "failed", "out", "rest"},
			want: []string{
				"failure relay-missing-topic [] The check topic checks of relay topic in does not exist", "failure relay-missing-topic [] The failed topic failed",
				"failure relay-missing-topic [] The target out", "failure relay-missing-topic [] The alternate topic rest",
			}},
		"chain": {report: relaystatus.Partition{State: relaystatus.Running}, other: "out",
			want: []string{"failure relay-missing-topic [] The target out of relay topic in has become a relay topic"}},
	} {
		topic := RelayTopic{Name: "in", Routes: []RelayRoute{{"out", "#"}}, AlternateTopic: "rest", FailedTopic: "failed", CheckTopic: "checks", Missing: test.missing}
		for test.report.Partition = range int32(2) {
			topic.Partitions = append(topic.Partitions, RelayPartition{test.report, 3})
		}
		problems := Relays([]RelayTopic{topic, {Name: test.other}})
		checkLevels(t, problems)
		if len(problems) != len(test.want) {
			t.Errorf("%s: got %+v, want %q", name, problems, test.want)
			continue
		}
		for i, p := range problems {
			if got := fmt.Sprintf("%s %s %v %s", p.Level, p.Check, p.Affected, p.What); !strings.HasPrefix(got, test.want[i]) || p.Do == "" {
				t.Errorf("%s: got %q, want %q", name, got, test.want[i])
			}
		}
	}
}
