package mirror

import (
	"context"
	"maps"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
)

// A mirrored topic takes writes in this cluster ("here") after it is promoted, or during a drill, which is a test that is undone
// afterwards. The mirror then commits no offsets in it. It only stores the offsets of the source cluster's groups at the
// coordinator, as "copies", for the time when the topic follows the source again. Such a copy has one of two states:
//   - CopyInDrill: the group is reset to the copy when the drill ends.
//   - CopyReleased: the topic is promoted. Unlike other copies, this one does not keep the offset here from expiring.

// writableTopicChanges returns the copies to store for a group. endsBeforeDrill has an entry for each partition in a drill.
func (g *groupJob) writableTopicChanges(offsetsHere offsets, endsBeforeDrill logEnds) (changes []group.CopyChange) {
	// Keep the copies in a drill up to date, because the group is reset to them afterwards.
	for tp := range g.sourceOffsets {
		// The end of the drill truncates the log to the offset in endsBeforeDrill, so the copy must not lie beyond that offset.
		if end, inDrill := endsBeforeDrill[tp]; inDrill {
			value := compare.AtMost(g.targetOffset(tp), end) // the target is normally the source's offset
			changes = append(changes, g.storeOnly(tp, value, group.CopyInDrill))
		}
	}
	// Store a copy for the offsets here that have none.
	for tp := range offsetsHere {
		atSource, isAtSource := g.sourceOffsets[tp]
		_, inDrill := endsBeforeDrill[tp]
		_, hasCopy := g.copies[tp]
		switch {
		case hasCopy: // nothing to do
		case isAtSource && g.topics.state(tp.Topic) == mirrorconfig.Promoted:
			// If the topic ever follows the source again, this copy tells the mirror to replace the offset here with the source's.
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
//   - The log differs from the source's ("diverged"), or may lack tombstones or transaction markers ("stale").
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
