package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	transactionsASecond = "transactions/s"
	pacedRate           = "paced transactions/s" // the client sets it
	cpuPerTransaction   = "cpu µs/transaction"
	requestsEach        = "requests/transaction" // requests that the client sends
	statesEach          = "states/transaction"   // records of __transaction_state
	markersEach         = "markers/transaction"
)

// A transaction writes some records to one partition of a topic with several.
const (
	transactionRecords    = 10
	transactionValue      = 100 // bytes
	transactionPartitions = 8
)

// transactionLoad is a number of producers that run transactions at the same time.
type transactionLoad struct {
	name      string
	producers int
	interval  time.Duration // between the starts of a producer's transactions; 0 means no pause
}

// pacedTransactions is slow, so that all brokers have about the same rate.
var pacedTransactions = transactionLoad{"200 a second", 8, 40 * time.Millisecond}

var transactionLoads = []transactionLoad{{"8 producers", 8, 0}, {"1 producer", 1, 0}, pacedTransactions}

func (l transactionLoad) cell(version int) string {
	return fmt.Sprintf("%s, version %d", l.name, version)
}

// transactionsScenario measures transactional producers on one broker.
func transactionsScenario(b *bench) error {
	b.startAll()
	if b.withPeers() {
		b.start(kafka4)
	}
	return measureTransactions(b, b.modern())
}

// clusterTransactionsScenario measures the same on three brokers with three replicas. Version 2 has no peer.
func clusterTransactionsScenario(b *bench) error {
	if err := b.startClusters("transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2"); err != nil {
		return err
	}
	return measureTransactions(b, b.builds())
}

// measureTransactions compares brokers that speak the same version of the protocol. modern are those with version 2.
func measureTransactions(b *bench, modern []string) error {
	if err := measureVersion(b, 1, b.brokers, kgo.MaxVersions(harness.Version1Transactions())); err != nil {
		return err
	}
	return measureVersion(b, 2, modern)
}

func measureVersion(b *bench, version int, subjects []string, opts ...kgo.Opt) error {
	for _, subject := range subjects {
		err := heatJVM(b, subject, func(c cluster) error {
			all, err := openTransactors(b, c, transactionLoad{producers: 100}, opts) // each one sleeps after most transactions
			if err != nil {
				return err
			}
			defer all.close()
			_, err = all.measure(c, b.scale.transactions)
			return err
		})
		if err != nil {
			return err
		}
	}
	for i, l := range transactionLoads {
		name := l.cell(version)
		if !b.wants(name) {
			continue
		}
		b.progress.at((version-1)*len(transactionLoads)+i, 2*len(transactionLoads), name)
		var turns []turn
		for _, subject := range subjects {
			all, err := openTransactors(b, b.running[subject], l, opts)
			if err != nil {
				return err
			}
			defer all.close()
			turns = append(turns, turn{subject, func() (Values, error) { return all.measure(b.running[subject], b.scale.transactions) }})
		}
		if err := b.measureLoad(name, cpuPerTransaction, b.scale.rounds, turns); err != nil {
			return err
		}
	}
	return nil
}

// openTransactors connects producers to a new topic. Each runs a first transaction, which finds its coordinator and leader.
func openTransactors(b *bench, c cluster, l transactionLoad, opts []kgo.Opt) (*transactors, error) {
	a := &transactors{topic: b.topic(), value: b.payload.values(transactionValue)[0], interval: l.interval}
	err := createTopics(c.addr(), transactionPartitions, a.topic)
	for i := 0; i < l.producers && err == nil; i++ {
		err = a.open(c.addr(), b.group(), opts)
	}
	if err == nil {
		_, err = a.run(0)
	}
	if err != nil {
		a.close()
		return nil, err
	}
	return a, nil
}

// measure lets the producers run transactions for a time.
func (a *transactors) measure(c cluster, limit time.Duration) (Values, error) {
	before, err := recordsIn(c.addr(), a.topic, "__transaction_state")
	if err != nil {
		return nil, err
	}
	a.requests.Store(0)
	begin := time.Now()
	var took []float64
	cpu, err := c.spent(func() (err error) {
		took, err = a.run(limit)
		return err
	})
	if err != nil {
		return nil, err
	}
	lasted := time.Since(begin)
	requests := a.requests.Load()
	after, err := recordsIn(c.addr(), a.topic, "__transaction_state")
	if err != nil {
		return nil, err
	}
	count := float64(len(took))
	slices.Sort(took)
	rateName := transactionsASecond
	if a.interval > 0 {
		rateName = pacedRate
	}
	return Values{
		rateName:          count / lasted.Seconds(),
		cpuPerTransaction: float64(cpu.Microseconds()) / count,
		p50:               percentile(took, 0.5), p99: percentile(took, 0.99),
		requestsEach: float64(requests) / count,
		statesEach:   float64(after[1]-before[1]) / count,
		markersEach:  float64(after[0]-before[0])/count - transactionRecords,
	}, nil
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

type transactors struct {
	topic    string
	value    []byte
	interval time.Duration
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

// run lets all producers run transactions for a time, and at least one. It returns the duration of
// each commit in ms.
func (a *transactors) run(limit time.Duration) ([]float64, error) {
	took := make([][]float64, len(a.clients))
	err := together(len(a.clients), func(i int) error {
		begin := time.Now()
		due := begin.Add(a.interval * time.Duration(i) / time.Duration(len(a.clients)))
		for ; len(took[i]) == 0 || time.Since(begin) < limit; due = due.Add(a.interval) {
			time.Sleep(time.Until(due))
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
