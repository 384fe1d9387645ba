package replica

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// If a replica that has lost records led at once, its followers would truncate their logs where its log ends. So an elected
// replica whose log is in doubt, for example after a power failure, first asks the other replicas where their logs end. Then it
// leads, waits, or declines in favour of a better replica, its successor.
//
// Only the elected replica decides, so this works with Kafka's controller too. The controller learns the outcome from the response to a
// LeaderAndIsr request. To report a new outcome, the broker asks it to send that request again. An election that needs only a gap, and
// no comparison, is pending here too (gap.go).
//
// This file has the loop that asks. election_decision.go acts on the answers.

// elections are the partitions in which this broker was elected but does not lead yet, and
// those in which it declined.
//
// One goroutine, the method run, asks and decides in "rounds". mu guards the maps; no other lock is taken while it is held. A
// broker that has no connections to other brokers (Config.Peers) has a nil *elections.
type elections struct {
	shared            *shared
	table             *table
	events            *events
	peers             Peers
	askForRoles       func()        // asks the controller to send all roles of this broker again
	waitLimit         time.Duration // gracchus.leader.election.wait.ms
	logger            *slog.Logger
	waits             waits          // the partitions that were waiting after the last round
	errorLogLimit     loglimit.Limit // limits the errors that each round repeats
	declineLogLimit   loglimit.Limit // limits log lines, because a broker with a new disk can decline thousands of elections
	objectionLogLimit loglimit.Limit // the same for upheld objections
	// mustAskForRoles makes the round end with askForRoles. It is set when an election has a new error code to report, and when a
	// replica that has declined needs its role as a follower. Only the method run uses this field.
	mustAskForRoles bool

	mu            sync.Mutex
	pending       map[*Partition]*electionState
	offlineEpochs map[*Partition]int32 // the epoch of each declined election, until the controller has reacted (decline.go)
	wakeup        chan struct{}        // holds at most one signal
}

// electionState is the state of one election that has no result yet.
type electionState struct {
	role *role // the role in which this broker was elected; its field pendingElection has the controller's RoleChange
	// hasProposed means that this broker has proposed a successor, so the controller may have put that replica into the ISR. This
	// broker must then not lead in this epoch: it would commit records without waiting for that ISR member. Only the method run uses it.
	hasProposed bool
	// hasLed means that this broker has led in this epoch until a follower objected. It needs a new epoch to lead again, because a gap
	// begins one.
	hasLed bool
}

const (
	// shortRoundPause is the pause before live replicas that have not responded are asked again. They may be starting.
	shortRoundPause = 250 * time.Millisecond
	// longRoundPause is the pause while all elections wait for brokers that are down. It ends early if a broker registers.
	longRoundPause = 2 * time.Second
)

func newElections(cfg Config, s *shared, table *table, events *events) *elections {
	return &elections{
		shared:        s,
		table:         table,
		events:        events,
		peers:         cfg.Peers,
		askForRoles:   cfg.ResendRoles,
		waitLimit:     cfg.Replication.ElectionWait,
		logger:        cfg.Logger,
		waits:         waits{logger: cfg.Logger},
		pending:       map[*Partition]*electionState{},
		offlineEpochs: map[*Partition]int32{},
		wakeup:        make(chan struct{}, 1),
	}
}

// mustAsk reports whether another replica may have records that this log has lost. It is false after an unclean
// election (c.Recovering), because the operator has accepted the loss.
func (e *elections) mustAsk(log *commitlog.Log, c *RoleChange) bool {
	if e == nil || len(c.Replicas) <= 1 { // there is nobody to ask
		return false
	}
	return !c.Recovering && e.shared.doubts.of(log) != replicastatus.NoDoubt
}

// add queues an election: the other replicas will be asked.
func (e *elections) add(p *Partition, r *role) { e.addState(p, &electionState{role: r}) }

