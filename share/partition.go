package share

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

const (
	// retryPause is the time between two attempts to load or store a state.
	retryPause = time.Second
	// keepUnused is how long a share-partition stays in memory without a session. It stays longer while
	// records wait.
	keepUnused = 5 * time.Minute
	// smallQueue is the memory that a queue may take even if the budget is exceeded, so that each makes
	// progress.
	smallQueue = 4 << 10
)

// partition is a share-partition: one partition that this broker leads, as one share group consumes it.
//
// Each change locks mu, changes the queue, and ends with proceedAndUnlock. That starts what follows from
// the change: a write, dead letters, the timer, a fetch that waits.
type partition struct {
	m          *Manager
	key        state.Key
	name       protocol.TopicPartition
	leadership replica.Leadership
	reader     logReader
	closed     atomic.Pointer[error] // why it has ended; set with mu held
	awaited    atomic.Bool           // fetches wait for records
	onCommit   func()                // wake; a field, so that an append allocates nothing

	mu          sync.Mutex
	q           *queue.Queue // nil while it loads, and after the end
	stateEpoch  int32
	leaderEpoch int32
	loads       int // counts the loads; only the last one has an effect
	checks      int // under way; no records are acquired meanwhile
	confirmed   machine.Confirmation
	sessions    int
	unusedSince time.Duration
	bytes       int64 // of q, as the budget has it
	hole        hole

	acks       []pendingAck  // wait for the next write
	writeAfter time.Duration // after a failure, only acknowledgements cause a write before this time
	waiters    machine.Waiters[*Call]
	letters    letterState
	losses     losses
	timer      *time.Timer
	timerAt    time.Duration
}

// hole means that the log has no whole batch between two offsets, so there is nothing to fetch yet.
type hole struct{ from, upTo int64 }

// newPartition returns a share-partition that has one session. Call open next.
func newPartition(m *Manager, key state.Key, l replica.Leadership) *partition {
	p := &partition{m: m, key: key, name: l.Partition().TopicPartition(), leadership: l, sessions: 1, timerAt: queue.Never}
	p.reader.p, p.onCommit = p, p.wake
	return p
}

func (p *partition) open() {
	p.leadership.Partition().Watch(p, 0, replica.Commits)
	if p.failure() != nil { // close may have come before Watch
		p.leadership.Partition().Unwatch(p, 0)
	}
	p.reload(nil)
}

func (p *partition) id() PartitionID { return PartitionID{p.key.TopicID, p.key.Partition} }

func (p *partition) rules() *queue.Rules { return &p.m.cfg.Settings(p.key.Group).Queue }

// failure returns why the share-partition has ended, or nil.
func (p *partition) failure() error {
	if err := p.closed.Load(); err != nil {
		return *err
	}
	return nil
}

// Changed implements replica.Watcher.
func (p *partition) Changed(uint32, bool) func() {
	if _, err := p.leadership.Log(); err != nil {
		return p.checkLeadership
	}
	if p.awaited.Load() {
		return p.onCommit
	}
	return nil
}

// checkLeadership closes the share-partition if its leadership has ended.
func (p *partition) checkLeadership() {
	if _, err := p.leadership.Log(); err != nil {
		p.close(err)
	}
}

// wake continues the fetches that wait, in this goroutine if possible.
func (p *partition) wake() {
	p.mu.Lock()
	next := p.nextWaiter(p.rules())
	p.resumeForBytes()
	p.mu.Unlock()
	if next != nil {
		next.resume()
	}
}

// readable returns the end of what the group may read. It lets the queue follow the log start. The caller
// holds mu, and q is not nil.
func (p *partition) readable(rules *queue.Rules) (upTo int64, err error) {
	log, err := p.leadership.Log()
	if err != nil {
		return 0, err
	}
	p.followLogStart(log.StartOffset())
	if upTo = log.HighWatermark(); rules.ReadCommitted {
		upTo = log.LastStableOffset()
	}
	return upTo, nil
}

// offerable returns the end of what a fetch may acquire now, or 0, and the end of what the group may read.
// The caller holds mu.
func (p *partition) offerable(rules *queue.Rules) (limit, upTo int64, err error) {
	if p.q == nil || p.checks > 0 {
		return 0, 0, p.failure()
	}
	upTo, err = p.readable(rules)
	if limit = upTo; upTo == p.hole.upTo {
		limit = p.hole.from
	}
	if p.bytes > smallQueue && p.m.memory.exceeded() {
		limit = min(limit, p.q.End())
	}
	return limit, upTo, err
}

