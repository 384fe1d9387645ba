package cluster

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

const transactionsTopic = "__transaction_state"

// TestTransactions runs transactional producers, and kills them and brokers. Some workers
// consume, transform, and produce records, and commit their offsets in the transaction. Others
// transfer amounts between accounts. Each worker aborts every third transaction. Half of the
// workers keep to version 1 of transactions. The test checks at the end, and for the accounts also after each broker fault:
//
//   - The output has each input record exactly once, and nothing from aborted transactions.
//   - The group's committed offsets are at the end of the input.
//   - The log has all records of transactions reported as committed, and none of those reported as
//     aborted.
//   - The sum of the accounts is unchanged, and no transfer is incomplete. This is true for a
//     read_committed consumer that has read all the time, and for one that begins at the start.
//   - No transaction remains open.
//   - A partition never has two leaders in one epoch, and its replicas are identical.
//
// The first two broker faults affect transaction coordinators. One coordinator is killed. The
// other one is paused until another broker has taken over. CLUSTER_FAULTS is the number of
// broker faults (default 2). Five workers are killed before each of them. CLUSTER_TRANSACTIONS
// is the minimum number of transactions (0 means no minimum). CLUSTER_SEED repeats a run.
func TestTransactions(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 2)
	atLeast := harness.FromEnvironment(t, "CLUSTER_TRANSACTIONS", 0)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	w := newTransactionWorld(t, seed, harness.ClusterOptions{}, "replica.lag.time.max.ms=3000")
	finish := w.start(2 * time.Millisecond)
	for n, kind := range w.kinds(faults) {
		w.rate.atFullSpeed(func() {
			for range 5 {
				w.killWorker()
			}
		})
		f := w.draw(kind)
		t.Logf("fault %d of %d, after %s: %s", n+1, faults, &w.book, f.name)
		w.inject(f)
		w.settleAccounts()
	}
	for w.book.ended() < atLeast {
		w.awaitProgress()
	}
	finish()
}

// start starts the producer of the input, with a pause between two records, the workers, and everything
// that watches. The returned function ends them and checks all topics.
func (w *transactionWorld) start(pause time.Duration) (finish func()) {
	t := w.t
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	t.Cleanup(stop)
	var watching sync.WaitGroup
	for _, watch := range w.watches {
		watching.Go(func() { watch.run(ctx) })
	}
	watching.Go(func() { w.reader.run(ctx) })
	w.producer = newProducer(t, w.cluster, w.rate, 0, inputTopic, pause)
	producing, enough := context.WithCancel(ctx)
	var produced sync.WaitGroup
	produced.Go(func() { w.producer.Run(producing) })
	for _, worker := range w.workers {
		worker.start(t)
	}
	w.awaitProgress()
	return func() {
		t.Helper()
		enough()
		produced.Wait()
		w.check()
		stop()
		watching.Wait()
		for _, watch := range w.watches {
			watch.report()
			if w.compacting && (watch.topic == offsetsTopic || watch.topic == transactionsTopic) {
				continue // each broker compacts its replica at other times
			}
			for p, end := range ends(t, w.client, watch.topic) {
				checkPartition(t, w.cluster, watch.topic, int(p), 0, end)
			}
		}
	}
}

// check ends the workers and checks what they have written.
func (w *transactionWorld) check() {
	t := w.t
	t.Helper()
	input := ends(t, w.client, inputTopic)
	var committed map[int32]int64
	upTo(time.Minute+w.patience).Until(t, "the group has committed all of the input", func() bool {
		committed = w.committed()
		for p, end := range input {
			if committed[p] < end {
				return false
			}
		}
		return true
	})
	for _, worker := range w.workers {
		worker.retire(t)
	}
	for p, end := range input {
		if committed[p] != end {
			t.Errorf("the group has committed offset %d of partition %d, want the end, %d", committed[p], p, end)
		}
	}
	t.Logf("in the end: %s", &w.book)
	output := readCommitted(t, w.cluster.Addrs(), outputTopic)
	w.book.compare(t, processing, output)
	sameAsInput(t, input, output)
	w.settleAccounts()
	accounts := readCommitted(t, w.cluster.Addrs(), accountsTopic)
	w.book.compare(t, transferring, accounts)
	balance(t, "a reader that begins anew", accounts)

	upTo(time.Minute).Until(t, "all replicas are in sync", w.allInSync)
}

