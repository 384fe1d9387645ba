package mirror

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// topicsPerRound is how many settled topics a round compares. Reading their settings in both clusters is most of its work.
const topicsPerRound = 500

// settledTopics are those that needed nothing when they were last compared. They take turns.
type settledTopics struct {
	mirror *mirrorconfig.Mirror // the definition that they were compared with
	queue  []string             // the next ones first
}

// skip returns the topics that this round leaves out. It never has one that needs partitions or leader epochs.
func (s *settledTopics) skip(m *mirrorconfig.Mirror, there *source.Metadata, here *cluster.Snapshot) map[string]bool {
	if s.mirror != m {
		*s = settledTopics{mirror: m}
	}
	skipped := map[string]bool{}
	s.queue = slices.DeleteFunc(s.queue[min(len(s.queue), topicsPerRound):], func(name string) bool {
		_, epochs := idAndEpochs(here, name)
		skipped[name] = len(epochs) > 0 && slices.EqualFunc(there.Topics[name].Leaders, epochs, func(l source.Leader, own int32) bool {
			return l.Epoch <= mirrorconfig.LastCopiedEpoch(own)
		})
		return !skipped[name]
	})
	return skipped
}

// add takes the topics that a round has compared.
func (s *settledTopics) add(compared map[string]compare.Copy, problems []mirrorstatus.Problem) {
	failed := map[string]bool{}
	for _, p := range problems {
		failed[p.Topic] = true
	}
	for name, t := range compared {
		if !failed[name] && t.Settings[mirrorconfig.TopicMirror] == s.mirror.Name && mirrorconfig.StateOf(t.Settings) == mirrorconfig.Following {
			s.queue = append(s.queue, name)
		}
	}
}
