package cluster

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	// lastEpoch is the highest epoch that a producer gets.
	lastEpoch = math.MaxInt16 - 1
	// firstAgedProducer is far above the producer ids that the cluster hands out.
	firstAgedProducer = 1 << 40
	// transactionsPerID is how many transactions a worker runs before it takes its next transactional id.
	transactionsPerID = 12
)

// TestVersion2Transactions is TestTransactions with producers of Java 4.4.0 and franz-go whose epochs run
// out all the time, also during the faults. Each of their transactional ids begins shortly before its last
// epoch. Besides what TestTransactions checks:
//
//   - No two transactions have the same producer id and epoch.
//   - Both clients go on with the new producer id that EndTxn gives them.
//   - Kafka 4.3.1 reads the records of __transaction_state.
//
// CLUSTER_FAULTS is the number of faults (default 2). CLUSTER_SEED repeats a run.
func TestVersion2Transactions(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 2)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	w := newTransactionWorld(t, seed, harness.ClusterOptions{}, "replica.lag.time.max.ms=3000")
	w.patience = 2 * time.Minute // Java starts slowly on a busy machine
	aged := w.useJavaAndFranz(transactionsPerID)
	w.ageIDs(aged, 400*(faults+1))
	finish := w.start(10 * time.Millisecond)
	w.awaitCommits(aged, 2*transactionsPerID)
	for n, kind := range w.kinds(faults) {
		f := w.draw(kind)
		t.Logf("fault %d of %d, after %s: %s", n+1, faults, &w.book, f.name)
		w.inject(f)
		w.awaitCommits(aged, transactionsPerID)
	}
	finish()
	accounts := readCommitted(t, w.cluster.Addrs(), accountsTopic)
	for _, worker := range aged {
		committed := worker.committed(accounts)
		checkOwnEpochs(t, worker.id, committed)
		replaced := 0
		for attempt, r := range committed {
			if next := committed[attempt+1]; r.ProducerEpoch == lastEpoch && next != nil && next.ProducerID < firstAgedProducer && next.ProducerEpoch == 0 {
				replaced++
			}
		}
		if t.Logf("%s: %d committed transactions, %d of them before a new producer id", worker.id, len(committed), replaced); replaced == 0 {
			t.Errorf("%s has never continued after its last epoch", worker.id)
		}
	}
	w.dumpWithKafka4()
}

// TestKafkaJoinsVersion2Transactions replaces a broker by Kafka 3.9.2 and back, under the load of
// TestTransactions with producers of Java 4.4.0 and franz-go. They use version 2 before Kafka joins, and
// again when it has left. It checks what TestReplacement checks. CLUSTER_ROUNDS is how often Kafka joins
// (default 1). In later rounds, the brokers may be killed. CLUSTER_SEED repeats a run.
func TestKafkaJoinsVersion2Transactions(t *testing.T) {
	t.Parallel()
	rounds := harness.FromEnvironment(t, "CLUSTER_ROUNDS", 1)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	w := newReplacements(t, seed, harness.ClusterOptions{Session: steadySession}) // Kafka may stall while it starts
	w.groups, w.keepWorkers = nil, true
	workers := w.useJavaAndFranz(0)
	w.workers[0].version1 = true
	workers[1].mixed = true
	finish := w.begin()
	w.awaitVersion2(workers)
	// Kafka leads partitions of these workers. TestOlderCoordinatorOfVersion2Transactions makes it the coordinator.
	coordinators := []*harness.Member{w.coordinator(transactionKey, workers[0].id), w.coordinator(transactionKey, workers[1].id)}
	m := w.cluster.Members[slices.IndexFunc(w.cluster.Members, func(m *harness.Member) bool { return !slices.Contains(coordinators, m) })]
	for round := range rounds {
		w.restart(m, round > 0 && w.random.IntN(3) == 0, m.Replace)
		w.awaitCommits(workers, 20)
		w.restart(m, round > 0 && w.random.IntN(3) == 0, m.Replace)
		w.awaitVersion2(workers)
	}
	t.Logf("what the Java producer has said:\n%s", workers[0].process.Tail(20))
	finish()
}

// useJavaAndFranz replaces the workers by one that processes records, and two that transfer amounts. It
// returns these two.
func (w *transactionWorld) useJavaAndFranz(perID int) []*workerProcess {
	w.workers = w.workers[:1]
	for _, id := range []string{"java", "franz"} {
		w.workers = append(w.workers, &workerProcess{
			role: transferring, id: id, java: id == "java", perID: perID, brokers: w.cluster.Addrs(), book: &w.book, rate: w.rate,
		})
	}
	return w.workers[1:]
}

// awaitCommits waits until each worker has committed n more transactions.
func (w *transactionWorld) awaitCommits(workers []*workerProcess, n int) {
	w.t.Helper()
	for _, worker := range workers {
		before := w.book.committed(worker.id)
		upTo(w.patience).Until(w.t, worker.id+" commits transactions", func() bool { return w.book.committed(worker.id) >= before+n })
	}
}