// hasNews reports whether a fetch would get records or an error. The caller holds mu.
func (p *partition) hasNews(rules *queue.Rules) bool {
	limit, _, err := p.offerable(rules)
	if err != nil || limit == 0 {
		return err != nil
	}
	_, ok := p.q.NextFetchOffset(limit, rules)
	return ok
}

// nextWaiter takes the fetch that is to be woken now, or returns nil. The caller holds mu.
func (p *partition) nextWaiter(rules *queue.Rules) *Call {
	if !p.waiters.MayWake() || !p.hasNews(rules) {
		return nil
	}
	return p.waiters.WakeFirst()
}

// await adds a fetch to those that wait, unless there is something for it already.
func (p *partition) await(c *Call) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.awaited.Store(true) // before the high watermark is read, so that no append is missed
	p.waiters.Add(c)
	return p.hasNews(p.rules())
}

// watchBytes resumes a fetch after each append, until it leaves.
func (p *partition) watchBytes(c *Call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.awaited.Store(true)
	p.waiters.ForBytes = append(p.waiters.ForBytes, c)
}

// leave removes a fetch from those that wait. If it has left records, the next one is woken.
func (p *partition) leave(c *Call) {
	p.mu.Lock()
	p.waiters.Remove(c)
	p.awaited.Store(!p.waiters.Empty())
	p.proceedAndUnlock()
}

// acknowledge marks acknowledgements. Without an error, a is completed when they are stored, unless
// nothing must be stored. The caller calls proceed afterwards.
func (p *partition) acknowledge(h queue.Holder, acks []Ack, a pendingAck) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.failure(); err != nil {
		return err
	}
	if p.q == nil {
		return errNothingHeld
	}
	mustWrite, err := p.q.Acknowledge(h, acks, p.rules(), p.m.now())
	if mustWrite {
		a.call.pending.Add(1)
		p.acks = append(p.acks, a)
	}
	return err
}

func (p *partition) holds(h queue.Holder) (some, lastAttempt bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.q == nil {
		return false, false
	}
	return p.q.Holds(h, p.rules())
}

func (p *partition) endSession(h queue.Holder) {
	p.mu.Lock()
	if p.q != nil {
		p.q.EndSession(h, p.rules(), p.m.now())
	}
	p.proceedAndUnlock()
}

// attach adds a session. It returns false if the share-partition has ended.
func (p *partition) attach() bool {
	p.mu.Lock()
	ok := p.failure() == nil
	p.sessions++
	p.mu.Unlock()
	p.check(false)
	return ok
}

func (p *partition) detach() {
	p.mu.Lock()
	p.sessions--
	p.unusedSince = p.m.now()
	p.proceedAndUnlock()
}

// proceed starts what follows from earlier changes.
func (p *partition) proceed() {
	p.mu.Lock()
	p.proceedAndUnlock()
}

func (p *partition) proceedAndUnlock() {
	q := p.q
	if q == nil {
		p.mu.Unlock()
		return
	}
	if next := p.nextWaiter(p.rules()); next != nil {
		go next.resume()
	}
	if n := q.Bytes(); n != p.bytes {
		p.m.memory.add(n - p.bytes)
		p.bytes = n
	}
	startLetters := q.Counts().Letters > 0 && !p.letters.running
	p.letters.running = p.letters.running || startLetters

	wakeAt := q.Deadline()
	if p.sessions == 0 {
		wakeAt = min(wakeAt, p.unusedSince+keepUnused)
	}
	write := q.NeedsWrite() && !q.Writing()
	if write && len(p.acks) == 0 && p.m.now() < p.writeAfter {
		write, wakeAt = false, min(wakeAt, p.writeAfter)
	}
	p.setTimer(wakeAt)
	var update state.Update
	var acks []pendingAck
	if write {
		update = state.Update{StateEpoch: p.stateEpoch, LeaderEpoch: p.leaderEpoch}
		update.StartOffset, update.Batches = q.BeginWrite(nil)
		acks, p.acks = p.acks, nil
	}
	p.mu.Unlock()

	if startLetters {
		p.m.spawn(func() { writeLetters(p) })
	}
	if write {
		began := p.m.now()
		p.m.cfg.Store.Write(p.key, update, func(err error) { p.written(q, began, acks, err) })
	}
}

