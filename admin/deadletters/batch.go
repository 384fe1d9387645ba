package deadletters

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file collects the letters in batches. Each batch is one transaction, which also commits the position. If the user has given a
// filter, the position stays, and the run stores its progress in the position's metadata.
//
// For workers with read_uncommitted, a separate commit before each batch stores the targets' end offsets (the ends) in that metadata.
// After an interruption, the next run uses them to find the letters that were already sent (p.sentBefore).

// batch is the next transaction.
type batch struct {
	letters     []Letter       // to report, also those that are not sent
	records     []*kgo.Record  // to send
	partitions  kadm.TopicsSet // where the records go
	letterBytes int
	endsBytes   int // about how much metadata the ends of these partitions take
}

// The limits of one transaction.
const (
	maxLetters = 1000
	// maxBatchBytes keeps a batch below the usual max.message.bytes.
	maxBatchBytes = 256 << 10
)

// add judges a letter, and either stops at it or adds it to the next transaction. It commits a transaction that is full.
func (p *partitionRun) add(ctx context.Context, record *kgo.Record) error {
	l := p.judge(record)
	if err := p.stopIfUserMustDecide(ctx, l); err != nil {
		return err
	}
	size := letterSize(record)
	if p.batchIsFullFor(size) {
		if err := p.flush(ctx, l.Offset); err != nil {
			return err
		}
	}
	if l.Outcome != ignored { // an ignored letter, such as one that the filter leaves out, is not even reported
		p.batch.letters = append(p.batch.letters, l)
		p.batch.letterBytes += size
	}
	if !l.isToBeSent() {
		return nil
	}
	p.batch.addRecord(original(record, l))
	p.sentCount++
	if p.sentCount == p.Max {
		if err := p.flush(ctx, l.Offset+1); err != nil {
			return err
		}
		return errEnough
	}
	return nil
}

// stopIfUserMustDecide returns a *StoppedError for a letter that the run may neither send nor skip.
func (p *partitionRun) stopIfUserMustDecide(ctx context.Context, l Letter) error {
	switch {
	case p.Producer == nil: // without a producer the run is a preview, which never stops
	case slices.Contains(p.Skip, l.Outcome): // the user has chosen to skip such letters
	case l.Outcome == Old:
		// The letter is so old that an earlier run, whose position has expired, may have sent it. Only a run that finds no position
		// checks for old letters. So stop without a commit: with a stored position, the next run would send this letter unchecked.
		p.sentCount -= int64(len(p.batch.records)) // the collected records were counted, but are not sent now
		return &StoppedError{l}
	case l.Outcome == OtherTopic || l.Outcome == Superseded || l.Outcome == Undecided:
		// The group does not read the target, or the letter could overwrite a newer value in a compacted target. The user must
		// decide what to do. So commit the letters before this one, and stop.
		if err := p.flush(ctx, l.Offset); err != nil {
			return err
		}
		return &StoppedError{l}
	}
	return nil
}

func (p *partitionRun) batchIsFullFor(size int) bool {
	tooManyBytes := p.batch.letterBytes > 0 && p.batch.letterBytes+size > p.batchBytesLimit()
	return len(p.batch.letters) >= maxLetters || tooManyBytes || p.batch.endsBytes >= p.endsBytesLimit()
}

func letterSize(record *kgo.Record) int {
	size := len(record.Key) + len(record.Value)
	for _, h := range record.Headers {
		size += len(h.Key) + len(h.Value) + 2 // a header also stores two lengths
	}
	return size
}

// addRecord adds a record to send, and estimates by how much its partition makes the JSON of the ends grow.
func (b *batch) addRecord(r *kgo.Record) {
	b.records = append(b.records, r)
	if b.partitions[r.Topic] == nil {
		b.endsBytes += len(r.Topic)
	}
	if !b.partitions.Lookup(r.Topic, r.Partition) {
		b.endsBytes += len(`"":{"1234":123456789012},`)
		b.partitions.Add(r.Topic, r.Partition)
	}
}

// flush ends the batch, which covers the letters before the offset handledBelow. It commits the batch and reports its letters.
func (p *partitionRun) flush(ctx context.Context, handledBelow int64) error {
	// A run with a filter commits nothing until a letter matches. A filter without any match thus takes no room in the metadata.
	worthStoring := p.condition == noFilter || p.hasCommitted || len(p.batch.letters) > 0
	if p.Producer != nil && handledBelow > p.Next && worthStoring {
		if err := p.commitBatch(context.WithoutCancel(ctx), handledBelow); err != nil {
			return err
		}
		p.hasCommitted = true
	}
	for _, l := range p.batch.letters {
		p.Report(l)
	}
	p.Next = handledBelow
	p.batch = batch{}
	return nil
}

// commitBatch writes the batch's records and the run's progress in one transaction. positionAfter decides whether the progress
// moves the position, or goes into the metadata because the run has a filter.
func (p *partitionRun) commitBatch(ctx context.Context, handledBelow int64) error {
	if len(p.batch.records) > 0 && !p.ReadCommitted {
		if err := p.commitEnds(ctx); err != nil {
			return err
		}
	}
	// The commit replaces the metadata. The ends of an interrupted run must stay in it until all letters in p.sentBefore are handled.
	p.dropHandledFromSentBefore(handledBelow)
	newPosition, err := p.positionAfter(handledBelow, p.interruptedEndsToKeep())
	if err != nil {
		return err
	}
	err = p.commitFitting(ctx, newPosition) // also tries to shrink a record that is too large for its topic
	return p.explainRefusal(ctx, err)
}
