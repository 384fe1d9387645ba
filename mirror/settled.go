package mirror

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// A topic is "settled" if it had no problem when it was last compared. This file lets a round skip most of the settled topics.

// topicsPerRound is how many settled topics a round compares. Reading their settings in both clusters is most of its work.
const topicsPerRound = 500

// settledTopics is a queue of the settled topics. Each round takes the first topicsPerRound of them (beginRound), compares these,
// and puts them back at the end (add). Topics that are not in the queue are compared in every round.
type settledTopics struct {
	mirror *mirrorconfig.Mirror // the definition that they were compared with
	queue  []string             // in the order in which they will be compared
}

// beginRound removes from the queue the topics that this round compares. It returns the set of the other topics, which the
// round skips. A topic is never skipped if it needs more partitions or higher leader epochs.
func (s *settledTopics) beginRound(m *mirrorconfig.Mirror, there *source.Metadata, here *cluster.Snapshot) map[string]bool {
	if s.mirror != m { // the definition has changed, so all topics must be compared again
		*s = settledTopics{mirror: m}
	}
	skipped := map[string]bool{}
	s.queue = s.queue[min(len(s.queue), topicsPerRound):]
	for _, name := range s.queue {
		_, epochs := idAndEpochs(here, name)
		skipped[name] = partitionsFit(there.Topics[name].Leaders, epochs)
	}
	s.queue = slices.DeleteFunc(s.queue, func(name string) bool { return !skipped[name] })
	return skipped
}

// partitionsFit reports whether a copy needs neither more partitions nor higher leader epochs. Both lists are by partition.
func partitionsFit(sourceLeaders []source.Leader, epochsHere []int32) bool {
	if len(epochsHere) == 0 || len(epochsHere) != len(sourceLeaders) {
		return false
	}
	// A copy's leader epoch must stay far above the source's, so that the epoch of a batch shows whether the batch was copied.
	for i, atSource := range sourceLeaders {
		highestAllowed := mirrorconfig.LastCopiedEpoch(epochsHere[i])
		if atSource.Epoch > highestAllowed {
			return false
		}
	}
	return true
}

// add appends the topics that a round has compared to the queue, if this mirror is copying them and they had no problem.
func (s *settledTopics) add(compared map[string]compare.LocalTopic, problems []mirrorstatus.Problem) {
	failed := map[string]bool{}
	for _, p := range problems {
		failed[p.Topic] = true
	}
	for name, t := range compared {
		if failed[name] {
			continue
		}
		isOfThisMirror := t.Settings[mirrorconfig.TopicMirror] == s.mirror.Name
		if isOfThisMirror && mirrorconfig.StateOf(t.Settings) == mirrorconfig.Following {
			s.queue = append(s.queue, name)
		}
	}
}
