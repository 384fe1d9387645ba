package mirror

import (
	"strconv"
	"testing"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

func TestSettledTopicsTakeTurns(t *testing.T) {
	const turns = 3
	m, there, view := &mirrorconfig.Mirror{Name: "old"}, &source.Metadata{Topics: map[string]source.Topic{}}, cluster.NewView()
	var update cluster.Update
	for i := range turns * topicsPerRound {
		there.Topics[strconv.Itoa(i)] = source.Topic{Leaders: make([]source.Leader, 1)}
		update.Topics = append(update.Topics, cluster.TopicUpdate{Name: strconv.Itoa(i), Partitions: []cluster.Partition{{LeaderEpoch: mirrorconfig.EpochDistance}}})
	}
	view.Apply(update)
	var s settledTopics
	round := func() map[string]compare.LocalTopic {
		skipped, compared := s.beginRound(m, there, view.Snapshot()), map[string]compare.LocalTopic{}
		for name := range there.Topics {
			if !skipped[name] {
				compared[name] = compare.LocalTopic{Settings: map[string]string{mirrorconfig.TopicMirror: "old", mirrorconfig.TopicState: string(mirrorconfig.Following)}}
			}
		}
		s.add(compared, []mirrorstatus.Problem{{Topic: "0"}})
		return compared
	}
	round()
	there.Topics["1"] = source.Topic{Leaders: make([]source.Leader, 2)}
	there.Topics["2"].Leaders[0].Epoch = mirrorconfig.EpochDistance
	times := map[string]int{}
	for range turns {
		compared := round()
		if len(compared) > topicsPerRound+3 {
			t.Errorf("a round compares %d topics", len(compared))
		}
		for name := range compared {
			times[name]++
		}
	}
	if len(times) != len(there.Topics) || times["0"] != turns || times["1"] != turns || times["2"] != turns {
		t.Errorf("%d topics were compared, and the urgent ones %d, %d and %d times", len(times), times["0"], times["1"], times["2"])
	}
}
