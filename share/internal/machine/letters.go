package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// letters is the state of the dead letter writer. There is at most one writer, and it outlasts a reload.
type letters struct {
	writing bool
	// err is set while letters cannot be written.
	err          error
	blockedSince time.Duration
}

func (m *Machine[F, A]) startLetters() {
	if m.queue.HasLetters() && !m.letters.writing {
		m.letters.writing = true
		m.effects.WriteLetters = true
	}
}

// NextLetters returns the first records that need a dead letter, at most limit. If there are none, the writer
// must end.
func (m *Machine[F, A]) NextLetters(limit int) (due []queue.Letter, g Generation) {
	if m.queue != nil {
		due = m.queue.Letters(limit)
	}
	if len(due) == 0 {
		m.letters = letters{}
	}
	return due, m.generation
}

// LettersDone finishes records of NextLetters. written says whether they have got their dead letters.
func (m *Machine[F, A]) LettersDone(g Generation, offsets []int64, written bool, in Input) {
	if m.isCurrent(g) {
		m.queue.Archive(offsets, written, in.Rules)
	}
	m.Step(in)
}

// LettersBlocked says why letters cannot be written, for the report. nil means that they can.
func (m *Machine[F, A]) LettersBlocked(err error, in Input) {
	if m.letters.err == nil {
		m.letters.blockedSince = in.Now
	}
	m.letters.err = err
}