// awaitVersion2 waits until the latest transactions of each worker have an epoch each.
func (w *transactionWorld) awaitVersion2(workers []*workerProcess) {
	w.t.Helper()
	for _, worker := range workers {
		before := len(w.reader.all())
		upTo(w.patience).Until(w.t, worker.id+" uses version 2", func() bool {
			committed := worker.committed(w.reader.all()[before:])
			for attempt, r := range committed {
				// Of three attempts, the last one is aborted. A restart would raise the epoch, too, but not so often.
				if later := committed[attempt+6]; later != nil && later.ProducerID == r.ProducerID && later.ProducerEpoch == r.ProducerEpoch+6 {
					return true
				}
			}
			return false
		})
	}
}

// committed returns a record of each transaction of the worker's present life, by its number.
func (p *workerProcess) committed(accounts []*kgo.Record) map[int]*kgo.Record {
	found := map[int]*kgo.Record{}
	for _, r := range accounts {
		if number, ok := strings.CutPrefix(string(r.Key), fmt.Sprint(p.id, ".", p.lives, ".")); ok {
			attempt, _ := strconv.Atoi(number)
			found[attempt] = r
		}
	}
	return found
}

func checkOwnEpochs(t *testing.T, worker string, committed map[int]*kgo.Record) {
	t.Helper()
	used := map[[2]int64]int{}
	for attempt, r := range committed {
		producer := [2]int64{r.ProducerID, int64(r.ProducerEpoch)}
		if other, shared := used[producer]; shared || r.ProducerEpoch > lastEpoch {
			t.Fatalf("transaction %d of %s has the producer id and epoch %d, like %d or past the last one", attempt, worker, producer, other)
		}
		used[producer] = attempt
	}
}

// ageIDs gives each worker n transactional ids whose epochs are nearly used up. Requests would take a minute
// for each. So it writes their records, and restarts the brokers, which load them.
func (w *transactionWorld) ageIDs(workers []*workerProcess, n int) {
	t := w.t
	t.Helper()
	var records []*kgo.Record
	for _, worker := range workers {
		for i := range n {
			key := kmsg.TxnMetadataKey{TransactionalID: fmt.Sprint(worker.id, "-", i)}
			value := kmsg.TxnMetadataValue{
				ProducerID: firstAgedProducer + int64(len(records)), ProducerEpoch: lastEpoch - 1 - int16(i%(transactionsPerID-2)),
				TimeoutMillis: 60_000, State: kmsg.TransactionStateEmpty, LastUpdateTimestamp: time.Now().UnixMilli(), StartTimestamp: -1,
			}
			var hash int32 // Java's String.hashCode
			for _, c := range utf16.Encode([]rune(key.TransactionalID)) {
				hash = 31*hash + int32(c)
			}
			records = append(records, &kgo.Record{Topic: transactionsTopic, Partition: max(hash, -hash) % faultPartitions, Key: key.AppendTo(nil), Value: value.AppendTo(nil)})
		}
	}
	admin := client(t, w.cluster.Addrs(), kgo.ClientID("__admin_client"), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err := admin.ProduceSync(within(t, time.Minute), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, m := range w.cluster.Members {
		m.Kill()
	}
	for _, m := range w.cluster.Members {
		m.Launch()
	}
	for _, m := range w.cluster.Members {
		m.Await()
	}
}

// dumpWithKafka4 has Kafka 4.3.1 decode the beginning of a partition of __transaction_state.
func (w *transactionWorld) dumpWithKafka4() {
	t := w.t
	t.Helper()
	file := filepath.Join(w.cluster.Member(1).Options.Dirs[0], transactionsTopic+"-0", "00000000000000000000.log")
	said := harness.Run(t, 3*time.Minute, harness.Kafka4(t, "tool", "org.apache.kafka.tools.DumpLogSegments", "--transaction-log-decoder", "--max-bytes", "3000000", "--files", file))
	const aged, fresh = `1099\d{9}`, `\d{1,9}`
	for what, pattern := range map[string]string{
		"an open transaction":       `"producerId":` + aged + `,"previousProducerId":` + aged + `,"producerEpoch".*"transactionStatus":1,.*"topic":"accounts".*"clientTransactionVersion":2`,
		"the end of the last epoch": `"producerId":` + aged + `,"previousProducerId":` + aged + `,"nextProducerId":` + fresh + `,"producerEpoch":32767,.*"transactionStatus":[23],.*"clientTransactionVersion":2`,
		"the next producer id":      `"producerId":` + fresh + `,"previousProducerId":` + aged + `,"producerEpoch":0,.*"transactionStatus":[45],.*"clientTransactionVersion":2`,
	} {
		if !regexp.MustCompile(pattern).MatchString(said) {
			t.Errorf("Kafka 4.3.1 does not find %s; its output ends with\n%s", what, said[max(0, len(said)-1500):])
		}
	}
	if failure := regexp.MustCompile(`.*(Error|Exception|[uU]nknown).*`).FindString(said); failure != "" {
		t.Errorf("Kafka 4.3.1 says: %s", failure)
	}
}