// transactionWorld is the world of TestTransactions.
type transactionWorld struct {
	coordinatedWorld
	workers []*workerProcess
	reader  *committedReader
	book    book

	producer   *load.Producer // writes the input
	compacting bool           // the coordinators' topics are compacted
	patience   time.Duration  // how long it may take until transactions are committed again
}

func newTransactionWorld(t *testing.T, seed int, o harness.ClusterOptions, properties ...string) *transactionWorld {
	t.Helper()
	w := &transactionWorld{patience: regroup + transactionTimeout}
	w.world = world{t: t, random: rand.New(rand.NewPCG(uint64(seed), 2)), topic: outputTopic}
	w.book.outcomes = map[string]outcome{}
	w.rate = &requestRate{changed: func() {
		for _, worker := range w.workers {
			worker.sendRate()
		}
	}}
	o.Properties = append(properties, "group.min.session.timeout.ms=1000", "transaction.abort.timed.out.transaction.cleanup.interval.ms=500",
		"offsets.topic.replication.factor=3", fmt.Sprintf("offsets.topic.num.partitions=%d", faultPartitions),
		"transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2", fmt.Sprintf("transaction.state.log.num.partitions=%d", faultPartitions))
	w.cluster = harness.StartCluster(t, o)
	w.client = client(t, w.cluster.Addrs(), kgo.RequestTimeoutOverhead(time.Second))
	for _, topic := range []string{inputTopic, outputTopic, accountsTopic} {
		create(t, w.client, topic, faultPartitions, 3, map[string]*string{"min.insync.replicas": text("2")})
	}
	upTo(20*time.Second).Until(t, "groups and transactions have coordinators", func() bool {
		return w.coordinatorOf(groupKey, eosGroup) > 0 && w.coordinatorOf(transactionKey, "any") > 0
	})
	for _, topic := range []string{outputTopic, accountsTopic, offsetsTopic, transactionsTopic} {
		w.watches = append(w.watches, newWatch(t, w.cluster, w.rate, topic))
	}
	w.reader = newCommittedReader(t, w.cluster.Addrs(), accountsTopic)
	for i, role := range []string{processing, transferring, processing, transferring} {
		w.workers = append(w.workers, &workerProcess{
			role: role, id: fmt.Sprint(role, i), version1: i >= 2, brokers: w.cluster.Addrs(), book: &w.book, rate: w.rate,
		})
	}
	return w
}

// draw chooses a random fault for a broker. kind selects the kind of fault, and "" allows any.
func (w *transactionWorld) draw(kind string) fault {
	victim := w.workers[w.random.IntN(len(w.workers))]
	coordinator := func(kind int8, key string) func(*world) *harness.Member {
		return func(*world) *harness.Member { return w.coordinator(kind, key) }
	}
	all := onBroker("the coordinator of "+victim.id, coordinator(transactionKey, victim.id))
	if kind != "" {
		for _, f := range all {
			if strings.HasSuffix(f.name, kind) {
				return f
			}
		}
	}
	all = append(all, onBroker("the coordinator of the group", coordinator(groupKey, eosGroup))...)
	all = append(all, onBroker("the leader of a partition", (*world).leader)...)
	return all[w.random.IntN(len(all))]
}

func (w *transactionWorld) inject(f fault) {
	t := w.t
	t.Helper()
	victim := w.cause(f)
	if f.failOver && f.away {
		w.awaitProgress()
	}
	time.Sleep(time.Duration(w.random.IntN(int(harness.SessionTimeout / 2))))
	w.heal(f, victim)
	upTo(time.Minute).Until(t, "all replicas are in sync again", w.allInSync)
	t.Logf("  transactions are committed again %v after its end", w.awaitProgress().Round(time.Millisecond))
}

