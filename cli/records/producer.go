package records

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// producer writes records to one topic.
type producer struct {
	cmd       *cobra.Command
	cl        *client.Client
	topic     string
	limit     int // the largest record that the topic accepts
	timeout   time.Duration
	verbose   bool
	onWritten func(r *kgo.Record, latency time.Duration) // may be nil

	rules      topicRules
	compresses bool

	room    *budget.Weighted // limits the bytes of the records in flight
	written atomic.Int64
	lost    atomic.Int64 // the number of records that have failed
	failed  chan error   // gets the first error
	// blamed is the error of the first failed record that breaks a rule of the topic. The other records of its batch fail with it.
	blamed atomic.Pointer[error]
}

const (
	// maxBuffered is the most bytes of records that are in flight at the same time.
	maxBuffered = 64 << 20
	// defaultMaxMessage is Kafka's default of max.message.bytes.
	defaultMaxMessage = 1048588
	// largestRecord is the size of the largest record that fits into a request of 1 GiB.
	largestRecord = 1<<30 - 1<<20
)

// run writes the records of the input. It uses two contexts:
//
//   - "reading" ends at a signal such as Ctrl-C. No further input is read then.
//   - "writing" outlasts the signal, so that the records that were already read are still written. Only p.watch aborts it.
func (p *producer) run(reading context.Context, input <-chan inputRecord) error {
	writing, abort := context.WithCancelCause(context.WithoutCancel(reading))
	defer abort(nil)
	go p.watch(reading, writing, abort)
	failure := p.writeAll(reading, writing, input)
	_ = p.cl.Flush(writing) // fails only if it is aborted
	select {
	case err := <-p.failed: // a record may have failed during the flush
		if failure == nil {
			failure = err
		}
	default:
	}
	if blamed := p.blamed.Load(); blamed != nil && errors.Is(failure, kerr.InvalidRecord) {
		failure = *blamed
	}
	if context.Cause(writing) != nil { // an abort makes the waiting records fail, so report its cause instead of their errors
		failure = context.Cause(writing)
	}
	if failure == nil {
		return nil
	}
	failure = p.addSizeAdvice(failure)
	if p.written.Load()+p.lost.Load() > 0 {
		return fmt.Errorf("%w (%s written before)", failure, text.Count(p.written.Load(), "record"))
	}
	return failure
}

// writeAll writes records until the input ends, a record fails, or one of the contexts ends.
func (p *producer) writeAll(reading, writing context.Context, input <-chan inputRecord) error {
	for {
		select {
		case next, more := <-input:
			if !more {
				return nil
			}
			if next.err != nil {
				return next.err
			}
			p.write(writing, next)
		case err := <-p.failed:
			return err
		case <-reading.Done():
			return nil
		case <-writing.Done(): // run reports the cause
			return nil
		}
	}
}

func (p *producer) write(ctx context.Context, n inputRecord) {
	began := time.Now()
	if ctx.Err() != nil {
		return // the writing is aborted, and run reports the cause
	}
	size, err := p.room.Acquire(ctx, int64(len(n.record.Key)+len(n.record.Value)))
	if err != nil {
		return
	}
	p.cl.Produce(ctx, n.record, func(r *kgo.Record, err error) {
		p.room.Release(size)
		if err != nil {
			p.fail(n.what, r, err)
			return
		}
		p.written.Add(1)
		if p.onWritten != nil {
			p.onWritten(r, time.Since(began))
		}
		if p.verbose {
			fmt.Fprintf(p.cmd.OutOrStdout(), "%s\t%d\t%d\n", r.Topic, r.Partition, r.Offset)
		}
	})
}

// fail notes a record that was not written. The string "what" is its place in the input.
func (p *producer) fail(what string, r *kgo.Record, err error) {
	p.lost.Add(1)
	if errors.Is(err, kerr.InvalidRecord) && p.blamed.Load() == nil {
		if rule := p.brokenRule(r); rule != "" {
			p.blamed.CompareAndSwap(nil, new(p.explain(what, rule, err)))
		}
	}
	select {
	case p.failed <- p.explain(what, p.likelyReason(err), err):
	default:
	}
}

// watch aborts the writing if the brokers accept no record for --timeout. After a signal, that limit is at most admin.LastRequests,
// a few seconds. kgo's own timeout is of no use here: it measures from a record's timestamp, which may be old.
func (p *producer) watch(reading, writing context.Context, abort context.CancelCauseFunc) {
	var before int64 // the number of finished records at the last progress
	since := time.Now()
	for {
		const checksPerTimeout = 20
		if err := async.Sleep(writing, min(p.timeout, admin.LastRequests)/checksPerTimeout); err != nil {
			return
		}
		// The clock starts again when a record has finished, and while no record waits.
		if finished := p.written.Load() + p.lost.Load(); finished != before || p.cl.BufferedProduceRecords() == 0 {
			before = finished
			since = time.Now()
		}
		patience := p.timeout
		if reading.Err() != nil { // a signal has come
			patience = min(patience, admin.LastRequests)
		}
		if time.Since(since) > patience {
			abort(p.cl.Explain(fmt.Errorf("the brokers have taken no record for %v: %w", patience, context.DeadlineExceeded)))
			return
		}
	}
}
