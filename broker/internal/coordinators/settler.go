package coordinators

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/txn"
)

const (
	// settleInterval is the time between two looks, in which the settler goes through all partitions. settleRetry replaces it at first
	// while a gap is unsettled.
	settleInterval = 2 * time.Second
	settleRetry    = 50 * time.Millisecond
	// maxQuestions bounds the partitions and the open transactions of one inquiry, and so its size. It is large, because
	// the coordinators read their logs for each inquiry about gaps.
	maxQuestions = 10_000
	// maxProducers bounds the producers of those partitions, and so the size of an answer. A response may have 100 MiB.
	maxProducers = 100_000
)

// settler works for the partitions that this broker leads. It ends the transactions that no coordinator will end, because the
// partition has lost records (settle_gaps.go) or the transaction log has (settle_orphans.go). One goroutine does all the work.
type settler struct {
	set    *Set
	deps   Deps
	logger *slog.Logger
	warns  loglimit.Limit
	tasks  async.Group
	wake   chan struct{}

	mu     sync.Mutex
	closed map[protocol.TopicPartition]closure // the partitions that refuse transactions

	watched map[openKey]watch // the open transactions of the last look
}

// closure says since when a leadership has refused transactions, at the latest.
type closure struct {
	leaderEpoch int32
	since       time.Time
}

func newSettler(set *Set, d Deps) *settler {
	return &settler{
		set: set, deps: d, logger: d.Logger("kafka.coordinator.transaction.TransactionCoordinator"),
		wake: make(chan struct{}, 1), closed: map[protocol.TopicPartition]closure{},
	}
}

func (s *settler) start() { s.tasks.Go(s.run) }

func (s *settler) stop() { s.tasks.Stop() }

// roleChanged causes a look at once if a partition begins to wait for the settling of a gap, or if a coordinator moves here.
func (s *settler) roleChanged(e replica.RoleEvent) {
	p, err := s.deps.Replicas.Partition(e.Partition)
	// A tiered log gets its gap later, without another event. Until then it refuses all records.
	waits := err == nil && (e.Role == replica.Leader && p.EndUnknown() || p.WaitsForSettling())
	if waits {
		s.closedSince(e.Partition, e.Epoch)
	} else {
		s.forgetClosure(e.Partition)
	}
	if !waits && e.Partition.Topic != protocol.TransactionStateTopic {
		return
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// closedSince returns since when a partition has refused transactions. The first call for a leadership sets that time.
func (s *settler) closedSince(tp protocol.TopicPartition, leaderEpoch int32) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, found := s.closed[tp]
	if !found || c.leaderEpoch != leaderEpoch {
		c = closure{leaderEpoch: leaderEpoch, since: time.Now()}
		s.closed[tp] = c
	}
	return c.since
}

func (s *settler) forgetClosure(tp protocol.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.closed, tp)
}

func (s *settler) run(ctx context.Context) {
	retry := settleRetry
	for {
		pause := settleInterval
		if hasUnsettled := s.look(ctx); hasUnsettled {
			pause = retry
			retry = min(2*retry, settleInterval)
		} else {
			retry = settleRetry
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		case <-s.wake:
			retry = settleRetry
			_ = async.Sleep(ctx, settleRetry) // the roles of many partitions change together, and should share an inquiry
		}
	}
}

// look settles what it can. It reports whether a gap is left.
func (s *settler) look(ctx context.Context) (hasUnsettled bool) {
	if !s.deps.View.HasTopic(protocol.TransactionStateTopic) {
		return false // the cluster has no transactions, so the gaps can wait
	}
	var withGap, others []*replica.Transactions
	for _, t := range s.deps.Replicas.Transactions() {
		if t.Gap.Unsettled {
			withGap = append(withGap, &t)
		} else {
			others = append(others, &t)
		}
	}
	err := s.settleGaps(ctx, withGap)
	if err != nil && ctx.Err() == nil && s.hasWaitedLong() && s.warns.Allow() {
		s.logger.Warn("partitions that may have lost records refuse transactions until all coordinators have answered",
			"partitions", len(withGap), "err", err)
	}
	if err := s.abortOrphans(ctx, others); err != nil {
		s.logger.Debug("cannot check the open transactions with their coordinators", "err", err)
	}
	return err != nil
}

