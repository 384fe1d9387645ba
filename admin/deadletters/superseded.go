package deadletters

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A letter holds an original record. If a compacted target has a newer value for that record's key, the letter is superseded: sending
// it would overwrite that value. This file finds such letters in one partition of the dead letter topic. A letter whose original is
// gone counts as superseded too, because a tombstone may have deleted its key.

// maxKeys is how many keys a run looks up in one pass over the targets.
const maxKeys = 100_000

// lookUpKeys prepares the check for superseded letters. It reads the letters from p.Next on, and collects the keys of those for
// compacted targets. It then reads these targets, and stores in p.histories where each key occurs last. It covers at most maxKeys
// letters of that kind, and returns the offset in the dead letter topic up to which the letters are covered.
func (p *partitionRun) lookUpKeys(ctx context.Context) (end int64, err error) {
	p.histories = map[targetPartition]*keyHistory{}
	isCompacted := func(topic string) bool { return p.settings[topic].compacted }
	if p.SendSuperseded || !slices.ContainsFunc(p.Targets.Topics(), isCompacted) {
		return p.End, nil
	}
	end, err = p.watchKeys(ctx)
	if err != nil {
		return 0, err
	}
	for target, history := range p.histories {
		if err := p.readHistory(ctx, target, history); err != nil {
			return 0, fmt.Errorf("looking for newer values in the compacted topic %s: %w", target.topic, err)
		}
	}
	return end, nil
}

// watchKeys adds the keys of up to maxKeys letters to p.histories. It returns the offset of the first letter that is left over, or p.End.
func (p *partitionRun) watchKeys(ctx context.Context) (end int64, err error) {
	end = p.End
	keyCount := 0
	err = p.Read(ctx, p.Topic, p.Partition, p.Next, p.End, func(records []*kgo.Record) error {
		for _, record := range records {
			l := parse(record, p.Group)
			if !p.needsKeyLookup(record, l) {
				continue
			}
			keyCount++
			if keyCount > maxKeys {
				end = record.Offset
				return errEnough // only ends the reading
			}
			target := l.target()
			if p.histories[target] == nil {
				p.histories[target] = newKeyHistory()
			}
			p.histories[target].watch(record.Key, l.SourceOffset)
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return 0, err
	}
	return end, nil
}

// needsKeyLookup reports whether a letter goes to a compacted topic, where it must not overwrite a newer value of its key.
func (p *partitionRun) needsKeyLookup(record *kgo.Record, l Letter) bool {
	if p.SendSuperseded || !l.isToBeSent() || record.Key == nil {
		return false
	}
	return p.groupReads(l.target()) && p.settings[l.Topic].compacted
}

// readHistory shows the records of a target partition to h: first the committed ones, and then the others. h thus learns which keys
// have newer values, and which originals still exist.
func (p *partitionRun) readHistory(ctx context.Context, target targetPartition, h *keyHistory) error {
	listLastStableOffsets := p.Admin.ListCommittedOffsets // despite its name, it has nothing to do with the offsets of groups
	stableOffsets, err := p.listOffsets(ctx, listLastStableOffsets, []string{target.topic})
	if err != nil {
		return err
	}
	endOffsets, err := p.listEnds(ctx, []string{target.topic})
	if err != nil {
		return err
	}
	lastStable := stableOffsets[target.topic][target.partition].Offset
	end := endOffsets[target.topic][target.partition].Offset

	// The first scan finds the committed records. Newer values come after their originals, so it begins at the first original.
	firstOriginal := h.firstUnseen()
	err = p.scanTarget(ctx, p.ReadStable, target, firstOriginal, lastStable, func(r *kgo.Record) {
		h.see(r.Key, r.Offset, stateCommitted)
	})
	if err != nil {
		return err
	}

	// The second scan uses read_uncommitted, and looks for two things:
	//   - The records from lastStable on. They may yet be committed, and become newer values.
	//   - The originals that the first scan has not found. They may be aborted records, which a group with read_uncommitted gets too.
	firstStillMissing := h.firstUnseen()
	return p.scanTarget(ctx, p.Read, target, min(firstStillMissing, lastStable), end, func(r *kgo.Record) {
		if r.Offset >= lastStable {
			h.see(r.Key, r.Offset, stateUndecided)
		} else {
			h.see(r.Key, r.Offset, stateMaybeAborted) // counts as an original, but never as a newer value
		}
	})
}

// scanTarget calls visit for the records of a target with the offsets [from, to).
func (p *partitionRun) scanTarget(
	ctx context.Context, read ReadFunc, target targetPartition, from, to int64, visit func(*kgo.Record),
) error {
	if from >= to {
		return nil
	}
	return read(ctx, target.topic, target.partition, from, to, func(records []*kgo.Record) error {
		for _, record := range records {
			// An interrupted run may have sent a letter without storing its progress, so this run meets the letter again. The
			// record that was sent then must not count as a newer value.
			if _, isOfUnhandledLetter := p.unhandledLetterOf(record); !isOfUnhandledLetter {
				visit(record)
			}
		}
		return nil
	})
}
