package mirror

import (
	"context"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
)

// logEnds has, for each partition, the offset at which the records copied from the source end.
type logEnds map[protocol.TopicPartition]int64

// groupTopics caches the mirror settings of the topics in which groups have offsets. It reads each topic from ZooKeeper once,
// and lasts for one comparison of the groups here with those of the source.
type groupTopics struct {
	cfg    *Config
	mirror string
	byName map[string]groupTopic
}

type groupTopic struct {
	mirror         string // the mirror that the topic belongs to, or ""
	state          mirrorconfig.State
	ends           []int64          // by partition: where the copied records end
	stopped        map[int32]string // the partitions that are diverged or stale
	predatesMirror bool             // the topic existed here before it joined the mirror
}

func (t *groupTopics) load(ctx context.Context, names []string) error {
	if t.byName == nil {
		t.byName = map[string]groupTopic{}
	}
	names = slices.DeleteFunc(lists.Distinct(names), func(name string) bool {
		_, known := t.byName[name]
		return known
	})
	if len(names) == 0 {
		return nil
	}
	configs, err := t.cfg.Topics.Configs(ctx, names)
	if err != nil {
		return fmt.Errorf("read the states of the topics: %w", err)
	}
	for i, c := range configs {
		if c.Err == nil { // a topic with malformed settings is left out, and so counts as not in the mirror
			t.byName[names[i]] = groupTopic{
				mirror:         c.Values[mirrorconfig.TopicMirror],
				state:          mirrorconfig.StateOf(c.Values),
				ends:           mirrorconfig.Ends(c.Values),
				stopped:        mirrorconfig.Stopped(c.Values),
				predatesMirror: mirrorconfig.Created(c.Values) == 0, // Created returns a time, or 0 if the mirror did not create the topic
			}
		}
	}
	return nil
}

// state returns the state of a topic. It returns NoState if the topic belongs to no mirror, or to another mirror than t.mirror.
func (t *groupTopics) state(topic string) mirrorconfig.State {
	if t.byName[topic].mirror != t.mirror {
		return mirrorconfig.NoState
	}
	return t.byName[topic].state
}

func (t *groupTopics) isInMirror(topic string) bool { return t.state(topic) != mirrorconfig.NoState }

func (t *groupTopics) inState(state mirrorconfig.State, names []string) []string {
	return slices.DeleteFunc(lists.Distinct(names), func(name string) bool { return t.state(name) != state })
}

// copiedEnds returns where the copied records end in the partitions of a topic. The controller stores these offsets when the topic
// begins to take writes, as in a drill.
func (t *groupTopics) copiedEnds(topic string) logEnds {
	ends := logEnds{}
	for partition, end := range t.byName[topic].ends {
		ends[protocol.TopicPartition{Topic: topic, Partition: int32(partition)}] = end
	}
	return ends
}

func (t *groupTopics) predatesMirror(topic string) bool { return t.byName[topic].predatesMirror }

func (t *groupTopics) isDivergedOrStale(tp protocol.TopicPartition) bool {
	return t.byName[tp.Topic].stopped[tp.Partition] != ""
}
