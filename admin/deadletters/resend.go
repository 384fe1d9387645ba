package deadletters

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
)

// ReadFunc calls deliver with the records of a partition whose offsets are at least next and below end.
type ReadFunc func(ctx context.Context, topic string, partition int32, next, end int64, deliver func([]*kgo.Record) error) error

// Resender sends the dead letters of a share group back to the partitions where their records were.
type Resender struct {
	Group string
	Topic string // the dead letter topic
	// Targets has the partitions that the group reads. Anybody who may write to the dead letter topic
	// can name any topic in a letter. So a letter for another partition is not sent, and has the outcome OtherTopic.
	Targets kadm.TopicsSet
	// ReadCommitted says that the group's workers get no records of aborted transactions.
	ReadCommitted bool
	// Ordered says that the group keeps the order of each key. Run ignores it; it is for the caller, to warn the user.
	Ordered bool

	Admin *kadm.Client
	// Producer is a client with [Resender.ProducerOptions]. Without it, Run is a preview that changes nothing.
	Producer *kgo.Client
	// Read reads with read_uncommitted. ReadStable reads with read_committed, and never beyond the last stable offset.
	Read, ReadStable ReadFunc
	// Timeout is how long each request or transaction may take.
	Timeout time.Duration

	// Filter chooses the letters. The others stay for a later run.
	Filter Filter

	Max int64 // letters to send; 0 means all
	// Until limits the run to the letters of a preview: it has an end offset for each partition. Nil means all.
	Until map[int32]int64
	// OldBefore is the current time minus the brokers' retention of offsets. In a partition without a position, letters from
	// before that time get the outcome Old, because they may have been sent by a run whose position has expired since.
	OldBefore time.Time
	// A letter is Superseded if its target is compacted, and has a newer value for the letter's key. SendSuperseded turns that
	// check off, so such a letter is sent and replaces the newer value.
	SendSuperseded bool
	// Skip lists the outcomes whose letters the run skips. It may have Old, OtherTopic and Superseded. A letter with one of
	// these outcomes otherwise stops its partition.
	Skip []Outcome
	// Report is called for each letter, after the transaction that has sent or skipped it.
	Report func(Letter)

	// Unchecked is set by Run. It lists the targets that got keyed records without the check for Superseded, because the user is not
	// allowed to read their settings. If such a topic is compacted, a record may have replaced a newer value.
	Unchecked []string

	// Set by Run.
	settings   map[string]targetSettings
	compressor compressor
	sentCount  int64                      // the letters that are sent or in the present batch; compared with Max
	seen       map[[sha256.Size]byte]bool // the hashes of the letters' records; see markSeen
}

// StoppedError is a letter at which a partition has stopped. The next run begins with it. Its Partition and Offset are those in
// the dead letter topic, while its Topic is the target.
type StoppedError struct{ Letter }

func (e *StoppedError) Error() string {
	if e.Outcome == TooLarge {
		return fmt.Sprintf("the letter at offset %d of partition %d is too large for topic %s; raise max.message.bytes of that topic",
			e.Offset, e.Partition, e.Topic)
	}
	if e.Outcome == Undecided {
		return fmt.Sprintf("the letter at offset %d of partition %d may have a newer value in or behind an open transaction of "+
			"the compacted topic %s; wait until that transaction ends", e.Offset, e.Partition, e.Topic)
	}
	return fmt.Sprintf("the letter at offset %d of partition %d is %s", e.Offset, e.Partition, e.Outcome)
}

var errEnough = errors.New("all letters that were asked for are sent")

// Run handles the letters that are there now. After a *StoppedError it goes on with the other partitions.
// A preview does not stop. If ctx ends, Run finishes the open transaction.
func (r *Resender) Run(ctx context.Context) error {
	spans, err := r.readSpans(ctx)
	if err != nil {
		return err
	}
	if err := r.describeTargets(ctx); err != nil {
		return err
	}
	if err := r.runPartitions(ctx, spans); err != nil {
		return err
	}
	if r.Producer != nil {
		r.awaitLastCommit(ctx)
	}
	return nil
}

func (r *Resender) runPartitions(ctx context.Context, spans []admin.Span) error {
	r.sentCount = 0
	r.seen = map[[sha256.Size]byte]bool{}
	var stopped []error
	for _, s := range spans {
		if r.Until != nil {
			s.End = min(s.End, r.Until[s.Partition])
		}
		filteredOut := r.Filter.Partition != nil && *r.Filter.Partition != s.Partition
		if s.Next >= s.End || filteredOut {
			continue
		}
		p := partitionRun{Resender: r, Span: s, condition: r.Filter.condition(), startOffset: s.Next}
		switch err := p.run(ctx); {
		case errors.Is(err, errEnough):
			return errors.Join(stopped...)
		case errors.As(err, new(*StoppedError)):
			stopped = append(stopped, err)
		case err != nil:
			return err
		}
	}
	return errors.Join(stopped...)
}

// readSpans returns the offsets that are left to handle in each partition. Unless this is a preview, it first aborts the open
// transaction of an earlier run, and waits until no commit of a position is pending.
func (r *Resender) readSpans(ctx context.Context) (spans []admin.Span, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	if r.Producer != nil {
		// Getting the id of a transactional producer aborts the open transaction of its predecessor.
		if _, _, err := r.Producer.ProducerID(ctx); err != nil {
			return nil, err
		}
		ctx = kadm.RequireStable(ctx)
	}
	err = retry(ctx, func(ctx context.Context) error {
		positions, err := r.Admin.FetchOffsets(ctx, admin.PositionGroup(r.Group))
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return err
		}
		spans, err = admin.ListLogs(ctx, r.Admin, r.Topic).Unsent(r.Topic, positions)
		return err
	})
	return spans, err
}

// awaitLastCommit waits until the new positions are visible, which takes a moment after their commit. Until then, a preview would
// list the letters again.
func (r *Resender) awaitLastCommit(ctx context.Context) {
	_, _ = r.readSpans(ctx) // only its waiting matters
}