// awaitProgress waits until new transactions of both kinds are committed.
func (w *transactionWorld) awaitProgress() time.Duration {
	w.t.Helper()
	const some = 5
	processed, transferred := w.book.committed(processing), w.book.committed(transferring)
	return timeUntil(w.t, w.patience, "transactions are committed", func() bool {
		return w.book.committed(processing) >= processed+some && w.book.committed(transferring) >= transferred+some
	})
}

// killWorker kills a worker at a random moment. The next worker with its transactional id
// fences any transaction that remains.
func (w *transactionWorld) killWorker() {
	worker := w.workers[w.random.IntN(len(w.workers))]
	time.Sleep(time.Duration(w.random.IntN(300)) * time.Millisecond)
	worker.process.Kill()
	worker.start(w.t)
}

// settleAccounts ends all transfers. It checks that the consumer that has read all the time
// finds the unchanged sum of the accounts.
func (w *transactionWorld) settleAccounts() {
	t := w.t
	t.Helper()
	var stopped []*workerProcess
	for _, worker := range w.workers {
		if worker.role == transferring && worker.process != nil {
			worker.retire(t)
			stopped = append(stopped, worker)
		}
	}
	stable := stableEnds(t, w.client, accountsTopic)
	upTo(time.Minute).Until(t, "the reader of the accounts has read all", func() bool { return w.reader.reached(stable) })
	balance(t, "the reader that was there all the time", w.reader.all())
	for _, worker := range stopped {
		worker.start(t)
	}
}

// committed returns the group's committed offsets.
func (w *transactionWorld) committed() map[int32]int64 {
	all := map[int32]int64{}
	found, err := kadm.NewClient(w.client).FetchOffsets(within(w.t, 10*time.Second), eosGroup)
	if err != nil {
		return all
	}
	found.Each(func(o kadm.OffsetResponse) {
		if o.Topic == inputTopic && o.Err == nil {
			all[o.Partition] = o.At
		}
	})
	return all
}

// workerProcess is a worker as its parent process sees it.
type workerProcess struct {
	role, id string
	version1 bool // it keeps to version 1 of transactions
	java     bool // it is Transfers.java
	perID    int  // see workerPerID
	mixed    bool // see workerMixed
	brokers  []string
	book     *book
	rate     *requestRate
	lives    int
	process  *harness.Process
	input    *os.File      // closing it makes the worker end
	silent   chan struct{} // closed when the worker's output has ended
}

func (p *workerProcess) start(t *testing.T) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	input, stop, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	said, says, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	p.lives++
	cmd := exec.Command(self)
	if p.java {
		cmd = java(t, "clients-4", "Transfers")
		cmd.Args = append(cmd.Args, strconv.Itoa(faultPartitions))
	}
	cmd.Stdin, cmd.ExtraFiles = input, []*os.File{says}
	cmd.Env = append(os.Environ(), workerRole+"="+p.role, workerID+"="+p.id, workerLife+"="+strconv.Itoa(p.lives), workerBrokers+"="+strings.Join(p.brokers, ","),
		workerVersion1+"="+strconv.FormatBool(p.version1), workerPerID+"="+strconv.Itoa(p.perID), workerMixed+"="+strconv.FormatBool(p.mixed))
	p.process = harness.StartProcess(t, fmt.Sprintf("worker %s.%d", p.id, p.lives), cmd)
	input.Close()
	says.Close()
	silent := make(chan struct{})
	p.input, p.silent = stop, silent
	p.sendRate()
	t.Cleanup(func() { stop.Close() })
	go func() {
		defer close(silent)
		defer said.Close()
		for lines := bufio.NewScanner(said); lines.Scan(); {
			p.book.note(p.role, lines.Text())
		}
	}()
}

// sendRate writes the present rate to the worker's standard input.
func (p *workerProcess) sendRate() {
	command := byte(fullSpeedCommand)
	if p.rate.slow() {
		command = slowCommand
	}
	_, _ = p.input.Write([]byte{command}) // a worker that has ended needs none
}

// retire lets the worker end its transaction and exit.
func (p *workerProcess) retire(t *testing.T) {
	t.Helper()
	p.input.Close()
	if err := p.process.Wait("after it was told to", time.Minute); err != nil {
		t.Fatalf("worker %s.%d: %v", p.id, p.lives, err)
	}
	<-p.silent
	p.process = nil
}
