package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file has the invariants of a mirror, as pure functions. Unless the source is idle, the caller reads the copy first.

// checkBytes: below its high watermark, the copy has the source's batches. If the topic is compacted, it has each key's last record.
func checkBytes(source, copied logView) error {
	if copied.end > source.end {
		return fmt.Errorf("the copy ends at %d, and the source at %d", copied.end, source.end)
	}
	if source.compacted {
		return checkLastRecords(source, copied)
	}
	from := max(source.start, copied.start)
	want, got := source.between(from, copied.end), copied.between(from, copied.end)
	for i := range min(len(want), len(got)) {
		if !bytes.Equal(want[i], got[i]) {
			return fmt.Errorf("the batch at offset %d differs: %.61x, want %.61x", want[i].BaseOffset(), []byte(got[i]), []byte(want[i]))
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("the copy has %d batches from offset %d to %d, want %d", len(got), from, copied.end, len(want))
	}
	return nil
}

func checkLastRecords(source, copied logView) error {
	records, err := copied.records()
	if err != nil {
		return err
	}
	for _, want := range lastOfKeys(source.committed) {
		if want.Offset >= copied.start && want.Offset < copied.end && !hasRecord(records, want) {
			return fmt.Errorf("the copy lacks the last record of %s, at offset %d", want.Key, want.Offset)
		}
	}
	return nil
}

// checkCaughtUp: both sides have the same offsets, and the same records under both isolation levels.
func checkCaughtUp(source, copied logView) error {
	if got, want := [3]int64{copied.start, copied.stable, copied.end}, [3]int64{source.start, source.stable, source.end}; got != want {
		return fmt.Errorf("start, last stable offset and end are %v, want %v", got, want)
	}
	same := slices.EqualFunc(source.committed, copied.committed, sameRecord)
	if source.compacted {
		same = maps.EqualFunc(lastOfKeys(source.committed), lastOfKeys(copied.committed), sameRecord)
	}
	if !same {
		return fmt.Errorf("the %d committed records differ from the source's %d", len(copied.committed), len(source.committed))
	}
	return checkBytes(source, copied)
}

// checkEpoch: while a partition follows, its leader epoch is above that of each batch.
func checkEpoch(copied logView) error {
	for _, b := range copied.batches {
		if epochOf(b) >= copied.epoch {
			return fmt.Errorf("the batch at offset %d has the epoch %d, and the leader %d", b.BaseOffset(), epochOf(b), copied.epoch)
		}
	}
	return nil
}

// checkGroupOffset: a copied offset is neither above the high watermark, nor above the highest one of the source.
func checkGroupOffset(copied logView, offset, highest int64) error {
	if offset > min(copied.end, highest) {
		return fmt.Errorf("a group has the offset %d, with the high watermark %d and at most %d at the source", offset, copied.end, highest)
	}
	return nil
}

// checkKept: the copy loses no records at its end, and at its start only those that the source has trimmed.
func checkKept(before, now logView, trimmed int64) error {
	if now.end < before.end {
		return fmt.Errorf("the high watermark fell from %d to %d", before.end, now.end)
	}
	if now.start > trimmed {
		return fmt.Errorf("the copy starts at %d, but the source was trimmed only to %d", now.start, trimmed)
	}
	return nil
}

// checkStopped: a partition reports why it has stopped, and stays as it was.
func checkStopped(before, now logView, state, want string) error {
	if state != want {
		return fmt.Errorf("the state is %q, want %q", state, want)
	}
	return checkCaughtUp(before, now)
}

// splitAtFork returns the part of a log that was copied before a switch. No copied batch may follow an own one.
func splitAtFork(source, switched logView) (copied logView, err error) {
	isCopied := func(b record.Batch) bool { return epochOf(b) <= source.epoch }
	copied = switched
	own := slices.IndexFunc(switched.batches, func(b record.Batch) bool { return !isCopied(b) })
	if own < 0 {
		return copied, nil
	}
	copied.batches, copied.end = switched.batches[:own], switched.batches[own].BaseOffset()
	copied.stable = min(copied.stable, copied.end)
	copied.committed = slices.DeleteFunc(slices.Clone(switched.committed), func(r *kgo.Record) bool { return r.Offset >= copied.end })
	if slices.ContainsFunc(switched.batches[own:], isCopied) {
		return copied, fmt.Errorf("a copied batch follows the own one at offset %d", copied.end)
	}
	return copied, nil
}

// checkPromoted: the copy has all that the source has, and its own records begin at the source's end.
func checkPromoted(source, switched logView) error {
	copied, err := splitAtFork(source, switched)
	return cmp.Or(err, checkNoneOpen(switched), checkCaughtUp(source, copied))
}

// checkFailedOver: the copy has what it had before, and has committed nothing that the source has aborted.
// All transactions of the source must have ended.
func checkFailedOver(source, before, switched logView) error {
	copied, err := splitAtFork(source, switched)
	if err := cmp.Or(err, checkNoneOpen(switched), checkKept(before, copied, source.start), checkBytes(source, copied)); err != nil {
		return err
	}
	if source.compacted {
		return nil
	}
	for _, r := range copied.committed {
		if r.Offset >= source.start && !hasRecord(source.committed, r) {
			return fmt.Errorf("the record at offset %d is committed only in the copy", r.Offset)
		}
	}
	return nil
}

func checkNoneOpen(v logView) error {
	if v.stable != v.end {
		return fmt.Errorf("a transaction is open at offset %d", v.stable)
	}
	return nil
}

// checkAcknowledged: each acknowledged record of this partition is at its offset, unless it was trimmed or a later one replaces it.
func checkAcknowledged(v logView, acknowledged []*kgo.Record) error {
	last := lastOfKeys(v.committed)
	for _, r := range acknowledged {
		if r.Topic != v.topic || r.Partition != v.partition || r.Offset < v.start {
			continue
		}
		later := last[string(r.Key)]
		replaced := v.compacted && later != nil && later.Offset > r.Offset
		if !replaced && !hasRecord(v.committed, r) {
			return fmt.Errorf("the record that was acknowledged at offset %d is missing", r.Offset)
		}
	}
	return nil
}

func epochOf(b record.Batch) int32 {
	if b.Magic() < 2 {
		return -1
	}
	return b.LeaderEpoch()
}

func lastOfKeys(records []*kgo.Record) map[string]*kgo.Record {
	last := map[string]*kgo.Record{}
	for _, r := range records {
		last[string(r.Key)] = r
	}
	return last
}

func sameRecord(a, b *kgo.Record) bool {
	return a.Offset == b.Offset && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && (a.Value == nil) == (b.Value == nil)
}

func hasRecord(sorted []*kgo.Record, want *kgo.Record) bool {
	i, found := slices.BinarySearchFunc(sorted, want.Offset, func(r *kgo.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
	return found && sameRecord(sorted[i], want)
}
