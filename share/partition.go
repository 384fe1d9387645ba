package share

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

type (
	stateMachine = machine.Machine[*Call, pendingAck]
	requestToken = machine.Token[pendingAck]
	effects      = machine.Effects[*Call, pendingAck]
)

// source says where a share-partition gets its records, its settings and its stored state. It never changes.
type source struct {
	cfg        *Config
	key        state.Key
	name       protocol.TopicPartition
	leadership replica.Leadership
}

func (s *source) id() PartitionID { return PartitionID{s.key.TopicID, s.key.Partition} }

func (s *source) rules() *queue.Rules { return &s.cfg.Settings(s.key.Group).Queue }

func (s *source) warn(msg string, args ...any) {
	s.cfg.Logger.Warn(msg, append([]any{"group", s.key.Group, "partition", s.name.String()}, args...)...)
}

// partition is a share-partition.
//
// Its state is in a pure state machine. Requests, appends, the timer and responses pass their events to it through the
// methods in events.go and events_*.go. The state machine does no I/O, but asks for effects, such as a request to the share
// coordinator or the wake-up of a fetch. The goroutine of an event also carries out these effects, with the methods in this file.
type partition struct {
	source
	manager  *Manager
	ctx      context.Context // ends with the share-partition
	cancel   context.CancelFunc
	wakeFunc func() // the method value p.wake, stored here so that an append need not allocate it

	// These copy facts of the state machine for readers that do not take mu. They change only while mu is held.
	closed  atomic.Pointer[error] // why the share-partition has closed
	awaited atomic.Bool           // fetches wait for records

	finder          finder
	sweeper         sweeper
	deadLetterTopic checkedTopic // belongs to the dead letter writer

	mu      sync.Mutex // each event takes it, and releases it with unlockAndRunEffects
	machine stateMachine
	gaps    record.Gaps // as of the last load
	bytes   int64       // the memory of the state machine
	timer   *time.Timer
	timerAt time.Duration // when the timer fires, or queue.Never
}

// newPartition returns a share-partition whose state machine already counts the caller's session as attached. Call open next.
func newPartition(m *Manager, key state.Key, l replica.Leadership) *partition {
	p := &partition{
		source:  source{cfg: &m.cfg, key: key, name: l.Partition().TopicPartition(), leadership: l},
		manager: m,
		machine: machine.New[*Call, pendingAck](m.origin),
		timerAt: queue.Never,
	}
	p.ctx, p.cancel = context.WithCancel(m.ctx)
	p.wakeFunc = p.wake
	p.finder = finder{source: &p.source, events: p, memory: &m.memory}
	p.finder.reader.scanner.partition = l.Partition()
	p.finder.reader.decoder = batchDecoder{source: &p.source, cache: m.batches}
	p.sweeper = sweeper{source: &p.source, ctx: p.ctx, manager: m, finder: &p.finder}
	return p
}

// watchToken is the token for Watch, by which a watcher tells its partitions apart. A share-partition watches only one.
const watchToken = 0

// open subscribes to the commits of the partition, and begins to load the state.
func (p *partition) open() {
	p.leadership.Partition().Watch(p, watchToken, replica.Commits)
	if p.closeErr() != nil { // the share-partition has closed meanwhile, and its Unwatch may have come before this Watch
		p.leadership.Partition().Unwatch(p, watchToken)
	}
	p.reload()
}

// closeErr returns why the share-partition has closed, or nil.
func (p *partition) closeErr() error {
	if err := p.closed.Load(); err != nil {
		return *err
	}
	return nil
}

// input reads what the state machine needs for an event. The caller holds mu, so that the time and the offsets never go
// back from one event to the next.
func (p *partition) input() machine.Input {
	in := machine.Input{Now: p.manager.now(), Rules: p.rules(), MemoryExceeded: p.manager.memory.isStateTooLarge(p.bytes)}
	log, err := p.leadership.Log()
	if err != nil {
		in.LogErr = err
		return in
	}
	in.AwaitsDownload = p.finder.downloadWait.isActive()
	in.Gaps = p.gaps
	in.LogStart = log.StartOffset()
	in.LogEnd = log.HighWatermark()
	if in.Rules.ReadCommitted {
		in.LogEnd = log.LastStableOffset()
	}
	return in
}

