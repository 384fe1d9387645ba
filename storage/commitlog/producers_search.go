package commitlog

import (
	"bytes"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// This file finds retried batches that a producer snapshot has left out. Kafka refuses them as out of
// order. Some clients then send them with a new epoch, so the log gets them twice.

const (
	// maxSearchedBatches limits one search, because appends wait for it.
	maxSearchedBatches = 20_000
	// firstSearchWindow is the number of offsets that a search reads first. Each further window is twice as large.
	firstSearchWindow = 64
)

var errSearchLimit = errors.New("the search has read too many batches")

// check is producerstate.State.Check, but it also finds duplicates that the snapshot has left out.
// The caller holds mu.
func (p *Producers) check(b record.Batch, o record.Origin) (*producerstate.CachedBatch, error) {
	dup, err := p.state.Check(b, o)
	if err == nil || o != record.Client {
		return dup, err
	}
	before, missing := p.state.MissingBefore(b)
	if !missing {
		return nil, err
	}
	if err := p.addEarlierBatches(b, before); err != nil {
		return nil, p.status.storageError("search for a duplicate", err)
	}
	return p.state.Check(b, o)
}

// addEarlierBatches searches the log backwards from an offset, and adds the batches of retry's producer
// to the state. It stops when the state can decide whether retry is a duplicate.
func (p *Producers) addEarlierBatches(retry record.Batch, before int64) error {
	first, left := p.segments.list()[0].base, maxSearchedBatches
	for window := int64(firstSearchWindow); before > first; window *= 2 {
		from := before - min(window, before-first)
		var found []record.Batch
		err := p.segments.eachBatch(from, before, func(_ *segment, h header, head record.Batch) error {
			if left--; left < 0 {
				return errSearchLimit
			}
			// A batch that begins before from belongs to the next window.
			if h.magic >= 2 && h.base >= from && head.ProducerID() == retry.ProducerID() {
				found = append(found, bytes.Clone(head))
			}
			return nil
		})
		if errors.Is(err, errSearchLimit) || errors.Is(err, kerr.CorruptMessage) {
			break // found lacks the end of the window
		}
		if err != nil {
			return err
		}
		for _, b := range slices.Backward(found) {
			p.state.AddEarlier(b)
		}
		if _, missing := p.state.MissingBefore(retry); !missing {
			return nil
		}
		before = from
	}
	p.state.MarkComplete(retry.ProducerID())
	return nil
}
