package share

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica/produce"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file has one round of a deadLetterWriter. The round reads some records, writes their dead letters, and then archives the
// records.

// writeRound reads the records of the due dead letters, up to roundBytes, and writes the dead letters for those.
func (w *deadLetterWriter) writeRound(ctx context.Context, due []queue.DeadLetter) error {
	if w.settings.DeadLetterTopic == "" { // the operator has turned dead letters off
		offsets := make([]int64, len(due))
		for i, l := range due {
			offsets[i] = l.Offset
		}
		w.archive(offsets, withoutDeadLetters)
		return nil
	}
	target, err := w.target(ctx)
	if err != nil {
		return err
	}
	if err := w.slots.Acquire(ctx); err != nil {
		return err
	}
	defer w.slots.Release()
	log, err := w.leadership.Log()
	if err != nil {
		return err
	}
	letters, err := readDeadLetters(ctx, w.leadership.Partition(), log, due, w.origin())
	if err != nil {
		return fmt.Errorf("read the records: %w", err)
	}
	kept := w.dropLooping(letters, target.Topic)
	return w.write(ctx, target, kept)
}

func (w *deadLetterWriter) origin() origin {
	return origin{group: w.key.Group, source: w.name, target: w.settings.DeadLetterTopic, withContent: w.settings.CopyRecord}
}

// dropLooping archives the records that go round in a circle of dead letter topics, and returns the dead letters of the others.
func (w *deadLetterWriter) dropLooping(letters []deadLetter, topic string) []deadLetter {
	var looping []int64
	kept := letters[:0]
	for _, l := range letters {
		if l.loops(w.origin()) {
			looping = append(looping, l.Offset)
		} else {
			kept = append(kept, l)
		}
	}
	if len(looping) > 0 {
		w.warn("records get no dead letter, because they have been in the dead letter topic before, or have been dead letters too often; "+
			"check the groups for a loop",
			"records", len(looping), "first_offset", looping[0], "topic", topic, "max_hops", maxHops)
		w.archive(looping, withoutDeadLetters)
	}
	return kept
}

// targetCheckInterval is how long a dead letter topic counts as valid after it was looked up in ZooKeeper.
const targetCheckInterval = time.Second

// checkedTopic is the last successful check of a dead letter topic. The share-partition keeps it from one writer to the next.
type checkedTopic struct {
	name string
	at   time.Time
}

// target checks the dead letter topic, and returns its partition for this share-partition.
func (w *deadLetterWriter) target(ctx context.Context) (protocol.TopicPartition, error) {
	topic := w.settings.DeadLetterTopic
	now := time.Now()
	// PrepareLetters checks that the topic takes dead letters, and may create it. A recent result is reused, unless a round has failed.
	if w.checked.name != topic || now.Sub(w.checked.at) >= targetCheckInterval || w.isBlocked {
		ctx, cancel := context.WithTimeout(ctx, deadLetterTimeout)
		defer cancel()
		if err := w.cfg.PrepareLetters(ctx, topic, w.name.Topic); err != nil {
			return protocol.TopicPartition{}, err
		}
		*w.checked = checkedTopic{topic, now}
	}
	t, ok := w.cfg.View.Snapshot().Topic(topic)
	if !ok || len(t.Partitions) == 0 {
		return protocol.TopicPartition{}, errors.New("the controller has not announced the topic")
	}
	count := t.Partitions[len(t.Partitions)-1].ID + 1 // not len(t.Partitions), because the list may still lack some partitions
	return protocol.TopicPartition{Topic: topic, Partition: w.key.Partition % count}, nil
}

// write writes dead letters in one batch. The dead letter of a large record gets a batch of its own. If the topic
// refuses a batch, write tries each half of it, down to single dead letters, which it adds to w.refused for a later round.
func (w *deadLetterWriter) write(ctx context.Context, target protocol.TopicPartition, letters []deadLetter) error {
	if len(letters) == 0 {
		return nil
	}
	// For a record of roundBytes or more, deadLetter.batch already has the complete dead letter. Such a record fills its round, so it
	// can only be the last one.
	last := len(letters) - 1
	if letters[last].batch != nil && last > 0 {
		return w.writeParts(ctx, target, letters, last)
	}
	batch, err := w.batchOf(letters)
	if err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, deadLetterTimeout+produce.TransferTime(batch))
	isRetry := w.isBlocked // the last round has failed; a retry uses a separate connection, so that it delays no other writes
	err = w.cfg.Produce(bounded, target, batch, isRetry)
	cancel()
	switch {
	case err == nil:
		w.archiveWritten(letters)
	case !isRefusal(err):
		return fmt.Errorf("write to %v: %w", target, err)
	case len(letters) > 1:
		return w.writeParts(ctx, target, letters, len(letters)/2)
	default:
		w.refused[letters[0].Offset] = w.roundNumber
		w.lastRefusalErr = fmt.Errorf("%v refuses the letter of offset %d, which has %d bytes: %w",
			target, letters[0].Offset, len(batch), err)
	}
	return nil
}

// batchOf returns the batch for either one large dead letter or some small ones.
func (w *deadLetterWriter) batchOf(letters []deadLetter) (record.Batch, error) {
	if large := letters[len(letters)-1].batch; large != nil {
		return large, nil
	}
	b := record.NewBuilder()
	for i := range letters {
		letterContent := &letters[i].content
		letters[i].appendTo(b, w.origin(), letterContent)
	}
	return b.Build()
}

// isRefusal reports whether the dead letter topic has refused a batch because of its size or its content.
func isRefusal(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, kerr.InvalidRecord)
}

// writeParts writes the dead letters before the index split, and then the rest.
func (w *deadLetterWriter) writeParts(ctx context.Context, target protocol.TopicPartition, letters []deadLetter, split int) error {
	if err := w.write(ctx, target, letters[:split]); err != nil {
		return err
	}
	return w.write(ctx, target, letters[split:])
}

// archiveWritten archives the records whose dead letters were written. It logs those that lack the record's content.
func (w *deadLetterWriter) archiveWritten(letters []deadLetter) {
	var offsets []int64
	var empty []deadLetter
	for _, l := range letters {
		offsets = append(offsets, l.Offset)
		if l.undecodable != nil && w.settings.CopyRecord {
			empty = append(empty, l)
		}
	}
	if len(empty) > 0 {
		w.warn("dead letters have no copy of their records, because the broker cannot decode them; read them in their topic",
			"records", len(empty), "first_offset", empty[0].Offset, "err", empty[0].undecodable)
	}
	w.archive(offsets, withDeadLetters)
}

// Values for the last parameter of the method archive.
const withDeadLetters, withoutDeadLetters = true, false

// archive tells the share-partition that records are done. written says whether they have got dead letters.
func (w *deadLetterWriter) archive(offsets []int64, written bool) {
	for _, offset := range offsets {
		delete(w.refused, offset)
	}
	w.queue.deadLettersDone(w.generation, offsets, written)
}
