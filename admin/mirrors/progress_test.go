package mirrors

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

type led = []mirrorstatus.Partition

// mirrorOf returns a mirror with one topic, from the partitions of each leader.
func mirrorOf(state mirrorconfig.State, leaders ...led) *Mirror {
	topic := mirrorstatus.Topic{Name: "t", Mirror: "old", State: string(state)}
	var reports []admin.Reported[mirrorstatus.Broker]
	for id, partitions := range leaders {
		for i := range partitions {
			partitions[i].Partition, topic.LeaderEpochs = int32(len(topic.LeaderEpochs)), append(topic.LeaderEpochs, 0)
		}
		reports = append(reports, admin.Reported[mirrorstatus.Broker]{Broker: int32(id), Report: mirrorstatus.Broker{Partitions: map[string]led{"t": partitions}}})
	}
	return merge(&mirrorstatus.Stored{Settings: map[string]string{mirrorconfig.Setting("old", mirrorconfig.Topics): "t"}, Topics: []mirrorstatus.Topic{topic}}, reports)[0]
}

func TestProgress(t *testing.T) {
	behind := func(lag int64, gain, size float64) mirrorstatus.Partition {
		return mirrorstatus.Partition{State: mirrorstatus.Following, SourceEnd: 1000, Copied: 1000 - lag, LagMS: 60_000, Trend: &mirrorstatus.Trend{Gain: gain, OffsetBytes: size}}
	}
	good := behind(100, 10, 5)
	fresh, away, unheard, uncommitted, trimmed := good, good, good, behind(1, 0, 5), behind(1000, 0, 0)
	fresh.Trend, away.State, unheard.SourceEnd, uncommitted.LagMS, trimmed.SourceStart = nil, mirrorstatus.Retrying, -1, 0, 900
	for name, test := range map[string]struct {
		leaders []led
		left    int64
		says    string
	}{
		"one partition":      {[]led{{good}}, 10, "The lag is 100 records and 60 seconds. 90 % of the records are copied. The time left is about 10 s."},
		"nearly done":        {[]led{{behind(1, 10, 5)}}, 1, "99 %"},
		"no turn yet":        {[]led{{good, trimmed}}, 20, "200 records and 60 seconds. 81 %"},
		"larger records":     {[]led{{good, behind(100, 1, 50)}}, 55, ""},
		"the slowest leader": {[]led{{behind(100, 1, 5)}, {good}, {uncommitted}}, 100, ""},
		"growing":            {[]led{{good}, {behind(100, -1, 5)}}, -1, notShrinking},
		"new leader":         {[]led{{good}, {fresh}}, -1, notMeasured},
		"source away":        {[]led{{good, away}}, -1, "The last known lag is 200 records"},
		"source never seen":  {[]led{{good, unheard}}, -1, "an unknown number of records"},
	} {
		m := mirrorOf(mirrorconfig.Following, test.leaders...)
		if p := m.Progress(); p.SecondsLeft != test.left || !strings.Contains(p.String(), test.says) {
			t.Errorf("%s: got %d s and %q, want %d s and %q", name, p.SecondsLeft, p, test.left, test.says)
		}
		problems := m.Diagnosis().Problems()
		if want := name == "growing" || name == "source away"; want != (len(problems) > 0) || want && !strings.Contains(problems[0].What, test.says) {
			t.Errorf("%s: %v", name, problems)
		}
	}
}

func TestFencedAndDiscardingTopics(t *testing.T) {
	m := mirrorOf(mirrorconfig.Fenced, led{{State: mirrorstatus.Fenced, SourceEnd: 5}})
	if len(m.Notes())+len(m.Diagnosis().Problems()) > 0 || m.Rows()[0].LagRecords != -1 || m.Progress().String() != "" {
		t.Errorf("a fenced topic has %v, %+v and %+v", m.Notes(), m.Diagnosis(), m.Rows())
	}
	m = mirrorOf(mirrorconfig.Discarding, led{{State: mirrorstatus.Discarded}})
	if got := fmt.Sprint(m.Notes(), m.Diagnosis().Problems()); strings.Count(got, "repeat gracchus mirror follow old --discard") != 2 {
		t.Error(got)
	}
}
