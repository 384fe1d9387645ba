package share

import (
	"cmp"
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file decides which dead letters are written next, and when failed ones are retried. dead_letter_round.go does the
// writing.

const (
	// Dead letters are written in rounds. A round ends after lettersPerRound of them, or once their size reaches roundBytes.
	lettersPerRound = 500
	roundBytes      = 512 << 10
	// deadLetterTimeout limits one request of a round.
	deadLetterTimeout = 5 * time.Second
	// The pause after a failed round doubles between these.
	minLetterPause, maxLetterPause = 100 * time.Millisecond, 5 * time.Second
)

// deadLetterQueue is the part of a share-partition that its deadLetterWriter uses.
type deadLetterQueue interface {
	nextDeadLetters(limit int) ([]queue.DeadLetter, machine.Generation)
	deadLettersDone(g machine.Generation, offsets []int64, written bool)
	deadLettersBlocked(err error)
}

// deadLetterWriter writes the dead letters of a share-partition in rounds, until none is left. It retries after each
// failure. It runs in a goroutine of its own.
type deadLetterWriter struct {
	*source // the share-partition's names, its settings and its log
	queue   deadLetterQueue
	slots   *budget.Slots // limits how many share-partitions of the broker hold dead letters in memory
	checked *checkedTopic // when the dead letter topic was last found to be valid

	// The share-partition's state may be reloaded during a round. generation identifies the state from which this round has taken
	// its records.
	generation machine.Generation
	settings   *queue.Rules // the group's rules in the current round
	isBlocked  bool         // the last round has failed, or has left refused dead letters

	// refused has the offsets of the dead letters that the topic has refused, each with the number of the round that last
	// tried it. They do not hold up the other dead letters.
	refused        map[int64]int
	lastRefusalErr error
	roundNumber    int
}

// run makes rounds until no dead letter is due. It pauses after a round that has failed. It also pauses after a round that has only
// retried refused dead letters, all of which were refused again.
func (w *deadLetterWriter) run(ctx context.Context) {
	pause := minLetterPause
	for ; ; w.roundNumber++ {
		var due []queue.DeadLetter
		// The result includes the refused dead letters. Raise the limit by their number, so that they cannot crowd out new ones.
		due, w.generation = w.queue.nextDeadLetters(lettersPerRound + len(w.refused))
		if len(due) == 0 {
			return
		}
		w.settings = w.rules()
		w.forgetStaleRefusals(due)
		chosen, onlyRefused := w.chooseLetters(due)
		refusedBefore := len(w.refused)
		// A refusal is no error of the round. The round notes it in w.refused and w.lastRefusalErr, and removes finished dead letters
		// from w.refused.
		err := w.writeRound(ctx, chosen)
		if ctx.Err() != nil {
			return // the share-partition has ended
		}
		if len(w.refused) == 0 {
			w.lastRefusalErr = nil
		}
		w.setBlocked(cmp.Or(err, w.lastRefusalErr))
		if !w.isBlocked {
			pause = minLetterPause
		}
		// A first attempt counts as progress even if the topic refuses it, because the next round goes on to other dead letters.
		madeProgress := !onlyRefused || len(w.refused) < refusedBefore
		if err == nil && madeProgress {
			continue
		}
		w.cfg.View.Snapshot().Sleep(ctx, pause) // ends early if the cluster's metadata changes, which may bring a new leader
		pause = backoff.Policy{First: minLetterPause, Max: maxLetterPause}.Next(pause)
	}
}

func (w *deadLetterWriter) forgetStaleRefusals(due []queue.DeadLetter) {
	stillDue := map[int64]int{}
	for _, l := range due {
		if round, ok := w.refused[l.Offset]; ok {
			stillDue[l.Offset] = round
		}
	}
	w.refused = stillDue
}

// chooseLetters returns the dead letters for the next round. It retries refused ones only if no others are due.
func (w *deadLetterWriter) chooseLetters(due []queue.DeadLetter) (chosen []queue.DeadLetter, onlyRefused bool) {
	if fresh := w.notRefused(due); len(fresh) > 0 {
		return fresh, false
	}
	return w.triedLongestAgo(due), true
}

// notRefused returns the first dead letters that the topic has not refused, as many as a round takes.
func (w *deadLetterWriter) notRefused(due []queue.DeadLetter) (letters []queue.DeadLetter) {
	for _, l := range due {
		_, isRefused := w.refused[l.Offset]
		if !isRefused && len(letters) < lettersPerRound {
			letters = append(letters, l)
		}
	}
	return letters
}

// triedLongestAgo returns those of the refused dead letters whose last attempt was in the earliest round.
func (w *deadLetterWriter) triedLongestAgo(refused []queue.DeadLetter) (letters []queue.DeadLetter) {
	earliestRound := w.roundNumber
	for _, l := range refused {
		earliestRound = min(earliestRound, w.refused[l.Offset])
	}
	for _, l := range refused {
		if w.refused[l.Offset] == earliestRound {
			letters = append(letters, l)
		}
	}
	return letters
}

// setBlocked tells the share-partition why dead letters cannot be written, or with nil that they can. It logs each change between the two.
func (w *deadLetterWriter) setBlocked(err error) {
	w.queue.deadLettersBlocked(err)
	wasBlocked := w.isBlocked
	w.isBlocked = err != nil
	switch {
	case w.isBlocked && !wasBlocked:
		w.warn("cannot write dead letters; their records wait, and the broker keeps trying", "topic", w.settings.DeadLetterTopic, "err", err)
	case !w.isBlocked && wasBlocked:
		w.cfg.Logger.Info("dead letters are no longer blocked", "group", w.key.Group, "partition", w.name.String())
	}
}
