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
// coordinator, as "copies", for the time when the topic follows the source again.

// writableTopicChanges returns the copies to store for a group. endsBeforeDrill has an entry for each partition in a drill.
func (g *groupJob) writableTopicChanges(offsetsHere offsets, endsBeforeDrill logEnds) (changes []group.CopyChange) {
	// Keep the copies in a drill up to date, because the group is reset to them afterwards.
	for tp := range g.sourceOffsets {
		// The end of the drill truncates the log to the offset in endsBeforeDrill, so the copy must not lie beyond that offset.
		if end, inDrill := endsBeforeDrill[tp]; inDrill {
			value := compare.AtMost(g.targetOffset(tp), end)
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
			// The topic may follow the source again one day. This copy then makes the source's offset replace the offset here.
			// Until then, its state lets the offset here expire as usual.
			changes = append(changes, g.storeOnly(tp, atSource, group.CopyReleased))
		case !isAtSource && inDrill && g.Error == "":
			// Record that the source has no offset. After an error that would be uncertain, because g.sourceOffsets may be incomplete.
			changes = append(changes, g.storeOnly(tp, noSourceOffset, group.CopyInDrill))
		}
	}
	return changes
}

// readEndsBeforeDrill returns where the source's records end in the partitions of these topics, which are in a drill. It leaves
// out replaced topics and diverged or stale partitions, because the source's offsets may refer to other records there. No leader
// checks for that during a drill.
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
