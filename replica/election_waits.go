package replica

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// An elected replica that may have lost records waits for other replicas before it leads (elections.go). This file
// records those waits, for log messages and for the command gracchus doctor. A wait has no time limit if more is
// missing than a reboot explains. The elections run in rounds, and each round looks at all waiting partitions again.

// Waits lists the partitions in which this broker was elected and waits for other replicas, ordered by name.
func (r *Replicas) Waits() []replicastatus.Wait {
	if r.elections == nil {
		return nil
	}
	return r.elections.waits.list()
}

// AwaitsElection reports whether this broker was elected in a partition of a topic, and does not lead it yet.
func (r *Replicas) AwaitsElection(topic string) bool {
	if r.elections == nil {
		return false
	}
	for p := range r.elections.stillPending() {
		if p.tp.Topic == topic {
			return true
		}
	}
	return false
}

// trackWait describes the wait of an undecided election. facts.Logs describes the replicas' logs, and d.Absent lists the replicas
// that have not responded. If the wait has a time limit, trackWait starts the partition's electionStopwatch. Otherwise it resets it.
func (e *elections) trackWait(p *Partition, facts election.Partition, d election.Decision) replicastatus.Wait {
	wait := replicastatus.Wait{
		Topic:     p.tp.Topic,
		Partition: p.tp.Partition,
		Leader:    e.shared.broker,
		Doubt:     facts.Logs[e.shared.broker].Doubt.String(),
		For:       d.Absent,
		Since:     time.Now(),
	}
	if !d.Limited {
		p.roleState.electionStopwatch.reset()
		return wait
	}
	p.roleState.electionStopwatch.start()
	wait.Until = time.Now().Add(d.Remaining)
	return wait
}

// stopwatch measures how long a partition has been in a wait with a time limit. It keeps running when the leader epoch
// changes. Safe for concurrent use.
type stopwatch struct {
	began atomic.Pointer[time.Time]
}

// start starts the stopwatch, unless it is running already.
func (s *stopwatch) start() {
	now := time.Now()
	s.began.CompareAndSwap(nil, &now)
}

func (s *stopwatch) reset() { s.began.Store(nil) }

func (s *stopwatch) elapsed() time.Duration {
	if began := s.began.Load(); began != nil {
		return time.Since(*began)
	}
	return 0
}

// waits has the result of the last round of elections, and logs its changes. Safe for concurrent use.
type waits struct {
	logger *slog.Logger
	limit  loglimit.Limit // thousands of partitions can wait for one broker

	mu  sync.Mutex
	all map[*Partition]replicastatus.Wait
}

// replace stores the waits of a round. A partition that has waited before keeps its starting time. A wait is logged when
// it is new, when the awaited brokers change, and when it gains or loses its time limit (Until).
func (w *waits) replace(next map[*Partition]replicastatus.Wait, alive func(id int32) bool) {
	w.mu.Lock()
	before := w.all
	for p, wait := range next {
		if old, waited := before[p]; waited {
			wait.Since = old.Since
			next[p] = wait
		}
	}
	w.all = next
	w.mu.Unlock()
	for p, wait := range next {
		old := before[p]
		same := slices.Equal(old.For, wait.For) && old.Until.IsZero() == wait.Until.IsZero()
		if !same && w.limit.Allow() {
			w.log(p, wait, alive)
		}
	}
	if n := w.limit.Suppressed(); n > 0 {
		w.logger.Warn("further partitions wait for replicas; gracchus doctor lists them", "count", n)
	}
}

func (w *waits) log(p *Partition, wait replicastatus.Wait, alive func(id int32) bool) {
	// Warn only if an awaited broker is down. Live brokers will respond soon.
	level := slog.LevelInfo
	if slices.ContainsFunc(wait.For, func(id int32) bool { return !alive(id) }) {
		level = slog.LevelWarn
	}
	limit := "none"
	if !wait.Until.IsZero() {
		limit = time.Until(wait.Until).Round(time.Second).String()
	}
	w.logger.Log(context.Background(), level,
		"a partition waits for other replicas, because its leader may have lost records that they have; "+
			"start their brokers, or give up these records with gracchus topic elect --unclean",
		"partition", p.tp.String(), "log", wait.Doubt, "brokers", wait.For, "limit", limit)
}

// list returns the waits of the last round, except for partitions whose election has ended since.
func (w *waits) list() []replicastatus.Wait {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []replicastatus.Wait
	for p, wait := range w.all {
		if p.roleState.Load().pendingElection != nil {
			all = append(all, wait)
		}
	}
	slices.SortFunc(all, func(a, b replicastatus.Wait) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}
