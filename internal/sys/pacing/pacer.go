// Package pacing makes work on a backlog give way to producers. Such work could take all of a processor, the network
// or the disk, and requests would wait behind it. So it runs in steps with pauses while producers are active.
//
// A pause must really sleep instead of only yielding, because Go polls the network only every 10 ms unless a processor is idle.
package pacing

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/yield"
)

// MaxExactPause is the longest pause that sleeps with yield.Pause. That function is more exact than Go's timers, but the end of a
// context does not interrupt it.
const MaxExactPause = 2 * time.Millisecond

// Rule sets the steps and pauses for one kind of work. By default a pause follows each step, and lasts as long as the step took. On a
// busy host the steps take longer, so the producers get longer pauses too.
type Rule struct {
	// A step is an amount of work that reaches both of these.
	StepBytes int
	StepTime  time.Duration

	// These bound the length of a pause. Zero means no bound.
	MinPause, MaxPause time.Duration
	MinRate, MaxRate   int64 // bytes a second, over one step and its pause

	// Steps makes the pauses rarer, but not longer; 0 means 1. With Steps = 4 and StepBytes = 1 MiB, a pause comes after 4 MiB, and
	// is as long as for 1 MiB. Three of four pauses are thus left out, so the work can exceed MaxRate.
	Steps int
}

// Transfer is the rule for work that keeps a processor busy with moving bytes.
var Transfer = Rule{StepBytes: 128 << 10, MinPause: 300 * time.Microsecond, MaxPause: 300 * time.Microsecond}

// PauseAfter returns the pause after a whole step.
func (r *Rule) PauseAfter(step Work) time.Duration {
	// toReach returns the pause with which the step and the pause together have this rate.
	toReach := func(rate int64) time.Duration {
		return time.Duration(step.Bytes)*time.Second/time.Duration(rate) - step.Took
	}
	pause := step.Took
	if r.MaxPause > 0 {
		pause = min(pause, r.MaxPause)
	}
	if r.MinRate > 0 { // a longer pause lowers the rate, so the lowest rate limits the pause from above
		pause = min(pause, toReach(r.MinRate))
	}
	if r.MaxRate > 0 {
		pause = max(pause, toReach(r.MaxRate))
	}
	return max(pause, r.MinPause)
}

// Work is an amount of work: a step, or a part of one.
type Work struct {
	Bytes int
	Took  time.Duration
	// Transferred and Arrived are set only when a growing log is read into another log. They count the records that were read,
	// and those that the first log got meanwhile.
	Transferred, Arrived int64
}

// Urgent reports whether the log grows so fast that work with pauses might never catch up: it has got more than one new record
// for every four that were transferred.
func (w Work) Urgent() bool { return 4*w.Arrived > w.Transferred }

// Pacer divides work into steps. The zero value is ready. One goroutine at a time uses it.
type Pacer struct {
	sincePause Work
}

// GiveWay counts the work w, and sleeps if a pause is due. It does nothing unless producers are active.
func (p *Pacer) GiveWay(ctx context.Context, producers *Producers, r *Rule, w Work) {
	if !producers.Active() {
		return
	}
	p.Add(w)
	if pause, _ := p.Next(r); pause > MaxExactPause {
		_ = async.Sleep(ctx, pause) // the caller checks ctx
	} else if pause > 0 {
		yield.Pause(pause)
	}
}

// Add counts work. Add and Next are for callers that have other things to do during a pause.
func (p *Pacer) Add(w Work) {
	p.sincePause.Bytes += w.Bytes
	p.sincePause.Took += w.Took
	p.sincePause.Transferred += w.Transferred
	p.sincePause.Arrived += w.Arrived
}

// Next checks whether the work since the last pause amounts to r.Steps steps, a "round". If so, it starts a new round, and returns the
// pause for one step. Urgent work need not reach StepTime, and gets no pause.
func (p *Pacer) Next(r *Rule) (pause time.Duration, roundEnded bool) {
	// Single steps are not tracked. Divide the work into equal parts, and test whether one part is a whole step.
	steps := max(r.Steps, 1)
	meanStep := p.sincePause
	meanStep.Bytes /= steps
	meanStep.Took /= time.Duration(steps)
	tooShort := meanStep.Took < r.StepTime && !meanStep.Urgent()
	if meanStep.Bytes < r.StepBytes || tooShort {
		return 0, false
	}
	p.sincePause = Work{}
	if meanStep.Urgent() {
		return 0, true
	}
	return r.PauseAfter(meanStep), true
}
