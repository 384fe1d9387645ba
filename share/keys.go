package share

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// The state machine of an ordered queue must know a record's key before the record is delivered. This file reads the keys from
// the log, and passes their hashes to the state machine. The state machine asks for keys with a machine.Lookup: NeedsKeys is
// set, and KeysFrom is the first offset whose key it lacks.

// The keys of one read must fit into memory. A read is allowed one key for every freeBytesPerKey bytes of free memory, but
// always at least minKeys keys.
const (
	freeBytesPerKey = 512
	minKeys         = 16
)

// addKeys reads the keys from lookup.KeysFrom on, and passes them to the state machine. The caller holds f.mu,
// and must call partition.step later, which starts the work that the new keys have made due.
func (f *finder) addKeys(lookup *machine.Lookup, rules *queue.Rules) error {
	log, err := f.leadership.Log()
	if err != nil {
		return err
	}
	k := keyRunsPool.Get().(*keyRuns)
	defer keyRunsPool.Put(k)
	maxKeys := max(f.memory.Left()/freeBytesPerKey, minKeys)
	*k = keyRuns{runs: k.runs[:0], hashes: k.hashes[:0], next: lookup.KeysFrom, maxKeys: maxKeys}
	err = f.reader.readKeys(log, lookup, rules, k)
	if err != nil && len(k.runs) == 0 { // if some keys were read, use them; the next read meets the error again
		if errors.Is(err, kerr.OffsetOutOfRange) && log.StartOffset() > lookup.KeysFrom {
			return nil // retention has just deleted the records
		}
		return err
	}
	f.events.endKeyRead(lookup, k.runs)
	return nil
}

// keysAhead is the number of undelivered records whose keys readKeysAhead reads.
const keysAhead = 20_000

// readKeysAhead reads the keys of roughly the next keysAhead undelivered records, so that Peek can show which keys block the most
// records. readKeysAhead does nothing in a queue without order, and leaves errors to the next fetch.
func (f *finder) readKeysAhead() {
	hasNewKeys := false
	// The loop normally ends when the queue wants no more keys. maxReads ends it if the reads find few records.
	const maxReads = 2 * keysAhead / queue.KeysPerRead
	for range maxReads {
		if !f.memory.isPlentiful() {
			break
		}
		ok := f.readNextKeys()
		if !ok {
			break
		}
		hasNewKeys = true
	}
	if hasNewKeys {
		f.events.step()
	}
}

// readNextKeys reads the keys of the next records. It returns false if the queue wants no more keys, or after an error.
func (f *finder) readNextKeys() (ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	lookup, rules := f.events.beginKeyRead(keysAhead)
	if !lookup.NeedsKeys {
		return false
	}
	nextChangeNumber := f.downloadWait.beforeRead() // the read may start a download from tiered storage, whose end must not be missed
	err := f.addKeys(&lookup, rules)
	f.downloadWait.afterRead(nextChangeNumber, err)
	return err == nil
}
