package coordinator

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Entry is one key of a coordinator, with its state machine.
//
// End carries out the effects of a step. The entry's mutex is held from Begin to End:
//
//	var fx coordinator.Effects[A]
//	m, now := e.Begin()
//	m.join(now, request, &fx)
//	e.End(&fx)
type Entry[M StateMachine[A], A any] struct {
	Key       string
	Partition *Partition[M, A]

	mu      sync.Mutex
	machine M
	charged Usage // the memory and other resources that this key has charged to the runtime's limit
	timer   *time.Timer
	timerAt time.Time // when the timer fires; zero if it is not set

	labelRevision uint64                    // the revision of the labels from which e.links was built
	links         []labelLink[*Entry[M, A]] // the entry's places in the partition's index of labels; the index's mutex guards their content

	report reportState // what the caller of Runtime.TakeChanges has seen of this entry
}

// Lock returns the state machine, to be read until Unlock is called.
func (e *Entry[M, A]) Lock() M {
	e.mu.Lock()
	return e.machine
}

// Unlock ends what Lock began.
func (e *Entry[M, A]) Unlock() { e.mu.Unlock() }

// Begin begins a step. It returns the state machine and the time.
func (e *Entry[M, A]) Begin() (M, time.Time) {
	e.mu.Lock()
	e.machine.SetRoom(e.Partition.runtime.limit.room())
	return e.machine, time.Now()
}

// End ends a step, and carries out its effects.
func (e *Entry[M, A]) End(fx *Effects[A]) { e.end(fx, false) }

// end does the work of End. It queues the writes while it still holds the mutex, so that the log gets them in the order of the
// steps. Only after unlocking does it run the actions and append to the log. inCallback means that the caller is a callback of the
// log, which must not append; another goroutine then appends the writes.
func (e *Entry[M, A]) end(fx *Effects[A], inCallback bool) {
	p := e.Partition
	afterUnlock := nothingToDo
	if len(fx.Writes) > 0 {
		e.noteTransactions(fx.Writes)
		afterUnlock = p.appender.enqueue(e, fx.Writes, inCallback)
	}
	dead := e.machine.Dead()
	e.charge(dead)
	e.setTimer(dead)
	e.relabel(dead)
	if dead {
		e.noteDeath()
	} else {
		e.noteChange()
	}
	e.mu.Unlock()
	if dead {
		p.remove(e)
	}
	if fx.NoRoom { // the step has refused a request because of the limit; count that
		p.runtime.limit.refused()
	}
	for _, a := range fx.Actions {
		p.runtime.cfg.Do(e, a)
	}
	switch afterUnlock {
	case mustRunAppender:
		p.appender.run()
	case mustFailWrites: // the leadership has ended
		for _, w := range fx.Writes {
			const noOffset = -1
			e.written(w, noOffset, kerr.NotCoordinator)
		}
	}
}

// noteTransactions records the transactions that the writes belong to, so that the entry later gets
// their markers.
func (e *Entry[M, A]) noteTransactions(writes []Write) {
	for _, w := range writes {
		if kind := w.Kind(); kind.Transactional {
			e.Partition.transactions.add(kind.ProducerID, e.Key)
		}
	}
}

// charge counts the state's current usage against the runtime's limit.
func (e *Entry[M, A]) charge(dead bool) {
	usage := Usage{}
	if !dead {
		usage = e.machine.Usage()
	}
	if usage != e.charged {
		e.Partition.runtime.limit.charge(e.charged, usage)
		e.charged = usage
	}
}

// setTimer makes the timer call e.tick when something is due. It changes a running timer only if the
// timer has to fire earlier. If the timer fires too early, e.tick finds nothing to do and sets it
// again. A heartbeat, which only postpones a deadline, therefore does not touch the timer.
func (e *Entry[M, A]) setTimer(dead bool) {
	if dead {
		if e.timer != nil {
			e.timer.Stop()
		}
		e.timerAt = time.Time{}
		return
	}
	due := e.machine.NextTick()
	firesInTime := !e.timerAt.IsZero() && !due.Before(e.timerAt)
	if due.IsZero() || firesInTime {
		return
	}
	e.timerAt = due
	if e.timer == nil {
		e.timer = time.AfterFunc(time.Until(due), e.tick)
	} else {
		e.timer.Reset(time.Until(due))
	}
}

func (e *Entry[M, A]) tick() {
	var fx Effects[A]
	m, now := e.Begin()
	e.timerAt = time.Time{}
	if !m.Dead() {
		m.Tick(now, &fx)
	}
	e.End(&fx)
}

// loaded takes the first step after the state was loaded from the log. It also records the transactions that are still open in
// the state, so that the entry gets their markers.
func (e *Entry[M, A]) loaded() {
	e.step(func(m M, now time.Time, fx *Effects[A]) {
		if t := e.Partition.runtime.cfg.Transactions; t != nil { // nil if this coordinator's writes are never transactional
			for producerID := range t.Open(m) {
				e.Partition.transactions.add(producerID, e.Key)
			}
		}
		m.Loaded(now, fx)
	})
}

// step takes a step unless the key is dead.
func (e *Entry[M, A]) step(f func(m M, now time.Time, fx *Effects[A])) {
	var fx Effects[A]
	m, now := e.Begin()
	if !m.Dead() {
		f(m, now, &fx)
	}
	e.End(&fx)
}

// written takes the step that follows when a write is durable or has failed. It may be called
// in a callback of the log. base is the first offset of the batch that has the write.
func (e *Entry[M, A]) written(w Write, base int64, err error) {
	pool := &e.Partition.runtime.effects
	fx, _ := pool.Get().(*Effects[A])
	if fx == nil {
		fx = &Effects[A]{}
	}
	m, now := e.Begin()
	m.Written(now, w, base, err, fx)
	const inCallback = true
	e.end(fx, inCallback)
	fx.reset()
	pool.Put(fx)
}

// resign ends the state machine because the leadership has ended.
func (e *Entry[M, A]) resign() {
	var fx Effects[A]
	m, now := e.Begin()
	m.Resign(now, &fx)
	e.End(&fx)
}
