package share

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

type (
	stateMachine = machine.Machine[*Call, pendingAck]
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

// partition is a share-partition: one partition that this broker leads, as one share group consumes it.
//
// Its state is a pure machine. Requests, appends, the timer and responses all pass their events to apply,
// which carries out the effects in the goroutine of the event.
type partition struct {
	source
	m        *Manager
	ctx      context.Context // ends with the share-partition
	cancel   context.CancelFunc
	onCommit func() // wake; a field, so that an append allocates nothing

	// These repeat facts of the machine for those who do not take mu. They change while it is held.
	closed  atomic.Pointer[error]
	awaited atomic.Bool // fetches wait for records

	// acquiring lets one fetch at a time acquire. Acknowledgements do not wait for it, and so not for the disk.
	acquiring sync.Mutex
	ranges    []queue.Range // scratch
	reader    logReader
	storeWait storeWait

	expiring    atomic.Bool // expireAll runs
	compaction  compactionCheck
	letterTopic checkedTopic // belongs to the dead letter writer

	mu      sync.Mutex // only transition takes it
	machine stateMachine
	bytes   int64 // the memory of the machine
	timer   *time.Timer
	timerAt time.Duration
}

// newPartition returns a share-partition that has one session. Call open next.
func newPartition(m *Manager, key state.Key, l replica.Leadership) *partition {
	p := &partition{
		source:  source{cfg: &m.cfg, key: key, name: l.Partition().TopicPartition(), leadership: l},
		m:       m,
		machine: machine.New[*Call, pendingAck](m.origin),
		timerAt: queue.Never,
	}
	p.ctx, p.cancel = context.WithCancel(m.ctx)
	p.onCommit = p.wake
	p.reader.walker.partition = l.Partition()
	p.reader.decoder = batchDecoder{source: &p.source, cache: m.batches}
	return p
}

func (p *partition) open() {
	p.leadership.Partition().Watch(p, 0, replica.Commits)
	if p.failure() != nil { // close may have come before Watch
		p.leadership.Partition().Unwatch(p, 0)
	}
	p.reload()
}

// failure returns why the share-partition has closed, or nil.
func (p *partition) failure() error {
	if err := p.closed.Load(); err != nil {
		return *err
	}
	return nil
}

// input reads what the machine needs for an event. Call it inside the event, so that the time and the
// offsets never go back from one event to the next.
func (p *partition) input() machine.Input {
	in := machine.Input{Now: p.m.now(), Rules: p.rules(), MemoryExceeded: p.m.memory.exceededBy(p.bytes)}
	if (len(in.Rules.Backoff) > 0 || in.Rules.OrderByKey) && p.cfg.LargeStates != nil { // other queues have small states
		in.SmallState = !p.cfg.LargeStates()
	}
	log, err := p.leadership.Log()
	if err != nil {
		in.LogErr = err
		return in
	}
	in.AwaitsStore = p.storeWait.active()
	in.LogStart = log.StartOffset()
	in.LogEnd = log.HighWatermark()
	if in.Rules.ReadCommitted {
		in.LogEnd = log.LastStableOffset()
	}
	return in
}

// apply passes one event to the machine, and carries out its effects. The lock is held while event runs,
// so event must not block. The effects may cause further events before apply returns.
func (p *partition) apply(event func(*stateMachine)) {
	var e effects // passed by pointer: large frames make the stack of a woken fetch grow
	p.transition(event, &e)
	if e.Closed != nil {
		p.cancel()
		p.leadership.Partition().Unwatch(p, 0)
		p.m.forget(p)
	}
	p.logFailures(&e)
	if e.WriteLetters { // before the request, which may wait for a disk
		w := &letterWriter{source: &p.source, queue: p, slots: p.m.letterSlots, checked: &p.letterTopic}
		p.m.spawn(func() { w.run(p.ctx) })
	}
	if e.Request.Op != machine.None {
		p.send(&e.Request)
	}
	for _, a := range e.Acks {
		a.complete(e.AckErr)
	}
}

// transition runs an event with the lock held. It also carries out those effects that must keep the order
// of the events. None of them blocks or causes another event in this goroutine.
func (p *partition) transition(event func(*stateMachine), e *effects) {
	p.mu.Lock()
	defer p.mu.Unlock()
	event(&p.machine)
	p.machine.TakeEffects(e)
	if e.Memory != 0 {
		p.bytes += e.Memory
		p.m.memory.Add(e.Memory)
	}
	p.setTimer(e.TickAt)
	if e.Closed != nil {
		p.closed.Store(new(e.Closed))
		if p.timer != nil {
			p.timer.Stop()
		}
	}
	if e.Wake != nil {
		go e.Wake.resume()
	}
	for _, c := range e.Resume {
		go c.resume()
	}
}

// setTimer makes sure that tick runs at that time or before. The timer is not moved to a later time,
// because nearly every acknowledgement would move it.
func (p *partition) setTimer(at time.Duration) {
	if at >= p.timerAt {
		return
	}
	p.timerAt = at
	if p.timer == nil {
		p.timer = time.AfterFunc(at-p.m.now(), p.tick)
	} else {
		p.timer.Reset(at - p.m.now())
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
		p.warn("retention or DeleteRecords has removed records that a share group had not finished; add workers, or raise the topic's retention", "records", e.Lost)
	}
	if e.Limit != "" {
		p.warn(limitWarnings[e.Limit])
	}
}

var limitWarnings = map[sharestatus.Limit]string{
	sharestatus.LimitMemory:      "a queue delivers no new records until earlier ones are done, because it has no memory for more; raise gracchus.share.memory.bytes",
	sharestatus.LimitCoordinator: "a queue delivers no new records until earlier ones are done, because its share coordinator has no room for more; raise gracchus.share.state.memory.bytes",
	sharestatus.LimitFeature:     "a queue delivers no new records, because share.partition.max.record.locks records wait; more can wait once all brokers have the feature queue.version",
}

// send sends a request to the share coordinator. Its result is the next event.
func (p *partition) send(r *machine.Request[pendingAck]) {
	token := r.Token
	switch r.Op {
	case machine.Load:
		p.m.spawn(func() {
			if async.Sleep(p.m.ctx, token.Start-p.m.now()) == nil {
				stored, leaderEpoch, err := p.load(p.m.ctx)
				p.apply(func(m *stateMachine) { m.LoadDone(token, stored, leaderEpoch, err, p.input()) })
			}
		})
	case machine.Check:
		p.cfg.Store.Check(p.key, r.Update.StateEpoch, r.Update.LeaderEpoch, func(full bool, err error) {
			p.apply(func(m *stateMachine) {
				in := p.input()
				if err == nil {
					m.CoordinatorFull(full, in)
				}
				m.CheckDone(token, err, in)
			})
		})
	case machine.Write:
		p.cfg.Store.Write(p.key, r.Update, func(full bool, err error) {
			p.apply(func(m *stateMachine) {
				in := p.input()
				if err == nil {
					m.CoordinatorFull(full, in)
				}
				m.WriteDone(token, err, in)
			})
		})
	}
}
