package damagetest

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Log has batches in the order of their offsets.
type Log []record.Batch

// ReadLog reads a replica's directory. It fails if a batch is damaged, or does not fit the list of leader epochs. It can also fail
// if the broker changes the files meanwhile.
func ReadLog(fsys vfs.FS, dir string) (Log, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var log Log
	for _, e := range entries {
		if fileKind(path.Ext(e.Name())) != segments {
			continue
		}
		content, err := vfs.ReadFile(fsys, path.Join(dir, e.Name()), maxFileSize)
		if err != nil {
			return nil, err
		}
		log, err = log.Append(content)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.Name(), err)
		}
	}
	if len(log) == 0 {
		return nil, nil
	}
	list, err := vfs.ReadFile(fsys, path.Join(dir, string(epochs)), maxFileSize)
	if err != nil {
		return nil, err
	}
	if err := log.checkEpochs(string(list)); err != nil {
		return nil, fmt.Errorf("%s %q: %w", epochs, list, err)
	}
	return log, nil
}

// Append checks the batches of a segment, and returns the log with them.
func (l Log) Append(segment []byte) (Log, error) {
	for rest := segment; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err == nil {
			err = b.CheckCRC()
		}
		if err == nil && b.BaseOffset() < l.End() {
			err = fmt.Errorf("the offset %d follows %d", b.BaseOffset(), l.End()-1)
		}
		if err != nil {
			return nil, fmt.Errorf("the batch at byte %d: %w", len(segment)-len(rest), err)
		}
		l = append(l, b)
		rest = after
	}
	return l, nil
}

// checkEpochs compares the batches with the content of leader-epoch-checkpoint. The list need not reach below the log's start offset.
func (l Log) checkEpochs(list string) error {
	var numbers []int64 // the version, the count, and then pairs of an epoch and its first offset
	for word := range strings.FieldsSeq(list) {
		n, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			return err
		}
		numbers = append(numbers, n)
	}
	if len(numbers) < 4 || numbers[0] != 0 || int64(len(numbers)) != 2+2*numbers[1] {
		return fmt.Errorf("it has %d numbers, which do not fit its header or a log with batches", len(numbers))
	}
	pairs := numbers[2:]
	for _, b := range l.From(pairs[1]) {
		for len(pairs) > 2 && pairs[3] <= b.LastOffset() {
			pairs = pairs[2:]
		}
		if int64(b.LeaderEpoch()) != pairs[0] {
			return fmt.Errorf("the batch at offset %d has epoch %d", b.BaseOffset(), b.LeaderEpoch())
		}
	}
	return nil
}

// End returns the offset after the last batch, or 0.
func (l Log) End() int64 {
	if len(l) == 0 {
		return 0
	}
	return l[len(l)-1].NextOffset()
}

// From returns the log without the batches below an offset.
func (l Log) From(offset int64) Log {
	for len(l) > 0 && l[0].NextOffset() <= offset {
		l = l[1:]
	}
	return l
}

// WithRemote returns the whole log of a tiered partition. remote has the content of the bucket's segments, by their keys. It fails if
// one of them is damaged, or if two of them differ in a batch.
func (l Log) WithRemote(remote map[string][]byte) (Log, error) {
	byOffset := map[int64]record.Batch{}
	for _, b := range l {
		byOffset[b.BaseOffset()] = b
	}
	for key, content := range remote {
		batches, err := Log{}.Append(content)
		if err != nil {
			return nil, fmt.Errorf("the object %s: %w", key, err)
		}
		for _, b := range batches {
			if other, has := byOffset[b.BaseOffset()]; has && !bytes.Equal(b, other) {
				return nil, fmt.Errorf("the object %s has %s, and another copy has %s", key, describe(b), describe(other))
			}
			byOffset[b.BaseOffset()] = b
		}
	}
	return slices.SortedFunc(maps.Values(byOffset), func(a, b record.Batch) int { return cmp.Compare(a.BaseOffset(), b.BaseOffset()) }), nil
}

func describe(b record.Batch) string {
	return fmt.Sprintf("offsets %d to %d in epoch %d with checksum %08x", b.BaseOffset(), b.LastOffset(), b.LeaderEpoch(), b.CRC())
}

// Compare returns an error unless both logs have the same batches.
func (l Log) Compare(other Log) error {
	for i := range min(len(l), len(other)) {
		if !bytes.Equal(l[i], other[i]) {
			return fmt.Errorf("one has %s, and the other %s", describe(l[i]), describe(other[i]))
		}
	}
	if len(l) != len(other) {
		return fmt.Errorf("one ends at %d, and the other at %d", l.End(), other.End())
	}
	return nil
}

// CompareLatest is Compare for compacted logs. Each replica compacts at its own time, so only the latest values must be the same.
func (l Log) CompareLatest(other Log) error {
	if l.End() != other.End() {
		return fmt.Errorf("one ends at %d, and the other at %d", l.End(), other.End())
	}
	ours, err := l.latest()
	if err != nil {
		return err
	}
	theirs, err := other.latest()
	if err != nil {
		return err
	}
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(ours)), slices.Sorted(maps.Keys(theirs))) {
		if ours[key] != theirs[key] {
			return fmt.Errorf("for the key %q, one has %v, and the other %v", key, ours[key], theirs[key])
		}
	}
	return nil
}

// keyValue is the value of a key.
type keyValue struct {
	offset, timestamp int64
	epoch             int32
	value             string
	exists            bool // false for a tombstone
}

func (v keyValue) String() string {
	if !v.exists {
		return "no value"
	}
	return fmt.Sprintf("%q at offset %d in epoch %d with time %d", v.value, v.offset, v.epoch, v.timestamp)
}

// latest returns the last committed value of each key that is not deleted. Markers count as records.
func (l Log) latest() (map[string]keyValue, error) {
	latest := map[string]keyValue{}
	commits := map[int64]bool{} // whether the next marker of a producer is a commit
	for _, b := range slices.Backward(l) {
		if b.IsControl() && b.Count() > 0 {
			marker, isMarker, err := record.ParseMarker(b)
			if err != nil {
				return nil, err
			}
			commits[b.ProducerID()] = isMarker && marker.Type == record.ControlCommit
		}
		if b.IsTransactional() && !b.IsControl() && !commits[b.ProducerID()] {
			continue
		}
		for r, err := range b.Records(maxFileSize) {
			if err != nil {
				return nil, err
			}
			v := keyValue{offset: b.Offset(r), timestamp: b.Timestamp(r), epoch: b.LeaderEpoch(), value: string(r.Value), exists: r.Value != nil}
			if later, has := latest[string(r.Key)]; !has || later.offset < v.offset {
				latest[string(r.Key)] = v
			}
		}
	}
	maps.DeleteFunc(latest, func(_ string, v keyValue) bool { return !v.exists })
	return latest, nil
}
