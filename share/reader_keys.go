package share

import (
	"hash/maphash"
	"sync"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file reads the keys of records from the log, for an ordered queue. One read gets about queue.KeysPerRead keys, and keeps
// only their hashes.

const (
	// maxBytesPerKeyRead limits the bytes of batches in one read. A read runs within a fetch, which must soon check its session again.
	maxBytesPerKeyRead = 8 << 20
	// readsPerBatch limits into how many reads a batch with very many records is split. Each read may have to decode the
	// whole batch again, because the cache of decoded batches may have dropped it.
	readsPerBatch = 64
)

// keyRuns collects the result of one read. A run is a range of offsets of one kind: they have hashes, they are skipped, or their batch
// cannot be decoded (Unreadable). Each run begins where the previous one ends.
type keyRuns struct {
	runs    []queue.KeyRun
	hashes  []uint64 // the array that the Hashes of all runs point into
	next    int64    // the offset after the last run
	maxKeys int64    // the number of keys for which the broker has memory
}

var keyRunsPool = sync.Pool{New: func() any { return new(keyRuns) }}

// readKeys reads keys into k, which must be empty, with k.next at lookup.KeysFrom. After an error, k has the keys that were read
// before it.
//
// The read aims at queue.KeysPerRead offsets, or fewer if memory is short. It ends early at the end of the log, or after
// maxBytesPerKeyRead.
func (rd *logReader) readKeys(log *commitlog.Log, lookup *machine.Lookup, rules *queue.Rules, k *keyRuns) error {
	rd.begin(log, lookup, rules)
	sc := &rd.scanner
	// The scanner's cursor is its position in the log. Keys are read ahead of the deliveries, so they have their own cursor.
	deliveryCursor := sc.cursor
	sc.cursor = rd.keyCursor
	defer func() {
		rd.keyCursor = sc.cursor
		sc.cursor = deliveryCursor
		rd.finish()
	}()
	end := lookup.KeysFrom + min(queue.KeysPerRead, k.maxKeys) // a target; keysToTake may go beyond it in a large batch
	bytes := 0
	for k.next < min(end, lookup.LogEnd) && bytes < maxBytesPerKeyRead {
		offsetsLeft := end - k.next
		b, ok, err := sc.seek(k.next, offsetsLeft)
		if err != nil {
			return err
		}
		if !ok {
			return nil
		}
		k.skipTo(b.first)
		skip, err := rd.skips(&b) // the batch may have nothing to deliver, as in an aborted transaction
		if err != nil {
			return err
		}
		if skip {
			k.skipTo(b.last + 1)
		} else {
			records, err := rd.decoder.decode(sc)
			if err != nil {
				return err
			}
			if records == nil {
				k.runs = append(k.runs, queue.KeyRun{Range: Range{First: k.next, Last: b.last}, Unreadable: true})
				return nil
			}
			k.addBatch(records, b.last, k.keysToTake(records, offsetsLeft))
			bytes += max(b.size, records.Bytes())
		}
		sc.setCursor(k.next)
	}
	return nil
}

// keysToTake returns how many keys to take from a batch while the read still has offsetsLeft offsets to cover. That is normally one
// for each of them. From a very large batch it is more, so that the batch needs at most readsPerBatch reads if memory allows.
func (k *keyRuns) keysToTake(records *record.Decoded, offsetsLeft int64) int64 {
	shareOfBatch := int64(records.Len() / readsPerBatch)
	return min(max(offsetsLeft, shareOfBatch), k.maxKeys)
}

// addBatch adds the keys of at most limit records of a batch, whose last offset is last.
func (k *keyRuns) addBatch(records *record.Decoded, last, limit int64) {
	for r := range records.From(k.next) {
		if limit == 0 {
			return
		}
		limit--
		k.add(r.Offset, hashKey(r.Key))
	}
	k.skipTo(last + 1) // compaction may have removed the last records of the batch
}

// add adds the key of a record. It extends the last run if that has keys and ends just before the record.
func (k *keyRuns) add(offset int64, hash uint64) {
	k.skipTo(offset)
	if n := len(k.runs); n == 0 || k.runs[n-1].Hashes == nil {
		k.runs = append(k.runs, queue.KeyRun{Range: Range{First: offset}})
	}
	k.hashes = append(k.hashes, hash)
	run := &k.runs[len(k.runs)-1]
	run.Last = offset
	run.Hashes = k.hashes[len(k.hashes)-int(run.Len()):] // the last run has the last hashes, one for each of its offsets
	k.next = offset + 1
}

// skipTo adds the offsets below end as offsets without a record.
func (k *keyRuns) skipTo(end int64) {
	if end > k.next {
		k.runs = append(k.runs, queue.KeyRun{Range: Range{First: k.next, Last: end - 1}, Skip: true})
		k.next = end
	}
}

// keySeed is secret, so that no producer can choose keys that have the same hash.
var keySeed = maphash.MakeSeed()

// hashKey returns the hash of a key for queue.KeyRun. 0 is reserved for a record without a key.
func hashKey(key []byte) uint64 {
	if key == nil {
		return 0
	}
	return max(maphash.Bytes(keySeed, key), 1)
}
