package share

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica/produce"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

const (
	// maxLetterWriters limits the share-partitions that hold dead letters in memory at the same time.
	maxLetterWriters = 8
	// One round writes at most this many letters, and ends with the record that reaches this size.
	lettersPerRound = 500
	roundBytes      = 512 << 10
	// letterTimeout limits one request of a round.
	letterTimeout = 5 * time.Second
	// The pause after a failed round doubles between these.
	minLetterPause, maxLetterPause = 100 * time.Millisecond, 5 * time.Second
	// targetCheckInterval is how long a dead letter topic counts as valid after a check in ZooKeeper.
	targetCheckInterval = time.Second
)

// letterState is what a share-partition knows of its dead letters. Its lock guards it.
type letterState struct {
	running bool // a letterWriter runs
	cancel  context.CancelFunc

	// The last check of the topic.
	topic     string
	checkedAt time.Duration

	// Set while letters cannot be written.
	err   error
	since time.Time
}

func (s *letterState) stop() {
	if s.cancel != nil {
		s.cancel()
	}
}

// letterWriter writes the dead letters of a share-partition until none is left. It never gives one up.
type letterWriter struct {
	p     *partition
	q     *queue.Queue // of the round
	rules *queue.Rules // of the round
	retry bool         // the last round has failed

	// refused has the offsets of the letters that the topic does not take, and the number of the round that
	// has tried each last. They wait, and the others pass them.
	refused map[int64]int
	refusal error // the last one
	rounds  int
}

func writeLetters(p *partition) {
	ctx, cancel := context.WithCancel(p.m.ctx)
	defer cancel()
	w := &letterWriter{p: p}
	for pause := minLetterPause; ; w.rounds++ {
		letters, again := w.begin(cancel)
		if len(letters) == 0 {
			return
		}
		refused := len(w.refused)
		err := w.round(ctx, letters)
		if ctx.Err() != nil {
			return // the share-partition has ended
		}
		if len(w.refused) == 0 {
			w.refusal = nil
		}
		if w.report(cmp.Or(err, w.refusal)); !w.retry {
			pause = minLetterPause
		}
		if err == nil && (!again || len(w.refused) < refused) {
			continue
		}
		sleep(ctx, pause)
		pause = min(2*pause, maxLetterPause)
	}
}

// begin returns the letters of the next round. If there are none, the writer has ended. again says
// that the topic has refused them before.
func (w *letterWriter) begin(cancel context.CancelFunc) (letters []queue.Letter, again bool) {
	p := w.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.q, w.rules = p.q, p.rules(); w.q != nil {
		letters, again = w.choose(w.q.Letters(lettersPerRound + len(w.refused)))
	}
	p.letters.cancel = cancel
	if len(letters) == 0 {
		p.letters.running, p.letters.cancel, p.letters.err = false, nil, nil
	}
	return letters, again
}

// choose returns the letters that the topic has not refused, or else those that have waited longest for
// another attempt. They are in the order of their offsets.
func (w *letterWriter) choose(all []queue.Letter) (letters []queue.Letter, again bool) {
	refused := map[int64]int{} // without the records that have left the queue
	for _, l := range all {
		if round, ok := w.refused[l.Offset]; ok {
			refused[l.Offset] = round
		} else if len(letters) < lettersPerRound {
			letters = append(letters, l)
		}
	}
	if w.refused = refused; len(letters) > 0 {
		return letters, false
	}
	slices.SortStableFunc(all, func(a, b queue.Letter) int { return refused[a.Offset] - refused[b.Offset] })
	for _, l := range all {
		if refused[l.Offset] == refused[all[0].Offset] {
			letters = append(letters, l)
		}
	}
	return letters, true
}

func (w *letterWriter) origin() origin {
	return origin{w.p.key.Group, w.p.name, w.rules.DeadLetterTopic, w.rules.CopyRecord}
}

// report keeps the result of a round for the status, and logs when letters begin and cease to be blocked.
func (w *letterWriter) report(err error) {
	p := w.p
	p.mu.Lock()
	if p.letters.err = err; err != nil && !w.retry {
		p.letters.since = time.Now()
	}
	p.mu.Unlock()
	switch {
	case err != nil && !w.retry:
		p.warn("cannot write dead letters; their records wait, and the broker keeps trying", "topic", w.rules.DeadLetterTopic, "err", err)
	case err == nil && w.retry:
		p.m.cfg.Logger.Info("dead letters are no longer blocked", "group", p.key.Group, "partition", p.name.String())
	}
	w.retry = err != nil
}

