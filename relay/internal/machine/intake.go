package machine

import (
	"errors"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file reads what producers have appended to a relay partition, and passes each record to intake.apply (intake_apply.go).
//
// The intake skips the control batches in which the relay stores its state.
//
// Reading a pending record again later means decompressing its whole batch. So the intake moves pending records out of large
// batches: it appends them again, in small control batches (intake_moves.go).

// errEnough ends a loop over batches when the work of one Step is done.
var errEnough = errors.New("enough for one step")

// intake reads the records of producers as a read_committed consumer does, and applies them to the state.
type intake struct {
	log      Log
	limits   Limits
	state    *state.State // its Position is the offset of the next record to read, and its Records are the pending ones
	journal  *journal
	payloads *payloads
	router   *router
	dedup    *dedup

	budget int           // the work that is left in this Step, in bytes
	parsed []incoming    // the next records of the batch that is being read
	toMove []plannedMove // the records to move at the end of intake.read
}

// read applies the next records below the last stable offset, which is the parameter stable.
func (in *intake) read(stable, nowMS int64, e *Effects) error {
	in.budget = in.limits.WorkBytes
	in.journal.skipOwn()
	for in.state.Position < stable && in.budget > 0 {
		if err := in.readBatches(stable, nowMS); err != nil && !errors.Is(err, errEnough) {
			return err
		}
		in.journal.skipOwn()
	}
	clear(in.parsed[:cap(in.parsed)]) // the entries would keep their batches in memory
	if in.state.Position < stable {
		e.wakeAt(nowMS) // records are left, so the next Step is due at once
	}
	return in.moveOutOfLargeBatches(nowMS)
}

// readBatches reads one range of batches from the read position on. It skips control batches and
// aborted transactions.
func (in *intake) readBatches(stable, nowMS int64) error {
	from := in.state.Position
	// If the last Step has stopped inside a producer's batch, go on with the cached, decompressed copy of that batch. A batch that
	// has not been begun (from == cached.base) takes the path below, which checks whether its transaction was aborted.
	cached := in.payloads.cache.find(from)
	isProducerBatch := cached != nil && !cached.hasMovedRecords // the cache has producers' batches, and batches of moved records
	if isProducerBatch && from > cached.base {
		return in.readRecords(cached, nowMS)
	}
	filter := committedFilter{log: in.log, from: from}
	return in.payloads.readBatches(from, stable, in.budget, func(buf []byte, b record.Batch) error {
		skip, err := filter.skips(b, buf)
		if err != nil {
			return err
		}
		if in.budget <= 0 {
			return errEnough
		}
		in.journal.bytesSinceCheckpoint += int64(len(b))
		if skip {
			in.budget -= len(b)
			in.state.Position = record.EntryEnd(b)
			return nil
		}
		batch, err := in.payloads.add(b)
		if err != nil {
			return err
		}
		return in.readRecords(batch, nowMS)
	})
}

// incoming is a record with its parsed headers.
type incoming struct {
	message
	headers header.Values
	id      state.ID
	valid   bool // the record is readable, and the relay's settings allow its headers
}

// readRecords applies the records of a batch from the position on.
func (in *intake) readRecords(batch *indexedBatch, nowMS int64) error {
	in.dedup.readMS = batch.appendMS // tells dedup up to which append time the log is read
	for in.state.Position < batch.end {
		if err := in.parseNext(batch); err != nil {
			return err
		}
		for i := range in.parsed {
			if in.budget <= 0 {
				return errEnough
			}
			r := &in.parsed[i]
			in.budget -= in.router.cost(r.size())
			if err := in.apply(r, len(batch.payload), nowMS); err != nil {
				return err
			}
			in.state.Position = r.location + 1 // location is the record's offset
			if batch.broken {                  // an unreadable batch is presented as one record, which stands for all its offsets
				in.state.Position = batch.end
			}
			if err := in.journal.saveIfFull(nowMS); err != nil {
				return err
			}
		}
	}
	return nil
}

// parseNext reads the next few records of a batch into in.parsed. It takes several so that the index entries of their ids can be
// loaded into the processor's cache together. Single lookups would wait for one cache miss after the other.
func (in *intake) parseNext(batch *indexedBatch) error {
	first := max(in.state.Position, batch.base)
	count := int(min(batch.end-first, state.PrefetchGroup))
	if batch.broken {
		count = 1
	}
	in.parsed = slices.Grow(in.parsed[:0], count)[:count]
	ids := make([]state.ID, 0, state.PrefetchGroup)
	for i := range in.parsed {
		r := &in.parsed[i]
		err := batch.readMessage(first+int64(i), &r.message)
		if err != nil {
			return err
		}
		r.headers, err = header.Parse(r.Record)
		r.valid = !batch.broken && err == nil && r.headers.Allowed(r.appendMS, in.router.settings) == nil
		r.id = state.IDOf(r.headers.ID)
		if r.headers.ID != nil {
			ids = append(ids, r.id)
		}
	}
	in.state.Records.Prefetch(ids)
	return nil
}
