package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// storedRecord identifies a record or a committed offset.
type storedRecord struct {
	log    string // topic and partition, as in the name of its folder
	offset int64  // 0 for a committed offset, because its client does not learn where it is stored
	value  string
}

func logName(topic string, partition int) string { return fmt.Sprint(topic, "-", partition) }

func storedData(r *kgo.Record) storedRecord {
	return storedRecord{logName(r.Topic, int(r.Partition)), r.Offset, string(r.Value)}
}

// storedCommit identifies a committed offset by its group. Each group commits only once.
func storedCommit(group string) storedRecord {
	return storedRecord{log: logName(offsetsTopic, offsetsPartition(group)), value: group}
}

type recordSet map[storedRecord]bool

// without returns the records that another set lacks.
func (s recordSet) without(other recordSet) recordSet {
	rest := maps.Clone(s)
	maps.DeleteFunc(rest, func(r storedRecord, _ bool) bool { return other[r] })
	return rest
}

// String names the number of records of each log, and the first one.
func (s recordSet) String() (text string) {
	byLog := map[string][]storedRecord{}
	for r := range s {
		byLog[r.log] = append(byLog[r.log], r)
	}
	for _, log := range slices.Sorted(maps.Keys(byLog)) {
		first := slices.MinFunc(byLog[log], func(a, b storedRecord) int {
			return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(a.value, b.value))
		})
		text += fmt.Sprintf("\n%s: %d, such as %q at offset %d", log, len(byLog[log]), first.value, first.offset)
	}
	return text
}

// recordsOnDisks reads the segments of some topics. The brokers may run.
func recordsOnDisks(t *testing.T, topics []string, members ...*harness.Member) recordSet {
	t.Helper()
	held := recordSet{}
	for _, m := range members {
		for _, log := range replicaDirs(t, m, topics...) {
			for _, r := range recordsInLog(t, log) {
				stored := storedRecord{filepath.Base(log), r.Offset, string(r.Value)}
				var commit kmsg.OffsetCommitKey
				if r.Key != nil { // only committed offsets have keys
					require(t, "decode a committed offset", commit.ReadFrom(r.Key))
					stored = storedCommit(commit.Group)
				}
				held[stored] = true
			}
		}
	}
	return held
}

// recordsInLog leaves out a batch that is cut.
func recordsInLog(t *testing.T, log string) (records []*kgo.Record) {
	t.Helper()
	for _, segment := range glob(t, log, "*.log") {
		data, err := os.ReadFile(segment)
		if errors.Is(err, fs.ErrNotExist) { // a follower has truncated its log
			continue
		}
		require(t, "read a segment", err)
		batches, err := splitBatches(data)
		require(t, "split "+segment, err)
		decoded, err := logView{batches: batches}.records()
		require(t, "decode "+segment, err)
		records = append(records, decoded...)
	}
	return records
}

// diskBook knows which records a cluster must have: all acknowledged ones, except those whose last replica a fault has destroyed.
type diskBook struct {
	mu    sync.Mutex
	acked recordSet
	acks  map[string]int // by log; it also counts the records that are gone
}

func newDiskBook() *diskBook { return &diskBook{acked: recordSet{}, acks: map[string]int{}} }

func (b *diskBook) acknowledge(r storedRecord) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.acked[r] = true
	b.acks[r.log]++
}

func (b *diskBook) acknowledged() recordSet {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.acked)
}

func (b *diskBook) counts() map[string]int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.acks)
}

// audit compares the acknowledged records with those that read returns. destroyed are the records that were only on the
// damaged part of a disk. It returns the missing records that were destroyed, and those that are lost without that excuse.
// It reports each missing record only once.
func (b *diskBook) audit(destroyed recordSet, read func(acked recordSet) recordSet) (excused, lost recordSet) {
	acked := b.acknowledged()
	missing := acked.without(read(acked))
	b.mu.Lock()
	defer b.mu.Unlock()
	b.acked = b.acked.without(missing)
	lost = missing.without(destroyed)
	return missing.without(lost), lost
}

// TestDiskBookFinds checks that only the destruction of its last replica excuses a missing record.
func TestDiskBookFinds(t *testing.T) {
	kept, changed, moved, gone := storedRecord{"t-0", 0, "a"}, storedRecord{"t-0", 1, "b"}, storedRecord{"t-0", 2, "c"}, storedRecord{"t-0", 4, "d"}
	commit := storedCommit("g")
	b := newDiskBook()
	for _, r := range []storedRecord{kept, changed, moved, gone, commit} {
		b.acknowledge(r)
	}
	read := func(recordSet) recordSet { return recordSet{kept: true, {"t-0", 1, "x"}: true, {"t-0", 3, "c"}: true} }
	excused, lost := b.audit(recordSet{gone: true}, read)
	if !maps.Equal(excused, recordSet{gone: true}) || !maps.Equal(lost, recordSet{changed: true, moved: true, commit: true}) {
		t.Errorf("excused:%v\nlost:%v\nwant only d excused, and b, c and g lost", excused, lost)
	}
	if _, lost := b.audit(nil, read); len(lost) > 0 {
		t.Errorf("the next audit reports again:%v", lost)
	}
}
