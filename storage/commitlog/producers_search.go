package commitlog

import (
	"bytes"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// A log remembers the last five batches of each producer, to recognise retries. A producer snapshot stores only the last
// one, so the other four are unknown after a restart. Kafka then refuses a retry of one of them as out of order. Some
// clients react by sending the batch with a new epoch, so the log gets it twice.
//
// To avoid that, this file searches the log for the earlier batches when a retry needs them. The search goes backwards from
// the snapshot, one window of offsets at a time. A producerstate.Search has its progress: Before is the offset down to which
// it has read, and Left is how many more batches it may read. Setting Left to 0 ends the search.

// searchWindow is the number of offsets that one step of the search reads.
const searchWindow = 1024

// check validates a batch against its producer's state, and returns the earlier batch if b is a retry. Unlike
// producerstate.State.Check, it also finds duplicates that the snapshot has left out. The caller holds mu.
func (p *Producers) check(b record.Batch, o record.Origin) (*producerstate.CachedBatch, error) {
	// Batches that a mirror has copied may have the same producer id, but belong to another producer. Remove them from the state of
	// that id, so that b is not compared with them. b itself is no such batch: the mirror does not call check.
	p.forgetMirrored(b.ProducerID())
	dup, err := p.state.Check(b, o)
	if err == nil {
		return dup, nil
	}
	mayBeForgottenRetry := o == record.Client && p.state.NeedsSearch(b) // b is older than the producer's known batches
	if !mayBeForgottenRetry {
		return dup, err
	}
	for p.state.NeedsSearch(b) { // it also turns false when the search has ended
		if err := p.searchStep(p.state.Search()); err != nil {
			return nil, p.status.storageError("search for a duplicate", err)
		}
	}
	p.forgetMirrored(b.ProducerID()) // the search may have found copied batches
	return p.state.Check(b, o)
}

// searchStep adds the batches of the next window to the state. The start of the log or a damaged
// batch ends the search.
func (p *Producers) searchStep(search *producerstate.Search) error {
	firstOffset := p.segments.list()[0].base
	if search.Before <= firstOffset {
		search.Left = 0
		return nil
	}
	// A batch has at least one offset, so a window of search.Left offsets has at most that many batches.
	from := max(firstOffset, search.Before-int64(min(searchWindow, search.Left)))
	reached := from
	read := 0
	var headers []record.Batch // only the header of each batch
	err := p.segments.eachBatch(from, search.Before, func(_ *segment, h header, headerBytes record.Batch) error {
		reached = min(reached, h.base) // the first batch may begin before the window
		read++
		if h.magic >= 2 && headerBytes.HasProducerID() {
			headers = append(headers, bytes.Clone(headerBytes))
		}
		return nil
	})
	if errors.Is(err, kerr.CorruptMessage) {
		search.Left = 0
		return nil
	}
	if err != nil {
		return err
	}
	for _, b := range slices.Backward(headers) {
		p.state.AddEarlier(b) // it needs the newest batch first
	}
	search.Before = reached
	search.Left -= max(read, 1) // an empty window, in a gap of a compacted log, costs a read, too
	return nil
}