func (e *elections) addState(p *Partition, state *electionState) {
	e.mu.Lock()
	e.pending[p] = state
	e.mu.Unlock()
	e.wake()
}

// wake begins the next round at once.
func (e *elections) wake() {
	if e != nil {
		async.Signal(e.wakeup)
	}
}

// run decides pending elections until ctx ends.
func (e *elections) run(ctx context.Context) {
	for {
		var again <-chan time.Time
		if delay := e.round(ctx); delay > 0 {
			again = time.After(delay)
		}
		select {
		case <-ctx.Done():
			return
		case <-e.wakeup:
		case <-again:
		}
	}
}

// round asks the replicas once and decides the elections that it can. It returns the pause before the next round, or 0 if
// nothing is left to do.
func (e *elections) round(ctx context.Context) time.Duration {
	pending := e.stillPending()
	e.leadWithoutAsking(ctx, pending)
	responses := e.askReplicas(ctx, pending)
	if ctx.Err() != nil {
		return 0
	}
	view := e.shared.view.Snapshot()
	e.removeSettled(view)
	accepted, waiting, successions := e.decide(pending, view, responses)
	e.leadAll(ctx, accepted)
	successions = e.informSuccessors(ctx, successions)
	e.proposeSuccessors(ctx, successions) // and declines the elections whose proposal is accepted
	e.waits.replace(waiting, e.shared.alive)
	if e.mustAskForRoles {
		e.mustAskForRoles = false
		e.askForRoles()
	}
	return e.nextDelay(waiting)
}

// nextDelay returns the pause after a round in which these partitions have waited.
func (e *elections) nextDelay(waiting map[*Partition]replicastatus.Wait) time.Duration {
	e.mu.Lock()
	unfinished := len(e.pending) + len(e.offlineEpochs)
	e.mu.Unlock()
	if unfinished == 0 {
		return 0
	}
	if unfinished > len(waiting) { // some partitions are unfinished without waiting for replicas, as after a refused proposal
		return shortRoundPause
	}
	for _, wait := range waiting {
		if slices.ContainsFunc(wait.For, e.shared.alive) { // it waits for a broker that runs
			return shortRoundPause
		}
	}
	return longRoundPause
}

// stillPending drops the elections whose partition has a newer role, and returns a copy of e.pending.
func (e *elections) stillPending() map[*Partition]*electionState {
	e.mu.Lock()
	defer e.mu.Unlock()
	pending := make(map[*Partition]*electionState, len(e.pending))
	for p, state := range e.pending {
		if p.roleState.Load() == state.role {
			pending[p] = state
		} else {
			delete(e.pending, p)
		}
	}
	return pending
}

// logEndResponses has the answers of the other replicas, by partition and broker.
type logEndResponses = map[protocol.TopicPartition]map[int32]logend.Response

// askReplicas asks the other live replicas of the partitions, including those outside of the ISR, where their logs end.
func (e *elections) askReplicas(ctx context.Context, pending map[*Partition]*electionState) logEndResponses {
	asked := map[int32][]protocol.TopicPartition{}
	for p, state := range pending {
		for _, id := range state.role.replicas {
			if id != e.shared.broker && e.shared.alive(id) {
				asked[id] = append(asked[id], p.tp)
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, leadershipCheckTimeout)
	defer cancel()
	return logend.AskAll(ctx, e.peers, peer.ForLeaderCheck, asked)
}

// electionError is the LeaderAndIsr result for a partition in which this broker was elected, but does not lead. ErrDeclined is a
// storage error, so the controller treats the replica as offline, and elects another leader.
func (r *role) electionError(tp protocol.TopicPartition) error {
	if r.declined {
		return fmt.Errorf("%v: %w", tp, ErrDeclined)
	}
	if r.pendingGap != nil {
		return fmt.Errorf("%v: %w", tp, errGapPending)
	}
	return fmt.Errorf("%v may have lost records, and this broker asks the other replicas first: %w", tp, kerr.LeaderNotAvailable)
}
