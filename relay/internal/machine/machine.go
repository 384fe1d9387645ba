package machine

import (
	"context"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// Machine is the leader of one relay partition. [Machine.Step] does the work.
//
// It is not safe for concurrent use. After an error it is unusable, because its state may be ahead of the log: load a new one.
type Machine struct {
	log        Log
	settings   func() (*relayconfig.Settings, error)
	pressure   func(growth int64) Pressure
	state      *state.State
	journal    *journal  // appends steps and checkpoints to the log
	payloads   *payloads // reads records from the log
	router     *router
	dedup      *dedup
	intake     *intake
	timers     *timers
	dispatcher *dispatcher
	cleaner    *cleaner

	// Lost is the number of pending and queued records that Load dropped, because somebody else has deleted or skipped their
	// payloads. It is −1 if the checkpoint was deleted, too.
	Lost int
}

// Load reads the state from the log. The error wraps ErrNewerFormat if a later release wrote it.
func Load(ctx context.Context, cfg Config, nowMS int64) (*Machine, error) {
	if cfg.Limits == (Limits{}) {
		cfg.Limits = DefaultLimits()
	}
	settings, err := cfg.Settings()
	if err != nil {
		return nil, err
	}
	l, err := load(ctx, cfg.Log, cfg.Skipped, nowMS)
	if err != nil {
		return nil, err
	}
	s := l.state
	m := &Machine{log: cfg.Log, settings: cfg.Settings, pressure: cfg.Pressure, state: s, Lost: l.lostCount}
	if l.checkpointDeleted {
		m.Lost = -1
	}
	m.journal = &journal{
		log:                  cfg.Log,
		state:                s,
		limits:               cfg.Limits,
		checkpointOffset:     l.checkpoint,
		endOffset:            l.end,
		bytesSinceCheckpoint: l.bytesSinceCheckpoint,
	}
	for _, gap := range l.gaps {
		if gap.base >= s.Position { // it must not count as unread records
			m.journal.ownUnread = append(m.journal.ownUnread, gap)
			m.journal.ownRecordCount += gap.end - gap.base
		}
	}
	m.payloads = &payloads{log: cfg.Log, reserve: cfg.Reserve}
	m.router = &router{queues: &s.Queues, partitions: cfg.Partitions}
	m.router.setSettings(settings)
	m.dedup = &dedup{state: s, journal: m.journal, router: m.router}
	m.intake = &intake{
		log:      cfg.Log,
		limits:   cfg.Limits,
		state:    s,
		journal:  m.journal,
		payloads: m.payloads,
		router:   m.router,
		dedup:    m.dedup,
	}
	m.dispatcher = &dispatcher{
		limits:         cfg.Limits,
		state:          s,
		journal:        m.journal,
		payloads:       m.payloads,
		router:         m.router,
		batchBuilder:   newBatchBuilder(cfg.Partition, &s.Queues, m.payloads),
		leadership:     cfg.Leadership,
		loadedMS:       nowMS,
		targetsChanged: true,
		producerID:     noProducerID,
		lanes:          map[protocol.TopicPartition]*lane{},
		failing:        map[*lane]bool{},
	}
	m.timers = &timers{
		limits:      cfg.Limits,
		state:       s,
		journal:     m.journal,
		payloads:    m.payloads,
		router:      m.router,
		dedup:       m.dedup,
		loadedEnd:   l.end,
		wouldRefuse: m.dispatcher.wouldRefuse,
		backlog:     m.dispatcher.backlog,
	}
	m.cleaner = &cleaner{
		log:              cfg.Log,
		limits:           cfg.Limits,
		state:            s,
		journal:          m.journal,
		payloads:         m.payloads,
		segments:         l.segments,
		keepMS:           cfg.KeepMS,
		awaitsInspection: m.dispatcher.awaitsInspection,
	}
	m.dispatcher.repairer = &repairer{
		limits:  cfg.Limits,
		state:   s,
		journal: m.journal,
		cleaner: m.cleaner,
		timers:  m.timers,
		history: &history{scan: scanner{log: cfg.Log}},
		skipped: cfg.Skipped,
	}
	if m.Lost != 0 || l.mayLackSteps { // store the state without what was lost
		err = m.journal.writeCheckpoint(nowMS)
	}
	return m, err
}

// Settings returns the settings that the last Step has used.
func (m *Machine) Settings() *relayconfig.Settings { return m.router.settings }

// SetProducerID gives the machine an unused producer id for its new batches.
func (m *Machine) SetProducerID(id int64) { m.dispatcher.producerID = id }

// Sent reports the result of a Send.
func (m *Machine) Sent(r Result, nowMS int64) error { return m.dispatcher.sent(r, nowMS) }

// Inspected reports the result of an Inspection.
func (m *Machine) Inspected(f *Finding, nowMS int64) { m.dispatcher.inspected(f, nowMS) }

// LossRecorded reports that one of Effects.Losses is stored.
func (m *Machine) LossRecorded(loss Loss) {
	l := m.dispatcher.lanes[loss.Target]
	l.inspection.recordedLoss = loss
	m.dispatcher.runnable = append(m.dispatcher.runnable, l)
}

// TargetsChanged says that targets may have new leaders. Those that have failed are tried again at once.
func (m *Machine) TargetsChanged() {
	m.dispatcher.targetsChanged = true
	for _, l := range m.dispatcher.paused {
		l.retryAtMS = 0
	}
}

// Trimmed tells the machine whether Effects.Trim has succeeded. After a failure the machine tries again later.
func (m *Machine) Trimmed(ok bool, nowMS int64) { m.cleaner.trimmed(ok, nowMS) }

// Save appends the changes that are not in the log yet. Call it before the machine is given up.
func (m *Machine) Save(nowMS int64) error { return m.journal.saveIfChanged(nowMS) }
