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
	"golang.org/x/sync/semaphore"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// producer writes records to one topic.
type producer struct {
	cmd     *cobra.Command
	cl      *client.Client
	topic   string
	limit   int // the largest record that the topic accepts
	timeout time.Duration
	verbose bool
	isRelay bool // the topic is a relay topic, which passes records on; false if its settings cannot be read

	room    *semaphore.Weighted // limits the bytes of the records in flight
	written atomic.Int64
	lost    atomic.Int64 // the number of records that have failed
	failed  chan error   // gets the first error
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
	if context.Cause(writing) != nil { // an abort makes the waiting records fail, so report its cause instead of their errors
		failure = context.Cause(writing)
	}
	if failure == nil {
		return nil
	}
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
	size := min(int64(len(n.record.Key)+len(n.record.Value)), maxBuffered) // a larger record would never get room
	if err := p.room.Acquire(ctx, size); err != nil {
		return // the writing is aborted, and run reports the cause
	}
	p.cl.Produce(ctx, n.record, func(r *kgo.Record, err error) {
		p.room.Release(size)
		if err != nil {
			p.lost.Add(1)
			select {
			case p.failed <- p.explain(n.what, err):
			default:
			}
			return
		}
		p.written.Add(1)
		if p.verbose {
			fmt.Fprintf(p.cmd.OutOrStdout(), "%s\t%d\t%d\n", r.Topic, r.Partition, r.Offset)
		}
	})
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

// explain returns the error for a record that has failed. The string "what" is its place in the input. The error lists the likely
// reasons, because kgo drops the broker's message.
func (p *producer) explain(what string, err error) error {
	var reason string
	switch {
	case p.isRelay && errors.Is(err, kerr.InvalidRecord):
		reason = "a record of this batch has wrong relay headers: an unknown name that begins with relay., a malformed value, " +
			"relay.action without relay.id, both time headers, too long a delay, or half without a check topic"
	case p.isRelay && errors.Is(err, kerr.PolicyViolation):
		reason = "too many records are pending; see gracchus relay describe " + p.topic
	case errors.Is(err, kerr.PolicyViolation):
		reason = "the topic may follow another cluster, or be fenced; see gracchus.mirror.state in gracchus topic describe"
	}
	return fmt.Errorf("%s: %w", what, explain.For(p.cl.Explain(err), reason, "topic %s", p.topic))
}
