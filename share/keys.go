package share

import (
	"errors"
	"hash/maphash"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

const (
	// keysAhead is the number of records that readKeysAhead lets wait.
	keysAhead = 20_000
	// maxKeyBytes ends a read of keys, so that the fetch soon looks at its session again.
	maxKeyBytes = 8 << 20
	// readsPerBatch limits the reads of keys from one batch, because the cache may lose it between them.
	readsPerBatch = 64
	// A read takes one key for each freeBytesPerKey of free memory, but it may always take minKeys.
	freeBytesPerKey = 512
	minKeys         = 16
)

// keySeed is secret, so that no producer can choose keys that have the same hash.
var keySeed = maphash.MakeSeed()

// hashKey returns the hash of a key for queue.KeyRun.
func hashKey(key []byte) uint64 {
	if key == nil {
		return 0
	}
	return max(maphash.Bytes(keySeed, key), 1)
}

// keyRuns collects the keys of consecutive offsets.
type keyRuns struct {
	runs   []queue.KeyRun
	hashes []uint64 // of all runs
	next   int64    // the offset after the last run
	room   int64    // the broker has memory for so many keys
}

var keyRunsPool = sync.Pool{New: func() any { return new(keyRuns) }}

// skipTo adds the offsets below end as offsets without a record.
func (k *keyRuns) skipTo(end int64) {
	if end > k.next {
		k.runs = append(k.runs, queue.KeyRun{Range: Range{First: k.next, Last: end - 1}, Skip: true})
		k.next = end
	}
}

func (k *keyRuns) add(offset int64, hash uint64) {
	k.skipTo(offset)
	if n := len(k.runs); n == 0 || k.runs[n-1].Hashes == nil {
		k.runs = append(k.runs, queue.KeyRun{Range: Range{First: offset}})
	}
	k.hashes = append(k.hashes, hash)
	run := &k.runs[len(k.runs)-1]
	run.Last = offset
	run.Hashes = k.hashes[len(k.hashes)-int(run.Len()):]
	k.next = offset + 1
}

// addBatch adds the keys of at most limit records of a batch.
func (k *keyRuns) addBatch(records *record.Decoded, last, limit int64) {
	for r := range records.From(k.next) {
		if limit == 0 {
			return
		}
		limit--
		k.add(r.Offset, hashKey(r.Key))
	}
	k.skipTo(last + 1)
}

// readKeys reads the keys that a asks for. After an error, k has those before the error.
func (rd *logReader) readKeys(log *commitlog.Log, a *machine.Acquirable, rules *queue.Rules, k *keyRuns) error {
	rd.begin(log, a, rules)
	w := &rd.walker
	w.cursor, rd.keyCursor = rd.keyCursor, w.cursor
	defer func() {
		w.cursor, rd.keyCursor = rd.keyCursor, w.cursor
		rd.finish()
	}()
	end := a.KeysFrom + min(queue.KeysPerRead, k.room)
	for bytes := 0; k.next < min(end, a.LogEnd) && bytes < maxKeyBytes; {
		wanted := end - k.next
		b, ok, err := w.seek(k.next, wanted)
		if err != nil || !ok {
			return err
		}
		k.skipTo(b.first)
		skip, err := rd.skips(&b)
		if err != nil {
			return err
		}
		if skip {
			k.skipTo(b.last + 1)
		} else {
			records, err := rd.decoder.decode(w)
			if err != nil {
				return err
			}
			if records == nil {
				k.runs = append(k.runs, queue.KeyRun{Range: Range{First: k.next, Last: b.last}, Unreadable: true})
				return nil
			}
			k.addBatch(records, b.last, min(max(wanted, int64(records.Len()/readsPerBatch)), k.room))
			bytes += max(b.size, records.Bytes())
		}
		w.setCursor(k.next)
	}
	return nil
}

// addKeys gives the machine the keys that a asks for. The caller holds p.acquiring, and calls step later.
func (p *partition) addKeys(a *machine.Acquirable, rules *queue.Rules) error {
	log, err := p.leadership.Log()
	if err != nil {
		return err
	}
	k := keyRunsPool.Get().(*keyRuns)
	defer keyRunsPool.Put(k)
	*k = keyRuns{runs: k.runs[:0], hashes: k.hashes[:0], next: a.KeysFrom, room: max(p.m.memory.Left()/freeBytesPerKey, minKeys)}
	if err := p.reader.readKeys(log, a, rules, k); err != nil && len(k.runs) == 0 { // else the next read gets the error
		if errors.Is(err, kerr.OffsetOutOfRange) && log.StartOffset() > a.KeysFrom {
			return nil // retention has just deleted the records
		}
		return err
	}
	p.apply(func(m *stateMachine) { m.AddKeys(a, k.runs, p.input()) })
	return nil
}

// readKeysAhead reads keys until about keysAhead records are available or behind their keys. So a report can
// show which keys hold up the most. It does nothing in a queue without order. It leaves errors to the next fetch.
func (p *partition) readKeysAhead() {
	read := false
	for range 2 * keysAhead / queue.KeysPerRead {
		if !p.m.memory.isPlentiful() || !p.readNextKeys() {
			break
		}
		read = true
	}
	if read {
		p.step()
	}
}

func (p *partition) readNextKeys() (ok bool) {
	p.acquiring.Lock()
	defer p.acquiring.Unlock()
	var in machine.Input
	var a machine.Acquirable
	p.apply(func(m *stateMachine) {
		in = p.input()
		a = m.KeysWanted(keysAhead, in)
	})
	if !a.NeedsKeys {
		return false
	}
	read := p.storeWait.begin()
	err := p.addKeys(&a, in.Rules)
	p.storeWait.end(read, err)
	return err == nil
}