// hasWaitedLong reports whether a partition has been closed for longer than a start of all brokers takes.
func (s *settler) hasWaitedLong() bool {
	const long = 30 * time.Second
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.closed {
		if time.Since(c.since) > long {
			return true
		}
	}
	return false
}

// ending is an open transaction that the leader ends with a marker of its own.
type ending struct {
	in       *replica.Transactions
	producer producerstate.Producer
	verdict  txn.Verdict
}

// newEnding returns the ending that the findings prescribe. A transaction that no coordinator knows is aborted.
func newEnding(in *replica.Transactions, producer producerstate.Producer, f *txn.Findings) ending {
	verdict, isKnown := f.Verdicts[openOf(in, producer)]
	if !isKnown {
		verdict = txn.Verdict{Outcome: txn.Abort, MarkerEpoch: producer.Epoch}
	}
	return ending{in: in, producer: producer, verdict: verdict}
}

func openOf(in *replica.Transactions, producer producerstate.Producer) txn.OpenTransaction {
	return txn.OpenTransaction{TP: in.TP, ProducerID: producer.ID, Epoch: producer.Epoch}
}

// loss returns a report about a transaction in a partition.
func (s *settler) loss(in *replica.Transactions, id string, producerID, from, to int64, detail string) replicastatus.Loss {
	return replicastatus.Loss{
		Kind: replicastatus.LostTransactionPart, TransactionalID: id, ProducerID: producerID, Detail: detail,
		Topic: in.TP.Topic, TopicID: in.Partition.TopicID().String(), Partition: in.TP.Partition, From: from, To: to, Committed: from,
		Leader: s.deps.BrokerID, LeaderEpoch: in.LeaderEpoch,
	}
}

func (s *settler) recordLosses(ctx context.Context, losses []replicastatus.Loss) error {
	if len(losses) == 0 || s.deps.RecordLosses == nil {
		return nil
	}
	return s.deps.RecordLosses(ctx, losses)
}

// end writes the marker of an ending, and waits until it is committed.
func (s *settler) end(ctx context.Context, e ending) error {
	commit := e.verdict.Outcome == txn.Commit
	err := s.await(ctx, func(done func(int64, error)) {
		e.in.EndTransaction(e.producer, e.verdict.MarkerEpoch, commit, func(offset int64, err error) {
			if err == nil {
				s.set.MarkerWritten(e.in.TP, coordinator.Marker{ProducerID: e.producer.ID, Commit: commit, Offset: offset})
			}
			done(offset, err)
		})
	})
	if errors.Is(err, commitlog.ErrTransactionEnded) {
		return nil
	}
	if err == nil {
		s.logger.Info("ended a transaction that was left open by a loss of records", "partition", e.in.TP.String(),
			"id", e.verdict.ID, "producer", e.producer.ID, "outcome", e.verdict.Outcome)
	}
	return err
}

// await starts an append, and waits for its result. The append has its own goroutine, because its disk may hang.
func (s *settler) await(ctx context.Context, start func(done func(offset int64, err error))) error {
	ctx, cancel := context.WithTimeout(ctx, s.deps.Config.RequestTimeout)
	defer cancel()
	result := make(chan error, 1)
	go start(func(_ int64, err error) { result <- err })
	return async.Result(ctx, result)
}

// appendWorkers is how many partitions get their markers or syncs at a time.
const appendWorkers = 32

// forAll calls f for each item, several at a time, and joins the errors.
func forAll[T any](items []T, f func(T) error) error {
	errs := make([]error, len(items))
	async.ForEach(len(items), appendWorkers, func(i int) { errs[i] = f(items[i]) })
	return errors.Join(errs...)
}
