package replica

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// After a power failure a log can end below its high watermark: committed records are missing
// (commitlog.Log.LostBelow). If the controller elects such a replica and it leads at once, as
// in Kafka, its followers truncate their logs where its log ends. Records are lost that others
// still had.
//
// So this broker asks the other in-sync replicas for their log end offsets first. It leads if
// none of them has more. Otherwise it responds to the controller as if its log directory had
// failed, and the controller elects another replica. That replica does the same. With each
// election the elected replica has more records, or is the last one in sync. The controller
// needs no support for this, so it works with Kafka's controller, too.

// elections are the partitions in which this broker was elected but does not lead yet, and
// those in which it declined.
//
// Concurrency: one goroutine, run, asks and decides. mu guards the maps; no other lock is taken
// while it is held.
type elections struct {
	shared      *shared
	table       *table
	events      *events
	peers       Peers
	resendRoles func()
	logger      *slog.Logger

	mu      sync.Mutex
	pending map[*Partition]*role // elections without a result, with the role in which this broker was elected
	offline map[*Partition]int32 // the controller believes this replica to be offline; with the leader epoch that it declined
	wakeup  chan struct{}        // holds at most one signal

	loggedWaits map[*Partition]string // used by run: the replicas that the last log message named
}

// electionRetryDelay is the pause before replicas that have not responded are asked again. They
// may be starting.
const electionRetryDelay = 250 * time.Millisecond

func newElections(cfg Config, s *shared, table *table, events *events) *elections {
	return &elections{
		shared: s, table: table, events: events, peers: cfg.Peers, resendRoles: cfg.ResendRoles, logger: cfg.Logger,
		pending: map[*Partition]*role{}, offline: map[*Partition]int32{}, wakeup: make(chan struct{}, 1), loggedWaits: map[*Partition]string{},
	}
}

// mustAsk reports whether the log lacks committed records that another in-sync replica
// may have. After an unclean election the operator has accepted their loss.
func (e *elections) mustAsk(lostBelow int64, c *RoleChange) bool {
	return e != nil && lostBelow > 0 && !c.Recovering && slices.ContainsFunc(c.ISR, func(id int32) bool { return id != e.shared.broker })
}

// add queues an election: the other replicas will be asked.
func (e *elections) add(p *Partition, r *role) {
	e.mu.Lock()
	e.pending[p] = r
	e.mu.Unlock()
	async.Signal(e.wakeup)
}

// run decides pending elections until ctx ends.
func (e *elections) run(ctx context.Context) {
	for {
		var again <-chan time.Time
		if e.round(ctx) {
			again = time.After(electionRetryDelay)
		}
		select {
		case <-ctx.Done():
			return
		case <-e.wakeup:
		case <-again:
		}
	}
}

// round asks the replicas once and decides the elections that it can. It reports whether some
// are left.
func (e *elections) round(ctx context.Context) (more bool) {
	elected := e.current()
	ends := e.ask(ctx, elected)
	if ctx.Err() != nil {
		return false
	}
	changed := e.removeSettled(e.shared.view.Snapshot())
	for p, r := range elected {
		if r.log.Disk().Hangs() {
			continue // do not let the other partitions wait for this disk
		}
		others := e.candidates(r, ends[p.tp])
		own := endOf(r.log)
		switch verdict, other := decideElection(own, others); verdict {
		case electionWon:
			changed = e.becomeLeader(p, r) || changed
		case electionDeclined:
			e.logger.Info("this replica lacks committed records and leaves the leadership to another replica that has more",
				"partition", p.tp.String(), "end", own.Offset, "other", other.broker, "otherEnd", other.end.Offset)
			changed = e.decline(p, r) || changed
		case electionWaits:
			e.logWaiting(p, r, others)
		}
	}
	if changed {
		e.resendRoles()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.pending)+len(e.offline) > 0
}

// current returns the elections that are still pending. A newer role has decided the others.
func (e *elections) current() map[*Partition]*role {
	e.mu.Lock()
	defer e.mu.Unlock()
	elected := make(map[*Partition]*role, len(e.pending))
	for p, r := range e.pending {
		if p.role.Load() == r {
			elected[p] = r
		} else {
			delete(e.pending, p)
		}
	}
	for p := range e.loggedWaits {
		if elected[p] == nil {
			delete(e.loggedWaits, p)
		}
	}
	return elected
}

