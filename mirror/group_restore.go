package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file undoes the commits that groups have made during a drill. It uses the copied offsets, and does not ask the source.

var errMembersInDrill = errors.New("it has members here; stop them")

// endDrill resets the group's offsets in these topics to the copied offsets, and deletes those for which there is none. A queue
// also gets the source's settings back.
func (g *localGroup) endDrill(ctx context.Context, topics []string) error {
	switch {
	case g.local.hasMembers:
		return errMembersInDrill
	case g.hasOtherType(): // it is a queue in only one of the two clusters
		return errOtherType
	}
	ends := logEnds{}
	for _, topic := range topics {
		maps.Copy(ends, g.topics.copiedEnds(topic))
	}
	here, err := g.offsetsHere(ctx)
	if err != nil {
		return err
	}
	mustReset, err := g.partitionsToReset(here, ends)
	if err != nil {
		return err
	}
	var changes []group.CopyChange
	for tp, end := range ends {
		storedCopy, hasCopy := g.copies[tp]
		offsetHere, hasOffsetHere := here[tp]
		target := noSourceOffset // committing this deletes the offset here
		if hasCopy {
			target = compare.AtMost(sourceOffsetOf(storedCopy), end) // the source's group may have read beyond the records here
		}
		isAtTarget := offsetHere == target // compares the offset, its leader epoch and its metadata
		if !hasOffsetHere {
			isAtTarget = target.Offset < 0
		}
		switch {
		case !hasCopy && g.topics.isDivergedOrStale(tp):
			// The mirror has stopped copying this partition, and never read the source's offset. Leave the offset here alone.
		case !isAtTarget || mustReset[tp]:
			changes = append(changes, g.storeAndCommit(tp, target))
		case hasCopy:
			// The offset here is right. Only the copied offset changes: it is limited to the end, and no longer marked as in a
			// drill.
			changes = append(changes, g.storeOnly(tp, target, group.CopyCurrent))
		}
	}
	if err := g.write(ctx, changes); err != nil {
		return err
	}
	return g.restoreSettings(ctx)
}

// partitionsToReset marks the partitions in ends that must be reset even if their offset looks right. An open transaction may still
// commit an offset there. For a queue, the offset here is only its start offset, and its workers may have
// acknowledged records above that.
func (g *localGroup) partitionsToReset(here offsets, ends logEnds) (map[protocol.TopicPartition]bool, error) {
	mustReset := map[protocol.TopicPartition]bool{}
	committed, err := g.cfg.Groups.FetchOffsets(nil, g.name, slices.Collect(maps.Keys(ends))) // nil: append to a new slice
	for _, o := range committed {
		inOpenTransaction := o.Unstable
		_, hasOffsetHere := here[o.TopicPartition]
		mustReset[o.TopicPartition] = inOpenTransaction || (g.isQueueAtSource && hasOffsetHere)
	}
	return mustReset, err
}

// restoreSettings gives a queue its copied settings again at the end of a drill, when its topics no longer take writes. It ignores
// permanent errors, which later comparisons report.
func (g *localGroup) restoreSettings(ctx context.Context) error {
	copied := g.copiedSettings[g.topics.mirror]
	if copied == nil || !g.isQueueAtSource {
		return nil
	}
	if err := g.applyQueueSettings(ctx, copied.Values); err != nil && !needsOperator(err) {
		return fmt.Errorf("restore its settings: %w", err)
	}
	return nil
}
