package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	transactionsASecond = "transactions/s"
	cpuPerTransaction   = "cpu µs/transaction"
	requestsEach        = "requests/transaction" // requests that the client sends
	statesEach          = "states/transaction"   // records of __transaction_state
	markersEach         = "markers/transaction"
)

// oursVersion1 is a second turn of Gracchus in each round, with producers that keep to version 1 of
// transactions. In all other turns they use version 2 if the broker has it.
const oursVersion1 = ours + ", version 1"

// A transaction writes some records to one partition of a topic with several.
const (
	transactionRecords    = 10
	transactionValue      = 100 // bytes
	transactionPartitions = 8
)

// transactingProducers are the numbers of producers that run transactions at the same time in
// the cells of the transaction scenarios.
var transactingProducers = []int{1, 8}

func transactionsCell(producers int) string {
	if producers == 1 {
		return "1 producer"
	}
	return fmt.Sprintf("%d producers", producers)
}

// Aims in transactions a second, by number of producers.
var (
	transactionAims        = map[int]float64{1: 600, 8: 2500}
	clusterTransactionAims = map[int]float64{8: 600}
)

// transactionsScenario measures producers on one broker. Each begins a transaction as soon as
// its last one is committed.
func transactionsScenario(b *bench) error {
	b.startAll()
	return measureTransactions(b)
}

// clusterTransactionsScenario measures the same on three brokers with three replicas.
func clusterTransactionsScenario(b *bench) error {
	if err := b.startClusters(); err != nil {
		return err
	}
	return measureTransactions(b)
}

func measureTransactions(b *bench) error {
	for _, subject := range b.brokers {
		b.progress.say("warming up " + subject)
		if _, err := transactionsOnce(b, b.running[subject], slices.Max(transactingProducers), b.scale.transactionHeat, loadLimit); err != nil {
			return err
		}
	}
	for i, producers := range transactingProducers {
		name := transactionsCell(producers)
		b.progress.at(i, len(transactingProducers), name)
		turns := b.turns(func(c cluster) (Values, error) {
			return transactionsOnce(b, c, producers, math.MaxInt64, b.scale.transactions)
		})
		turns = append(turns, turn{oursVersion1, func() (Values, error) {
			return transactionsOnce(b, b.running[ours], producers, math.MaxInt64, b.scale.transactions, kgo.MaxVersions(harness.Version1Transactions()))
		}})
		if err := b.warmUp(name, cpuPerTransaction, turns); err != nil {
			return err
		}
		rounds, err := b.rounds(name, b.scale.rounds, turns)
		if err != nil {
			return err
		}
		b.add(Cell{Name: name, Is: map[string]string{"producers": fmt.Sprint(producers)}, Rounds: rounds})
	}
	return nil
}

// transactionsOnce lets producers run transactions, limited by number and time.
func transactionsOnce(b *bench, c cluster, producers int, most int64, limit time.Duration, opts ...kgo.Opt) (Values, error) {
	topic := b.topic()
	if err := createTopics(c.addr(), transactionPartitions, topic); err != nil {
		return nil, err
	}
	all := &transactors{topic: topic, value: b.payload.values(transactionValue)[0]}
	defer all.close()
	for range producers {
		if err := all.open(c.addr(), b.group(), opts); err != nil {
			return nil, err
		}
	}
	// The first transaction of each producer finds the coordinators and leaders.
	var n atomic.Int64
	if _, err := all.run(func() bool { return n.Add(1) <= int64(producers) }); err != nil {
		return nil, err
	}
	before, err := recordsIn(c.addr(), topic, "__transaction_state")
	if err != nil {
		return nil, err
	}
	all.requests.Store(0)
	n.Store(0)
	begin := time.Now()
	var took []float64
	cpu, err := c.spent(func() (err error) {
		took, err = all.run(func() bool { return n.Add(1) <= most && time.Since(begin) < limit })
		return err
	})
	if err != nil {
		return nil, err
	}
	lasted := time.Since(begin)
	requests := all.requests.Load()
	after, err := recordsIn(c.addr(), topic, "__transaction_state")
	if err != nil {
		return nil, err
	}
	count := float64(len(took))
	slices.Sort(took)
	return Values{
		transactionsASecond: count / lasted.Seconds(),
		cpuPerTransaction:   float64(cpu.Microseconds()) / count,
		p50:                 percentile(took, 0.5), p99: percentile(took, 0.99),
		requestsEach: float64(requests) / count,
		statesEach:   float64(after[1]-before[1]) / count,
		markersEach:  float64(after[0]-before[0])/count - transactionRecords,
	}, b.drop(c, topic)
}

