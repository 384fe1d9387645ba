package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The workers of TestTransactions are separate processes, so the test can kill them. Each one
// runs this test program. Environment variables describe its task.
const (
	workerRole     = "CLUSTER_WORKER_ROLE"
	workerID       = "CLUSTER_WORKER_ID"       // transactional id
	workerLife     = "CLUSTER_WORKER_LIFE"     // number of this process among those with the same transactional id
	workerBrokers  = "CLUSTER_WORKER_BROKERS"  // addresses, separated by commas
	workerVersion1 = "CLUSTER_WORKER_VERSION1" // true keeps it to version 1 of transactions
	// After so many transactions it takes the next transactional id: ID-0, ID-1, and so on. With 0 it keeps ID.
	workerPerID = "CLUSTER_WORKER_PER_ID"
	// true means that it goes on with version 2 beside Kafka 3.9. Only then may its client abort a commit; see abortLogger.
	workerMixed = "CLUSTER_WORKER_MIXED"
)

// The commands on a worker's standard input set its rate. A slow worker leaves each transfer open for slowPause,
// and processes more records in a transaction.
const (
	fullSpeedCommand = 'f'
	slowCommand      = 's'
	slowPause        = 25 * time.Millisecond
)

// Roles of workers.
const (
	processing   = "process"  // consume, transform, and produce; commit the offsets in the transaction
	transferring = "transfer" // move an amount from one account to another
)

const (
	inputTopic    = "input"
	outputTopic   = "output"
	accountsTopic = "accounts"
	eosGroup      = "exactly-once"

	// transactionTimeout is short, because a transaction that a killed worker has left open
	// blocks readers.
	transactionTimeout = 10 * time.Second
)

// worker runs one transaction after the other and reports the result of each. It aborts every
// third one. It ends when its standard input is closed.
type worker struct {
	brokers  []string
	id       string
	life     string
	perID    int
	attempts int
	done     atomic.Bool
	slow     atomic.Bool
	says     io.Writer
	logger   abortLogger
}