func (w *letterWriter) round(ctx context.Context, due []queue.Letter) error {
	if w.rules.DeadLetterTopic == "" { // the operator has turned dead letters off
		offsets := make([]int64, len(due))
		for i, l := range due {
			offsets[i] = l.Offset
		}
		w.archive(offsets, false)
		return nil
	}
	target, err := w.target(ctx)
	if err != nil {
		return err
	}
	select {
	case w.p.m.letterSlots <- struct{}{}:
		defer func() { <-w.p.m.letterSlots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	log, err := w.p.leadership.Log()
	if err != nil {
		return err
	}
	letters, err := readLetters(log, due, w.origin())
	if err != nil {
		return fmt.Errorf("read the records: %w", err)
	}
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
		w.p.warn("records get no dead letter, because they have been in the dead letter topic before, or have been dead letters too often; check the groups for a loop",
			"records", len(looping), "first_offset", looping[0], "topic", target.Topic, "max_hops", maxHops)
		w.archive(looping, false)
	}
	return w.write(ctx, target, kept)
}

// target checks the dead letter topic, and returns its partition for this share-partition.
func (w *letterWriter) target(ctx context.Context) (protocol.TopicPartition, error) {
	p, topic := w.p, w.rules.DeadLetterTopic
	p.mu.Lock()
	now := p.m.now()
	checked := p.letters.topic == topic && now-p.letters.checkedAt < targetCheckInterval && !w.retry
	p.mu.Unlock()
	if !checked {
		ctx, cancel := context.WithTimeout(ctx, letterTimeout)
		defer cancel()
		if err := p.m.cfg.PrepareLetters(ctx, topic, p.name.Topic); err != nil {
			return protocol.TopicPartition{}, err
		}
		p.mu.Lock()
		p.letters.topic, p.letters.checkedAt = topic, now
		p.mu.Unlock()
	}
	t, ok := p.m.cfg.View.Snapshot().Topic(topic)
	if !ok || len(t.Partitions) == 0 {
		return protocol.TopicPartition{}, errors.New("the controller has not announced the topic")
	}
	count := t.Partitions[len(t.Partitions)-1].ID + 1
	return protocol.TopicPartition{Topic: topic, Partition: p.key.Partition % count}, nil
}

// write writes letters in one batch, but the letter of a large record alone. If the topic refuses the batch,
// it writes each half.
func (w *letterWriter) write(ctx context.Context, target protocol.TopicPartition, letters []letter) (err error) {
	if len(letters) == 0 {
		return nil
	}
	last := len(letters) - 1 // a large record ends its round
	batch := letters[last].batch
	if batch != nil && last > 0 {
		return w.writeParts(ctx, target, letters, last)
	}
	if batch == nil {
		b := record.NewBuilder()
		for i := range letters {
			letters[i].appendTo(b, w.origin(), &letters[i].content)
		}
		if batch, err = b.Build(); err != nil {
			return err
		}
	}
	bounded, cancel := context.WithTimeout(ctx, letterTimeout+produce.TransferTime(batch))
	err = w.p.m.cfg.Produce(bounded, target, batch, w.retry)
	cancel()
	switch {
	case err == nil:
		w.written(letters)
	case !errors.Is(err, kerr.MessageTooLarge) && !errors.Is(err, kerr.RecordListTooLarge) && !errors.Is(err, kerr.InvalidRecord):
		return fmt.Errorf("write to %v: %w", target, err)
	case last > 0:
		return w.writeParts(ctx, target, letters, len(letters)/2)
	default:
		w.refused[letters[0].Offset] = w.rounds
		w.refusal = fmt.Errorf("%v refuses the letter of offset %d, which has %d bytes: %w", target, letters[0].Offset, len(batch), err)
	}
	return nil
}

// writeParts writes the first letters, and then the others.
func (w *letterWriter) writeParts(ctx context.Context, target protocol.TopicPartition, letters []letter, first int) error {
	if err := w.write(ctx, target, letters[:first]); err != nil {
		return err
	}
	return w.write(ctx, target, letters[first:])
}

// written finishes the records of letters, and logs those that lack their content.
func (w *letterWriter) written(letters []letter) {
	var offsets []int64
	var empty []letter
	for _, l := range letters {
		if offsets = append(offsets, l.Offset); l.undecodable != nil && w.rules.CopyRecord {
			empty = append(empty, l)
		}
	}
	if len(empty) > 0 {
		w.p.warn("dead letters have no copy of their records, because the broker cannot decode them; read them in their topic",
			"records", len(empty), "first_offset", empty[0].Offset, "err", empty[0].undecodable)
	}
	w.archive(offsets, true)
}

func (w *letterWriter) archive(offsets []int64, written bool) {
	for _, offset := range offsets {
		delete(w.refused, offset)
	}
	w.p.mu.Lock()
	w.q.Archive(offsets, written)
	w.p.proceedAndUnlock()
}