// recordsIn returns the number of records in each topic, including transaction markers.
func recordsIn(addr string, topics ...string) ([]int64, error) {
	sums := make([]int64, len(topics))
	err := withAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		ends, err := admin.ListEndOffsets(ctx, topics...)
		if err := errors.Join(err, ends.Error()); err != nil {
			return err
		}
		ends.Each(func(o kadm.ListedOffset) { sums[slices.Index(topics, o.Topic)] += o.Offset })
		return nil
	})
	return sums, err
}

// transactors are producers that run transactions.
type transactors struct {
	topic    string
	value    []byte
	clients  []*kgo.Client
	requests atomic.Int64
}

// OnBrokerWrite counts requests. kgo calls it.
func (a *transactors) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	a.requests.Add(1)
}

func (a *transactors) open(addr, id string, opts []kgo.Opt) error {
	client, err := kgo.NewClient(append(slices.Clip(opts),
		kgo.SeedBrokers(addr), kgo.TransactionalID(id), kgo.DefaultProduceTopic(a.topic), kgo.WithHooks(a),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	)...)
	if err == nil {
		a.clients = append(a.clients, client)
	}
	return err
}

func (a *transactors) close() {
	for _, client := range a.clients {
		client.Close()
	}
}

// run lets all producers run transactions until more returns false. It returns the duration of
// each commit in ms.
func (a *transactors) run(more func() bool) ([]float64, error) {
	took := make([][]float64, len(a.clients))
	err := together(len(a.clients), func(i int) error {
		for more() {
			ms, err := a.transact(a.clients[i])
			if err != nil {
				return err
			}
			took[i] = append(took[i], ms)
		}
		return nil
	})
	return slices.Concat(took...), err
}

// transact runs one transaction and returns the duration of its commit in ms.
func (a *transactors) transact(client *kgo.Client) (ms float64, err error) {
	if err := client.BeginTransaction(); err != nil {
		return 0, fmt.Errorf("begin a transaction: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), loadLimit)
	defer cancel()
	records := make([]*kgo.Record, transactionRecords)
	for i := range records {
		records[i] = &kgo.Record{Value: a.value}
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return 0, fmt.Errorf("produce in a transaction: %w", err)
	}
	begin := time.Now()
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return 0, fmt.Errorf("commit a transaction: %w", err)
	}
	return time.Since(begin).Seconds() * 1e3, nil
}

func transactionsTables(r *Results) string {
	return transactionsTable(r, "transactions", transactionAims)
}

func clusterTransactionsTables(r *Results) string {
	return transactionsTable(r, "cluster-transactions", clusterTransactionAims)
}

func transactionsTable(r *Results, scenario string, aims map[int]float64) string {
	var rows, versions [][]string
	for _, n := range transactingProducers {
		c := r.of(scenario).cell(transactionsCell(n))
		aim := ""
		if limit, has := aims[n]; has {
			aim = fmt.Sprint(limit)
		}
		rows = append(rows, []string{
			fmt.Sprint(n), aim, number(c.median(ours, transactionsASecond)), number(c.median(kafka, transactionsASecond)), c.pair(p50), c.pair(p99),
			c.pair(cpuPerTransaction), spread(c.ratios(ours, kafka, cpuPerTransaction)), c.pair(requestsEach), c.pair(statesEach), c.pair(markersEach),
		})
		both := func(value string) string {
			return number(c.median(ours, value)) + " / " + number(c.median(oursVersion1, value))
		}
		versions = append(versions, []string{
			fmt.Sprint(n), both(transactionsASecond), spread(c.ratios(ours, oursVersion1, transactionsASecond)),
			both(cpuPerTransaction), spread(c.ratios(ours, oursVersion1, cpuPerTransaction)), both(requestsEach),
		})
	}
	return fmt.Sprintf("Transactions a second, of %d records of %d bytes in one partition each; how long a commit takes; and what a transaction costs: "+
		"processor time, requests of the client, records of its states and markers:\n\n", transactionRecords, transactionValue) +
		table("rrrrrrrrrrr", []string{"Producers", "Aim", "Gracchus", "Kafka", "commit p50, ms", "p99, ms", "CPU, µs", "Of Kafka's", "requests", "states", "markers"}, rows) +
		"\nGracchus with version 2 of transactions, and with version 1:\n\n" +
		table("rrrrrr", []string{"Producers", "Transactions a second", "2 of 1", "CPU, µs", "2 of 1", "requests"}, versions)
}
