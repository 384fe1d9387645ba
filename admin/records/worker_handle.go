package records

import (
	"context"
	"errors"
	"fmt"
	"math"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file passes the fetched records to Worker.Handle, and acknowledges them. The requests use w.lingerCtx, which outlives ctx by a few
// seconds. So an interrupted worker can still acknowledge or give back records.

// handleAll handles the records of one share fetch. It accepts those that it has handled, and gives the others back to the broker.
// Handle may block, so it runs in another goroutine, while this one renews the locks of the records.
func (w *Worker) handleAll(ctx context.Context, s *shareSession, f *fetched) error {
	handler := fetchHandler{worker: w, fetched: f, topicNames: w.names, recordsLeft: math.MaxInt64}
	if w.Max > 0 {
		handler.recordsLeft = w.Max - w.handledTotal
	}
	result := make(chan error, 1)
	go func() { result <- handler.run(ctx) }()
	err := w.renewUntil(ctx, result, s, f)
	ack, handled := f.finish()
	_ = w.acknowledge(s, ack, handled) // acknowledge reports a failure through w.Unacknowledged
	if f.holdsRecords() {
		// Give the records back by closing the session. An acknowledgement of the type "release" would count as a failure, and
		// delay their next delivery.
		closing, cancel := context.WithTimeout(w.lingerCtx, w.Timeout)
		defer cancel()
		s.close(closing)
	}
	if errors.Is(err, errStopped) {
		return nil
	}
	return err
}

// errStopped ends the fetchHandler before the last record. It is no failure.
var errStopped = errors.New("the records were given back")

const (
	// handleGrace is how long Handle may still take after the context has ended.
	handleGrace = time.Second
	// A worker renews its locks renewalsPerLock times within their duration, but leaves at least minRenewalInterval in between.
	renewalsPerLock    = 3
	minRenewalInterval = 100 * time.Millisecond
)

// renewUntil renews the locks of the records until the result of the fetchHandler arrives, and returns that result. If ctx ends, it
// waits for at most handleGrace more, and then returns nil.
func (w *Worker) renewUntil(ctx context.Context, result <-chan error, s *shareSession, f *fetched) error {
	renewal := time.NewTicker(max(s.lockDuration/renewalsPerLock, minRenewalInterval))
	defer renewal.Stop()
	interrupted := ctx.Done()
	var graceOver <-chan time.Time // nil until ctx has ended
	for {
		select {
		case err := <-result:
			return err
		case <-interrupted:
			interrupted = nil // so that this case runs only once
			graceOver = time.After(handleGrace)
		case <-graceOver:
			return nil
		case <-renewal.C:
			if renewed := w.tryRenew(s, f); !renewed { // the locks will expire, and other workers will get the records
				renewal.Stop()
				f.stop()
			}
		}
	}
}

// tryRenew reports whether it could renew the locks of the unhandled records.
func (w *Worker) tryRenew(s *shareSession, f *fetched) bool {
	if !s.canRenew {
		return false
	}
	ack, handled := f.takeRenewal()
	return w.acknowledge(s, ack, handled) == nil
}

// acknowledge sends an acknowledgement, and adds the records that it accepts to w.handledTotal.
func (w *Worker) acknowledge(s *shareSession, a acknowledgement, handled int64) error {
	w.handledTotal += handled
	ctx, cancel := context.WithTimeout(w.lingerCtx, w.Timeout)
	defer cancel()
	lost, err := s.acknowledge(ctx, a)
	if lost > 0 {
		w.Unacknowledged(lost, err)
	}
	return err
}

// fetchHandler calls Worker.Handle for the records of one fetch, and marks its progress for the next acknowledgement.
type fetchHandler struct {
	worker      *Worker
	fetched     *fetched
	topicNames  map[[16]byte]string // the worker's map at the time of the fetch; the worker may replace its own meanwhile
	recordsLeft int64               // until Worker.Max is reached
}

func (h *fetchHandler) run(ctx context.Context) error {
	for _, acq := range h.fetched.all {
		if err := h.handlePartition(ctx, acq); err != nil {
			return err
		}
	}
	return nil
}

func (h *fetchHandler) handlePartition(ctx context.Context, acq *acquiredRecords) error {
	first, end := h.fetched.bounds(acq)
	topic := h.topicNames[acq.topicID]
	wholeBytes, offsetAfterWhole, err := wholeBatches(acq.recordBatches)
	if err != nil { // the first batch is damaged
		if ctx.Err() != nil {
			return errStopped
		}
		return &dataError{fmt.Errorf("partition %d of topic %s after offset %d: %w", acq.partition, topic, first, err)}
	}
	// The response may end inside a batch. The records of that batch are not handled, and so are given back.
	if isCutOff := len(wholeBytes) < len(acq.recordBatches); isCutOff {
		end = min(end, offsetAfterWhole)
	}
	c := Chunk{Topic: topic, Partition: acq.partition, Batches: wholeBytes}
	deliver := func(records []*kgo.Record) error { return h.handleRecords(ctx, acq, records) }
	if err := h.worker.Reader.decode(ctx, c, first, end, deliver); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return errStopped
	}
	// The remaining offsets have no record to handle, for example after compaction. They are acknowledged as gaps.
	h.fetched.markGapsBefore(acq, end)
	return nil
}

func (h *fetchHandler) handleRecords(ctx context.Context, acq *acquiredRecords, records []*kgo.Record) error {
	for _, r := range records {
		isAcquired, stopped := h.fetched.lookUp(acq, r.Offset)
		if stopped || h.recordsLeft == 0 || ctx.Err() != nil {
			return errStopped
		}
		if !isAcquired { // a broker sends whole batches, also if the worker has acquired only some of their records
			continue
		}
		if err := h.worker.Handle(r); err != nil {
			if !errors.Is(err, syscall.EPIPE) { // a closed pipe is not the record's fault
				h.fetched.markFailed(acq, r.Offset)
			}
			return err
		}
		h.recordsLeft--
		h.fetched.markHandled(acq, r.Offset)
	}
	return nil
}