// runWorker is the main function of a worker process.
func runWorker(role string) {
	w := &worker{
		brokers: strings.Split(os.Getenv(workerBrokers), ","), id: os.Getenv(workerID), life: os.Getenv(workerLife),
		says: os.NewFile(3, "outcomes"),
	}
	w.perID, _ = strconv.Atoi(os.Getenv(workerPerID))
	go func() {
		commands := bufio.NewReader(os.Stdin)
		for command, err := commands.ReadByte(); err == nil; command, err = commands.ReadByte() {
			w.slow.Store(command == slowCommand)
		}
		w.done.Store(true)
	}()
	once := w.transfer
	if role == processing {
		once = w.process
	}
	for !w.done.Load() {
		if err := once(); err != nil {
			fmt.Println(err) // and starts again
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// attempt returns the name of the next transaction, and whether to commit it.
func (w *worker) attempt() (name string, commit bool) {
	w.attempts++
	return fmt.Sprintf("%s.%s.%d", w.id, w.life, w.attempts), w.attempts%3 != 0
}

func (w *worker) transactionalID() string {
	if w.perID == 0 {
		return w.id
	}
	return fmt.Sprint(w.id, "-", w.attempts/w.perID)
}

func (w *worker) say(committed bool, attempt string, records int) {
	outcome := "aborted"
	if committed {
		outcome = "committed"
	}
	fmt.Fprintln(w.says, outcome, attempt, records)
}

// options makes the client refresh its metadata every second. The client looks for a new
// coordinator if the old one refuses connections. But it stays with a paused one, because the
// kernel still accepts connections for it. Only metadata shows that this broker has left the
// cluster, and nothing else requests metadata while the client adds partitions to a
// transaction.
func (w *worker) options() []kgo.Opt {
	versions := kversion.Stable()
	if os.Getenv(workerVersion1) == "true" {
		versions = harness.Version1Transactions()
	}
	return []kgo.Opt{
		kgo.MaxVersions(versions),
		kgo.SeedBrokers(w.brokers...), kgo.TransactionalID(w.transactionalID()), kgo.TransactionTimeout(transactionTimeout), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProduceRequestTimeout(5 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.DialTimeout(2 * time.Second),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.MetadataMaxAge(time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.AlwaysRetryEOF(),
	}
}

// endLimit is the time limit for the end of a transaction. There must be a limit, because the
// test also covers what the worker does afterwards.
const endLimit = 30 * time.Second

// process copies records until an error occurs. The value of each copy is the position of the
// record in the input.
func (w *worker) process() error {
	s, err := kgo.NewGroupTransactSession(append(w.options(),
		kgo.ConsumerGroup(eosGroup), kgo.ConsumeTopics(inputTopic), kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.SessionTimeout(groupSession), kgo.RebalanceTimeout(groupRebalance), kgo.HeartbeatInterval(200*time.Millisecond),
	)...)
	if err != nil {
		return err
	}
	defer s.CloseAllowingRebalance()
	for !w.done.Load() {
		if err := w.processSome(s); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) processSome(s *kgo.GroupTransactSession) error {
	most := 30
	if w.slow.Load() {
		most = 1000 // so that it catches up with the input on a busy machine, too
	}
	poll, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	records := s.PollRecords(poll, most).Records()
	if len(records) == 0 {
		return nil
	}
	if err := s.Begin(); err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), endLimit)
	defer cancel()
	attempt, commit := w.attempt()
	promise := kgo.AbortingFirstErrPromise(s.Client())
	for _, r := range records {
		s.Produce(ctx, &kgo.Record{Topic: outputTopic, Partition: r.Partition, Key: []byte(attempt), Value: fmt.Appendf(nil, "%d:%d", r.Partition, r.Offset)}, promise.Promise())
	}
	if promise.Err() != nil {
		commit = false
	}
	committed, err := s.End(ctx, kgo.TransactionEndTry(commit))
	if err != nil {
		return fmt.Errorf("end of %s: %w", attempt, err)
	}
	w.say(committed, attempt, len(records))
	return needsNewClient(promise.Err())
}

// needsNewClient returns the error of a record if it may come again and again. A client that has begun with
// version 2 of transactions keeps to it, also when Kafka 3.9 has joined the cluster and refuses its records.
func needsNewClient(err error) error {
	if errors.Is(err, kerr.TransactionAbortable) {
		return err
	}
	return nil
}

// transfer moves amounts between accounts until an error occurs. Each partition has one
// account.
func (w *worker) transfer() error {
	options := w.options()
	if os.Getenv(workerMixed) == "true" {
		options = append(options, kgo.WithLogger(&w.logger))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	for id := w.transactionalID(); !w.done.Load() && id == w.transactionalID(); {
		if err := w.transferOnce(client); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) transferOnce(client *kgo.Client) error {
	if err := client.BeginTransaction(); err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), endLimit)
	defer cancel()
	attempt, commit := w.attempt()
	from, amount := rand.IntN(faultPartitions), 1+rand.IntN(100)
	to := (from + 1 + rand.IntN(faultPartitions-1)) % faultPartitions
	half := func(account, amount int) *kgo.Record {
		return &kgo.Record{Topic: accountsTopic, Partition: int32(account), Key: []byte(attempt), Value: fmt.Append(nil, amount)}
	}
	failed := client.ProduceSync(ctx, half(from, -amount), half(to, amount)).FirstErr()
	if w.slow.Load() {
		time.Sleep(slowPause)
	}
	w.logger.aborted.Store(false)
	err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit && failed == nil))
	if err != nil {
		return fmt.Errorf("end of %s: %w", attempt, errors.Join(failed, err))
	}
	w.say(commit && failed == nil && !w.logger.aborted.Load(), attempt, 2)
	return needsNewClient(failed)
}
