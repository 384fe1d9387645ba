package mirrors

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file lists what keeps a mirror from following its source completely. It sends no requests.

func (t Topic) partitionName(i int) string { return t.Name + "-" + strconv.Itoa(i) }

// NotFollowingExcept returns the topics and partitions that should follow the source, but do not. It begins with m.Problems, the source's
// topics that are not copied at all. A problem whose state is in except is left out.
func (m *Mirror) NotFollowingExcept(except ...mirrorstatus.State) (all Obstacles) {
	for _, p := range m.Problems {
		if !slices.Contains(except, p.State) {
			all.addState(p.Topic, p.State, p.Reason)
		}
	}
	for _, t := range m.Topics {
		if t.State == mirrorconfig.Following {
			all = append(all, t.partitionsNotIn(mirrorstatus.Following)...)
		}
	}
	return all
}

func (m *Mirror) notFollowing() Obstacles { return m.NotFollowingExcept() }

// copyObstacles is NotFollowingExcept without the skipped topics, which are not meant to be copied.
func (m *Mirror) copyObstacles() Obstacles { return m.NotFollowingExcept(mirrorstatus.Skipped) }

func (t Topic) partitionsNotIn(state mirrorstatus.State) (all Obstacles) {
	if len(t.Partitions) == 0 {
		all.add(t.Name, "the topic is still being created here")
	}
	for i, p := range t.Partitions {
		if p.State != state {
			all.addState(t.partitionName(i), p.State, p.Reason)
		}
	}
	return all
}

// NotCompared returns an obstacle if the controller could not compare the topics of this cluster with those of the source.
func (m *Mirror) NotCompared() (all Obstacles) {
	if !m.Compared {
		all.add("the source", "%s", m.errorsOr("the controller has not compared it yet"))
	}
	return all
}

// errorsOr returns the brokers' errors as one text, or fallback if there are none.
func (m *Mirror) errorsOr(fallback string) string {
	joined := strings.Join(m.Errors, "; ")
	return cmp.Or(joined, fallback)
}

// logStartObstacles returns the partitions that start at a later offset than the source's, because this cluster has deleted
// records. It returns nothing if the mirror has its own retention, because such a deletion is then intended.
func (m *Mirror) logStartObstacles() (all Obstacles) {
	if m.OwnRetention() {
		return nil
	}
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			if deletedOnlyHere := p.Older; deletedOnlyHere > 0 { // a number of offsets
				all.addLasting(t.partitionName(i), "only the source has the offsets before %d; "+
					"trim it there, or delete the topic here to copy it again", p.Start)
			}
		}
	}
	return all
}

// NotSearching returns an obstacle if some topics follow, but the mirror no longer searches the source for new topics. A switch
// ends the search by clearing the setting Topics, the pattern of the topics to copy.
func (m *Mirror) NotSearching() (all Obstacles) {
	if m.Settings[mirrorconfig.Topics] == "" && len(m.Names(mirrorconfig.Following)) > 0 {
		all.add("new topics", SearchEndedMessage)
	}
	return all
}

// SearchEndedMessage tells the user what a mirror no longer copies after the search has ended: new topics, and topics that are deleted
// here and so would have to be copied again.
const SearchEndedMessage = "since its last switch, the mirror copies no new topics, and none that you delete here; " +
	"repeat gracchus mirror create"

// DeletedBeforeCopy returns the partitions in which the source has deleted records before they were copied. It leaves out the repartition
// topics of Kafka Streams, whose records are deleted only after they were processed.
func (m *Mirror) DeletedBeforeCopy() (all Obstacles) {
	processed := m.repartitionTopics()
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			if p.Missed > 0 && !processed[t.Name] {
				all.add(t.partitionName(i), "the source has deleted %s before they were copied", text.Count(p.Missed, "offset"))
			}
		}
	}
	return all
}

// truncationObstacles returns the topics in the state Discarding, and their partitions that are not truncated yet. Such a topic is
// removing the records that the source does not have. It follows again only when a command finishes that truncation.
func (m *Mirror) truncationObstacles() (all Obstacles) {
	for _, t := range m.Topics {
		if t.State == mirrorconfig.Discarding {
			all.addLasting(t.Name, "it is discarding, so nothing is copied; if the command has ended, "+
				"repeat gracchus mirror follow %s --discard with the same --topics", m.Name)
			all = append(all, t.partitionsNotIn(mirrorstatus.Discarded)...)
		}
	}
	return all
}

// awaitingTurns returns the partitions that follow, but have got no records for a long time because others are copied first. That
// is normal during a large first copy.
func (m *Mirror) awaitingTurns() (all Obstacles) {
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			if p.State == mirrorstatus.Following && p.Reason != "" { // in this state, a leader gives a reason only for such a wait
				all.add(t.partitionName(i), "%s", p.Reason)
			}
		}
	}
	return all
}