// ask asks all live in-sync brokers in parallel.
func (e *elections) ask(ctx context.Context, elected map[*Partition]*role) map[protocol.TopicPartition]map[int32]logend.Response {
	asked := map[int32][]protocol.TopicPartition{}
	for p, r := range elected {
		for _, id := range r.pendingElection.ISR {
			if id != e.shared.broker && e.shared.alive(id) {
				asked[id] = append(asked[id], p.tp)
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, leadershipCheckTimeout)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	all := make(map[protocol.TopicPartition]map[int32]logend.Response, len(elected))
	for id, partitions := range asked {
		asking.Go(func() {
			ends, err := logend.Ask(ctx, e.peers, peer.Target{Broker: id, Purpose: peer.ForLeaderCheck}, partitions)
			if err != nil {
				e.logger.Debug("an in-sync replica has not returned its log end offset", "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for tp, a := range ends {
				if all[tp] == nil {
					all[tp] = map[int32]logend.Response{}
				}
				all[tp][id] = a
			}
		})
	}
	asking.Wait()
	return all
}

// candidate is another in-sync replica.
type candidate struct {
	broker int32
	state  candidateState
	end    logend.End // if state is responded
}

type candidateState int8

const (
	noResponse candidateState = iota // it has not responded yet, or is down
	responded                        // it sent its log end offset
	refused                          // it is alive but does not support or allow the request
)

// candidates returns the other in-sync replicas that count. If unclean elections are allowed,
// those that are down do not count.
func (e *elections) candidates(r *role, ends map[int32]logend.Response) (others []candidate) {
	unclean := r.log.Config().UncleanLeaderElection
	for _, id := range r.pendingElection.ISR {
		if id == e.shared.broker || unclean && !e.shared.alive(id) {
			continue
		}
		c := candidate{broker: id}
		if a, ok := ends[id]; ok {
			switch a.Err {
			case nil:
				c.state, c.end = responded, a.End
			case kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.UnsupportedVersion:
				c.state = refused
			}
		}
		others = append(others, c)
	}
	return others
}

type verdict int8

const (
	electionWaits    verdict = iota // wait for responses
	electionWon                     // no other replica has more
	electionDeclined                // leave the leadership to another replica
)

// decideElection decides what an elected replica does that lacks committed records. It is pure.
// If the replica declines, other is the one that has most records, or may have all.
func decideElection(own logend.End, others []candidate) (v verdict, other candidate) {
	v, best := electionWon, own
	for _, c := range others {
		switch {
		case c.state == responded && c.end.Above(best):
			v, other = electionDeclined, c
			best = c.end
		case v == electionDeclined:
		case c.state == refused:
			v, other = electionDeclined, c
		case c.state == noResponse:
			v = electionWaits
		}
	}
	return v, other
}

// becomeLeader makes this broker the leader that it was elected to be.
func (e *elections) becomeLeader(p *Partition, elected *role) bool {
	defer e.events.deliver()
	p.role.changeMu.Lock()
	defer p.role.changeMu.Unlock()
	next, err := p.setRole(func(current *role) (*role, error) {
		if current != elected {
			return nil, nil
		}
		next := *current
		next.pendingElection = nil
		return next.lead(current, elected.pendingElection, e.logger)
	})
	if err != nil {
		e.logger.Error("cannot lead a partition", "partition", p.tp.String(), "err", err)
	}
	if next != nil {
		e.events.announce(p.tp, next)
	}
	return next != nil
}

// decline leaves the leadership to another replica. When the controller repeats its request,
// the response is an error.
func (e *elections) decline(p *Partition, elected *role) bool {
	p.role.changeMu.Lock()
	defer p.role.changeMu.Unlock()
	next, _ := p.setRole(func(current *role) (*role, error) {
		if current != elected {
			return nil, nil
		}
		next := *current
		next.declined = true
		return &next, nil
	})
	if next == nil {
		return false
	}
	e.markOffline(p, next.leaderEpoch)
	return true
}

// markOffline notes that the controller believes this broker to be offline in a partition, or is
// about to, because the broker does not lead in the epoch in which it was elected.
func (e *elections) markOffline(p *Partition, epoch int32) {
	e.mu.Lock()
	e.offline[p] = epoch
	e.mu.Unlock()
	async.Signal(e.wakeup)
}

// removeSettled removes the partitions that another live broker leads by now, or in which this
// broker is not in sync any more. It reports whether there were any. The controller believes
// this replica to be offline, so it does not send it the new leader. This broker has to ask for
// its roles again. The controller would not elect it again without an unclean election.
//
// Only a newer epoch than the declined one counts. Before, the view may still name the previous
// leader, and the controller would be asked before it has decided.
func (e *elections) removeSettled(view *cluster.Snapshot) (some bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for p, declined := range e.offline {
		if e.table.get(p.tp) != p { // the partition was deleted
			delete(e.offline, p)
			continue
		}
		state, known := view.Partition(p.tp)
		if !known || state.LeaderEpoch <= declined {
			continue
		}
		if _, alive := view.Broker(state.Leader); alive && state.Leader != e.shared.broker || !slices.Contains(state.ISR, e.shared.broker) {
			delete(e.offline, p)
			some = true
		}
	}
	return some
}

// logWaiting logs which replicas a partition waits for, once for each set of replicas.
func (e *elections) logWaiting(p *Partition, r *role, others []candidate) {
	var names []string
	for _, c := range others {
		if c.state == noResponse {
			names = append(names, fmt.Sprint(c.broker))
		}
	}
	whom := strings.Join(names, " ")
	if e.loggedWaits[p] == whom {
		return
	}
	e.loggedWaits[p] = whom
	level := slog.LevelWarn
	if !slices.ContainsFunc(others, func(c candidate) bool { return c.state == noResponse && !e.shared.alive(c.broker) }) {
		level = slog.LevelInfo // they are about to respond
	}
	e.logger.Log(context.Background(), level, "this replica lacks committed records and waits for the log end offsets of other in-sync replicas before it leads; if these brokers do not come back, run an unclean election, which chooses the replica that has most records",
		"partition", p.tp.String(), "end", r.log.EndOffset(), "committedBelow", r.log.LostBelow(), "brokers", whom)
}

// electionError is the response when the controller repeats the role in which this broker was
// elected.
func (r *role) electionError(tp protocol.TopicPartition) error {
	if r.declined {
		return fmt.Errorf("%v lacks committed records that another replica has: %w", tp, kerr.KafkaStorageError)
	}
	return fmt.Errorf("%v lacks committed records, and this broker asks the other replicas first: %w", tp, kerr.LeaderNotAvailable)
}