// unlockAndRunEffects ends an event. It releases mu, and carries out the effects that the state machine has asked for.
// These may cause further events before it returns.
func (p *partition) unlockAndRunEffects() {
	// e is large, so it is passed by pointer. Copies would force a new goroutine, such as that of a woken fetch, to grow its stack.
	var e effects
	p.takeEffectsAndUnlock(&e)
	if e.Closed != nil {
		p.cancel()
		p.leadership.Partition().Unwatch(p, watchToken)
		p.manager.forget(p)
	}
	p.logFailures(&e)
	if e.WriteDeadLetters { // start the writer first, because p.send below may wait for a disk
		w := &deadLetterWriter{source: &p.source, queue: p, slots: p.manager.deadLetterSlots, checked: &p.deadLetterTopic}
		p.manager.spawn(func() { w.run(p.ctx) })
	}
	if e.Request.Op != machine.OpNone {
		p.send(&e.Request)
	}
	for _, a := range e.Acks { // the acknowledgements that have ended
		a.complete(e.AckErr)
	}
}

// takeEffectsAndUnlock moves the effects of an event to e, and releases mu. Before that, it carries out the effects
// that must keep the order of the events. None of them blocks or causes another event in this goroutine.
func (p *partition) takeEffectsAndUnlock(e *effects) {
	defer p.mu.Unlock()
	p.machine.TakeEffects(e)
	if e.MemoryChange != 0 {
		p.bytes += e.MemoryChange
		p.manager.memory.Add(e.MemoryChange)
	}
	p.setTimer(e.TickAt)
	if e.Closed != nil {
		p.closed.Store(new(e.Closed))
		if p.timer != nil {
			p.timer.Stop()
		}
	}
	// The field WakeOne has one waiting fetch, and RetryAll has several. Each of these fetches tries again to acquire records.
	if e.WakeOne != nil {
		go e.WakeOne.resume()
	}
	for _, c := range e.RetryAll {
		go c.resume()
	}
}

// setTimer makes sure that p.tick runs at the given time or before. The timer is not moved to a later time,
// because nearly every acknowledgement would move it. An early tick only sets the timer again.
func (p *partition) setTimer(at time.Duration) {
	if at >= p.timerAt {
		return
	}
	p.timerAt = at
	if p.timer == nil {
		p.timer = time.AfterFunc(at-p.manager.now(), p.tick)
	} else {
		p.timer.Reset(at - p.manager.now())
	}
}

func (p *partition) logFailures(e *effects) {
	if e.LoadFailure != nil {
		p.warn("cannot load the state of a share-partition; its members get no records meanwhile", "err", e.LoadFailure)
	}
	if e.WriteFailure != nil {
		p.warn("cannot store the state of a share-partition; acknowledgements fail meanwhile", "err", e.WriteFailure)
	}
	if e.Lost > 0 {
		p.warn("retention or DeleteRecords has removed records that a share group had not finished; "+
			"add workers, or raise the topic's retention", "records", e.Lost)
	}
	if e.Limit != "" {
		p.warn(limitWarnings[e.Limit])
	}
}

var limitWarnings = map[sharestatus.Limit]string{
	sharestatus.LimitMemory: "a queue delivers no new records until earlier ones are done, " +
		"because it has no memory for more; raise gracchus.share.memory.bytes",
	sharestatus.LimitCoordinator: "a queue delivers no new records until earlier ones are done, " +
		"because its share coordinator has no room for more; raise gracchus.share.state.memory.bytes",
}

// send sends a request to the share coordinator. The result comes as a later event.
func (p *partition) send(r *machine.Request[pendingAck]) {
	token := r.Token
	switch r.Op {
	case machine.OpLoad:
		p.manager.spawn(func() { p.runLoad(token) })
	case machine.OpCheck:
		done := func(coordinatorIsFull bool, err error) { p.checkDone(token, coordinatorIsFull, err) }
		p.cfg.Store.Check(p.key, r.Update.StateEpoch, r.Update.LeaderEpoch, done)
	case machine.OpWrite:
		done := func(coordinatorIsFull bool, err error) { p.writeDone(token, coordinatorIsFull, err) }
		p.cfg.Store.Write(p.key, r.Update, done)
	}
}

// runLoad waits until a load may begin, reads the stored state, and passes it to the state machine.
func (p *partition) runLoad(token requestToken) {
	if err := async.Sleep(p.manager.ctx, token.Start-p.manager.now()); err != nil {
		return // the broker stops
	}
	result, err := p.load(p.manager.ctx)
	p.loadDone(token, result, err)
}
