package mirror

import (
	"context"
	"maps"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
)

// The mirror commits no offsets in a topic that is promoted or in a drill. It only stores copied offsets, for the time when the topic
// follows the source again. They get the state CopyReleased in a promoted topic, and CopyInDrill in a drill.

// writableTopicChanges returns the copied offsets to store for a group. endsBeforeDrill has an entry for each partition in a
// drill.
func (g *groupJob) writableTopicChanges(offsetsHere offsets, endsBeforeDrill logEnds) (changes []group.CopyChange) {
	// Keep the copied offsets in a drill up to date, because the group is reset to them afterwards.
	for tp := range g.sourceOffsets {
		// The end of the drill truncates the log to the offset in endsBeforeDrill, so the copied offset must not lie beyond it.
		if end, inDrill := endsBeforeDrill[tp]; inDrill {
			value := compare.AtMost(g.targetOffset(tp), end) // the target is normally the source's offset
			changes = append(changes, g.storeOnly(tp, value, group.CopyInDrill))
		}
	}
	// Store a copied offset for the offsets here that have none.
	for tp := range offsetsHere {
		atSource, isAtSource := g.sourceOffsets[tp]
		_, inDrill := endsBeforeDrill[tp]
		_, hasCopy := g.copies[tp]
		switch {
		case hasCopy:
		case isAtSource && g.topics.state(tp.Topic) == mirrorconfig.Promoted:
			// If the topic ever follows the source again, this copied offset tells the mirror to replace the offset here with the
			// source's.
			changes = append(changes, g.storeOnly(tp, atSource, group.CopyReleased))
		case !isAtSource && inDrill && g.Error == "":
			// Record that the source has no offset. After an error that would be uncertain, because g.sourceOffsets may be incomplete.
			changes = append(changes, g.storeOnly(tp, noSourceOffset, group.CopyInDrill))
		}
	}
	return changes
}

// readEndsBeforeDrill returns where the source's records end in the partitions of these topics, which are in a drill. It leaves
// out the partitions in which the source's offsets may refer to other records, because no leader checks for that during a drill:
//   - The source has deleted the topic, or replaced it by a new one of the same name.
//   - The partition is diverged or stale.
func (s *groupSync) readEndsBeforeDrill(ctx context.Context, topics []string) (logEnds, error) {
	topics, err := s.withoutReplaced(ctx, topics)
	if err != nil {
		return nil, err
	}
	ends := logEnds{}
	for _, name := range topics {
		maps.Copy(ends, s.topics.copiedEnds(name))
	}
	for tp := range ends {
		if s.topics.isDivergedOrStale(tp) {
			delete(ends, tp)
		}
	}
	return ends, nil
}
