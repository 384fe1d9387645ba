package share

import (
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file passes events to the state machine of a share-partition: its life cycle, appends, waiting fetches, responses of the share
// coordinator, and dead letters. The files events_*.go have the events about records. Package machine documents each event. Most
// methods here take the lock, pass their event with p.input() (the time, the rules and the log's offsets), and carry out the effects
// when they unlock.

// Changed implements replica.Watcher: the replica calls it when the partition may have changed. Changed must not block, so it
// returns any further work as a function for the replica to call afterwards. nil means that there is none.
func (p *partition) Changed(uint32, bool) func() {
	// The change may be the end of a download from tiered storage, so the next read may succeed.
	p.finder.downloadWait.partitionChanged()
	if _, err := p.leadership.Log(); err != nil {
		return p.checkLeadership
	}
	if p.awaited.Load() { // fetches wait for records
		return p.wakeFunc // p.wake, stored to save an allocation
	}
	return nil
}

// checkLeadership closes the share-partition if its leadership has ended.
func (p *partition) checkLeadership() {
	if _, err := p.leadership.Log(); err != nil {
		p.close(err)
	}
}

// wake resumes the waiting fetches when the log has new committed records. The first of them runs in this goroutine.
func (p *partition) wake() {
	next := p.appended()
	if next != nil {
		next.resume()
	}
}

// appended tells the state machine of new records. It returns the first fetch to continue, or nil.
func (p *partition) appended() (next *Call) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.Appended(p.input())
}

// await lets a fetch wait for records. It reports whether the fetch should try again at once.
func (p *partition) await(c *Call) (ready bool) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.awaited.Store(true) // before the high watermark is read, so that no append is missed
	return p.machine.Await(c, p.input())
}

// awaitMinBytes lets a fetch wait for its MinBytes. The fetch is resumed after each append, until it calls p.leave.
func (p *partition) awaitMinBytes(c *Call) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.awaited.Store(true)
	p.machine.AwaitMinBytes(c)
}

// leave removes a fetch from the waiting ones.
func (p *partition) leave(c *Call) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.Leave(c, p.input())
	p.awaited.Store(p.machine.HasWaiters())
}

// attach adds a session. It returns false if the share-partition is closed.
func (p *partition) attach() (ok bool) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.Attach(p.input())
}

func (p *partition) detach() {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.Detach(p.input())
}

// keepOpen postpones the close of a share-partition that has no session.
func (p *partition) keepOpen() {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.Use(p.input())
}

// validateState asks the share coordinator whether the loaded state is still valid.
func (p *partition) validateState() {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.Validate(p.input())
}

// step starts the work that is due, such as a write of the changes.
func (p *partition) step() {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.Step(p.input())
}

func (p *partition) reload() {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.Reload(p.input())
}

func (p *partition) close(err error) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.Close(err)
}

func (p *partition) tick() {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.timerAt = queue.Never // the timer has fired, and is no longer set
	p.machine.Tick(p.input())
}

// awaitsCoordinator reports whether deliveries wait for the share coordinator to load or check the state, and have waited for
// less than machine.ShortWait.
func (p *partition) awaitsCoordinator() bool {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.AwaitsCoordinator(p.manager.now())
}

func (p *partition) loadDone(token requestToken, result loaded, err error) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.gaps = result.gaps
	p.machine.LoadDone(token, result.stored, result.leaderEpoch, err, p.input())
}

// checkDone takes the response to a check. full means that the share coordinator has no room for a larger state.
func (p *partition) checkDone(token requestToken, full bool, err error) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	in := p.input()
	if err == nil {
		p.machine.CoordinatorFull(full, in)
	}
	p.machine.CheckDone(token, err, in)
}

// writeDone takes the response to a write. full means that the share coordinator has no room for a larger state.
func (p *partition) writeDone(token requestToken, full bool, err error) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	in := p.input()
	if err == nil {
		p.machine.CoordinatorFull(full, in)
	}
	p.machine.WriteDone(token, err, in)
}

// nextDeadLetters returns the first records that need a dead letter, and the generation of the loaded state. The caller passes the
// generation to deadLettersDone, because the state can be replaced between the two calls.
func (p *partition) nextDeadLetters(limit int) ([]queue.DeadLetter, machine.Generation) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.NextDeadLetters(limit)
}

// deadLettersDone finishes records from nextDeadLetters. written is false if their dead letters were dropped.
func (p *partition) deadLettersDone(g machine.Generation, offsets []int64, written bool) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.DeadLettersDone(g, offsets, written, p.input())
}

// deadLettersBlocked records why dead letters cannot be written, for the status. nil means that they can be written again.
func (p *partition) deadLettersBlocked(err error) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.DeadLettersBlocked(err, p.input())
}

// report returns the status. ok is false if the state is not loaded, or the broker no longer leads the partition.
func (p *partition) report() (r machine.Report, ok bool) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.Report(p.input())
}
