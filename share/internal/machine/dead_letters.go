package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// The Machine asks its caller to start a "writer" of dead letters, which repeats NextDeadLetters, the write, and DeadLettersDone until
// nothing is left.

// deadLetters is the state of the writer. There is at most one writer, and it keeps running when the queue is loaded again.
type deadLetters struct {
	writing bool // the writer runs
	// err is set while dead letters cannot be written.
	err          error
	blockedSince time.Duration // when err was first set
}

// startDeadLetters asks for a writer if records need dead letters and no writer runs.
func (m *Machine[F, A]) startDeadLetters() {
	if m.queue.HasDeadLetters() && !m.letters.writing {
		m.letters.writing = true
		m.effects.WriteDeadLetters = true
	}
}

// NextDeadLetters returns the first records that need a dead letter, at most limit of them. If there are none, the writer
// must end, and the machine regards it as ended.
func (m *Machine[F, A]) NextDeadLetters(limit int) (due []queue.DeadLetter, g Generation) {
	if m.queue != nil {
		due = m.queue.DeadLetters(limit)
	}
	if len(due) == 0 {
		m.letters = deadLetters{}
	}
	return due, m.generation
}

// DeadLettersDone finishes records that NextDeadLetters has returned together with g. written is true if their dead letters were
// written, and false if they were dropped.
func (m *Machine[F, A]) DeadLettersDone(g Generation, offsets []int64, written bool, in Input) {
	if m.isCurrent(g) {
		m.queue.Archive(offsets, written, in.Rules)
	}
	m.Step(in)
}

// DeadLettersBlocked records why dead letters cannot be written, so that the share-partition's status can show it. nil means that
// they can be written again.
func (m *Machine[F, A]) DeadLettersBlocked(err error, in Input) {
	if m.letters.err == nil {
		m.letters.blockedSince = in.Now
	}
	m.letters.err = err
}