// written ends a write of the queue q, and responds to its acknowledgements.
func (p *partition) written(q *queue.Queue, began time.Duration, acks []pendingAck, err error) {
	p.mu.Lock()
	now := p.m.now()
	q.EndWrite(err == nil, p.rules(), now)
	p.confirmed.Note(began, now, err)
	firstFailure := err != nil && p.writeAfter == 0
	if p.writeAfter = 0; err != nil {
		p.writeAfter = now + retryPause
	}
	p.mu.Unlock()
	switch {
	case state.Stale(err):
		p.reload(q)
		err = errReplaced
	case err != nil:
		if firstFailure && p.failure() == nil {
			p.warn("cannot store the state of a share-partition; acknowledgements fail meanwhile", "err", err)
		}
		err = apierror.New(kerr.KafkaStorageError, "The share coordinator has not stored the acknowledgement (%v). Send it again.", err)
	}
	for _, a := range acks {
		a.complete(err)
	}
	p.proceed()
}

var errReplaced = apierror.New(kerr.NotLeaderForPartition, "The state of the share-partition was replaced, or it has a newer leader.")

func (p *partition) warn(msg string, args ...any) {
	p.m.cfg.Logger.Warn(msg, append([]any{"group", p.key.Group, "partition", p.name.String()}, args...)...)
}

// setTimer makes sure that expire runs at that time or before. The timer is not moved to a later time,
// because nearly every acknowledgement would move it. The caller holds mu.
func (p *partition) setTimer(at time.Duration) {
	if at >= p.timerAt {
		return
	}
	p.timerAt = at
	if p.timer == nil {
		p.timer = time.AfterFunc(at-p.m.now(), p.expire)
	} else {
		p.timer.Reset(at - p.m.now())
	}
}

// expire ends locks and back-offs, and the share-partition itself if nobody needs it. It logs lost records.
func (p *partition) expire() {
	p.mu.Lock()
	p.timerAt = queue.Never
	defer p.logLosses(p.takeLosses())
	if q, now := p.q, p.m.now(); q != nil {
		q.Expire(p.rules(), now)
		if p.sessions == 0 && now >= p.unusedSince+keepUnused {
			if n := q.Counts(); n.Waiting+n.Letters == 0 && !q.NeedsWrite() && !q.Writing() {
				p.closeAndUnlock(errUnused)
				return
			}
			p.unusedSince = now
		}
	}
	p.proceedAndUnlock()
}

var errUnused = apierror.New(kerr.NotLeaderForPartition, "The share-partition was dropped, because it had no session.")

// close ends the share-partition. Requests that wait for it get err.
func (p *partition) close(err error) {
	p.mu.Lock()
	p.closeAndUnlock(err)
}

func (p *partition) closeAndUnlock(err error) {
	if !p.closed.CompareAndSwap(nil, &err) {
		p.mu.Unlock()
		return
	}
	defer p.logLosses(p.takeLosses())
	acks := p.dropQueue()
	if p.timer != nil {
		p.timer.Stop()
	}
	p.letters.stop()
	p.resumeAll()
	p.mu.Unlock()

	p.leadership.Partition().Unwatch(p, 0)
	p.m.forget(p)
	for _, a := range acks {
		a.complete(err)
	}
}

// dropQueue forgets the state. It returns the acknowledgements that will not be stored. The caller holds
// mu.
func (p *partition) dropQueue() (acks []pendingAck) {
	p.m.memory.add(-p.bytes)
	acks, p.acks = p.acks, nil
	p.q, p.bytes = nil, 0
	p.loads++
	return acks
}

// check asks the share coordinator whether the state is still the stored one. No records are acquired
// meanwhile. A new session calls it, because the offsets of a group can be reset while it has no members.
// A fetch calls it if the confirmation has expired. It would ask again at once, so it sets pause.
func (p *partition) check(pause bool) {
	p.mu.Lock()
	q, stateEpoch, leaderEpoch := p.q, p.stateEpoch, p.leaderEpoch
	if q == nil {
		p.mu.Unlock()
		return
	}
	p.checks++
	p.mu.Unlock()
	began := p.m.now()
	p.m.cfg.Store.Check(p.key, stateEpoch, leaderEpoch, func(err error) {
		end := func() {
			p.mu.Lock()
			p.checks--
			p.confirmed.Note(began, p.m.now(), err)
			p.resumeForBytes()
			p.proceedAndUnlock()
		}
		if state.Stale(err) {
			p.reload(q)
		} else if err != nil && pause {
			time.AfterFunc(retryPause, end)
			return
		}
		end()
	})
}

// resumeAll resumes each fetch in a goroutine of its own.
func (p *partition) resumeAll() {
	for _, c := range slices.Concat(p.waiters.Line, p.waiters.ForBytes) {
		go c.resume()
	}
}

// resumeForBytes resumes the fetches that wait for MinBytes, each in a goroutine of its own.
func (p *partition) resumeForBytes() {
	for _, c := range p.waiters.ForBytes {
		go c.resume()
	}
}
