package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file has the invariants of a mirror, as pure functions. Unless the source is idle, the caller reads the copy first.
//
//  1. Each replica has the source's batches: checkBytes.
//  2. A copy that has caught up has the source's offsets and records: checkCaughtUp.
//  3. Only the mirror writes to a topic that follows: splitAtFork, and the intruder of each round.
//  4. The leader epoch is above all copied ones: checkEpoch.
//  5. No copied offset of a group is too high: checkGroupOffset.
//  6. Only trims, compaction and --discard remove records: checkKept, checkStopped.
//  7. A promotion with a fence loses no record, and leaves no gap: checkPromoted, checkAcknowledged.
//  8. After a switch no copied transaction is open, and no new write is lost: checkNoneOpen, checkAcknowledged.
//  9. Logs that differ are reported, and stay as they are: checkStopped, checkNamed.
//  10. After the way back, 1 and 2 hold in the other direction; see also checkDiscarded.
//  11. Each replica's index of aborted transactions agrees with its markers: checkTxnIndex.
//  12. A partition that is behind moves, or reports a reason: standstills.check.
//  13. A group gets the source's offsets, also lower ones: awaitGroups.
//  14. A drill leaves nothing behind: checkDiscarded, checkRestored, checkGroupRestored, and all of the above.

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
	err = cmp.Or(err, checkNoneOpen(switched), checkKept(before, copied, source.start), checkBytes(withoutOpenAtFork(source, copied), copied))
	if err != nil {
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

// withoutOpenAtFork leaves out the source's committed records whose marker the copy lacks. A fail-over aborts them, and the
// target's cleaner may remove them at once.
func withoutOpenAtFork(source, copied logView) logView {
	ended := map[int64]int64{} // the offset of the last copied marker, by producer
	for _, b := range copied.batches {
		if b.Magic() >= 2 && b.IsControl() {
			ended[b.ProducerID()] = b.BaseOffset()
		}
	}
	source.committed = slices.DeleteFunc(slices.Clone(source.committed), func(r *kgo.Record) bool {
		return r.Attrs.IsTransactional() && r.Offset >= ended[r.ProducerID] && r.Offset < copied.end
	})
	return source
}

// forks has the first offset at which two logs differ, by partition.
type forks map[string]int64

// of returns the end of a log without a fork.
func (f forks) of(v logView) int64 {
	if fork, found := f[v.String()]; found {
		return fork
	}
	return v.end
}

const onlyHere = "only this cluster has the offsets"

// checkNamed: the output of "mirror follow" has a line for each log with offsets behind its fork, and for no other.
func checkNamed(own []logView, f forks, output string) error {
	var want []string
	for _, v := range own {
		if f.of(v) < v.end {
			want = append(want, fmt.Sprintf("%v: %s %d to %d", v, onlyHere, f.of(v), v.end-1))
		}
	}
	got := regexp.MustCompile(`(?m)^\S+: `+onlyHere+` \d+ to \d+$`).FindAllString(output, -1)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		return fmt.Errorf("the command names %q, want %q", got, want)
	}
	return nil
}

// checkDiscarded: a replica has none of the batches that were after the fork, not even above its high watermark.
func checkDiscarded(before, replica logView, fork int64) error {
	discarded := before.between(fork, before.end)
	for _, b := range replica.between(fork, before.end) {
		if slices.ContainsFunc(discarded, func(d record.Batch) bool { return bytes.Equal(d, b) }) {
			return fmt.Errorf("the batch at offset %d is still there, after the fork at %d", b.BaseOffset(), fork)
		}
	}
	return nil
}

// checkRestored: after a drill, the copy ends where it did, and has its batches. If it is compacted, it has each key's last record.
func checkRestored(before, now logView) error {
	if now.end != before.end {
		return fmt.Errorf("the copy ends at %d, and before the drill at %d", now.end, before.end)
	}
	return checkBytes(before, now)
}

// checkGroupRestored: after a drill, a group has offsets only where the source has some. Each is one that the source has had since
// the drill began, or the end of the copy if that is lower.
func checkGroupRestored(offsets, atSource []kadm.Offset, ends forks) error {
	allowed := map[string][]int64{}
	for _, o := range atSource {
		name := partitionName(o.Topic, o.Partition)
		allowed[name] = append(allowed[name], min(o.At, ends[name]))
	}
	for _, o := range offsets {
		name := partitionName(o.Topic, o.Partition)
		if !slices.Contains(allowed[name], o.At) {
			return fmt.Errorf("the group has the offset %d in %s, want one of %v", o.At, name, allowed[name])
		}
	}
	if len(offsets) != len(allowed) {
		return fmt.Errorf("the group has %d offsets, want %d", len(offsets), len(allowed))
	}
	return nil
}

// checkTxnIndex: each entry of a replica's index has its abort marker, and each aborted transaction with records has its entry.
// A consumer may not notice an entry that a truncation has left, until its producer commits at those offsets.
func checkTxnIndex(replica logView) error {
	entries := replica.aborted
	begun := map[int64]int64{} // the first offsets of the open transactions, by producer
	for _, b := range replica.batches {
		if b.Magic() < 2 || !b.IsTransactional() {
			continue
		}
		producer, offset := b.ProducerID(), b.BaseOffset()
		first, open := begun[producer]
		if !b.IsControl() {
			if !open && b.Count() > 0 && offset >= replica.start {
				begun[producer] = offset
			}
			continue
		}
		delete(begun, producer)
		marker, found, err := record.ParseMarker(b)
		if err != nil {
			return err
		}
		if !found || marker.Type != record.ControlAbort {
			continue
		}
		if len(entries) > 0 && entries[0].last < offset {
			break
		}
		indexed := len(entries) > 0 && entries[0].last == offset && entries[0].producer == producer
		if open && (!indexed || entries[0].first > first) {
			return fmt.Errorf("the index lacks the transaction that producer %d has aborted from offset %d to %d", producer, first, offset)
		}
		if indexed {
			entries = entries[1:]
		}
	}
	if len(entries) > 0 {
		return fmt.Errorf("the index has the aborted transaction %+v, but the log has no such marker", entries[0])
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
