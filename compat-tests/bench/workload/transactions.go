package workload

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	transactionsASecond = "transactions/s"
	PacedRate           = "paced transactions/s" // the client sets it
	CPUPerTransaction   = "cpu µs/transaction"
	RequestsEach        = "requests/transaction" // requests that the client sends
	StatesEach          = "states/transaction"   // records of __transaction_state
	MarkersEach         = "markers/transaction"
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

// PacedTransactions is slow, so that all brokers have about the same rate.
var PacedTransactions = transactionLoad{"200 a second", 8, 40 * time.Millisecond}

var transactionLoads = []transactionLoad{{"8 producers", 8, 0}, {"1 producer", 1, 0}, PacedTransactions}

func (l transactionLoad) Cell(version int) string {
	return fmt.Sprintf("%s, version %d", l.name, version)
}

// MeasureTransactions compares brokers that speak the same version of the protocol. modern are those with version 2.
func MeasureTransactions(b *runner.Bench, modern []string) error {
	if err := measureVersion(b, 1, b.Brokers, kgo.MaxVersions(harness.Version1Transactions())); err != nil {
		return err
	}
	return measureVersion(b, 2, modern)
}

func measureVersion(b *runner.Bench, version int, subjects []string, opts ...kgo.Opt) error {
	for _, subject := range subjects {
		err := runner.HeatJVM(b, subject, func(c runner.Cluster) error {
			all, err := openTransactors(b, c, transactionLoad{producers: 100}, opts) // each one sleeps after most transactions
			if err != nil {
				return err
			}
			defer all.close()
			_, err = all.measure(c, b.Scale.Transactions)
			return err
		})
		if err != nil {
			return err
		}
	}
	for i, l := range transactionLoads {
		name := l.Cell(version)
		if !b.Wants(name) {
			continue
		}
		b.Progress.At((version-1)*len(transactionLoads)+i, 2*len(transactionLoads), name)
		var turns []runner.Turn
		for _, subject := range subjects {
			all, err := openTransactors(b, b.Running[subject], l, opts)
			if err != nil {
				return err
			}
			defer all.close()
			turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
				return all.measure(b.Running[subject], b.Scale.Transactions)
			}})
		}
		if err := b.MeasureLoad(name, CPUPerTransaction, b.Scale.Rounds, turns); err != nil {
			return err
		}
	}
	return nil
}

// openTransactors connects producers to a new topic. Each runs a first transaction, which finds its coordinator and leader.
func openTransactors(b *runner.Bench, c runner.Cluster, l transactionLoad, opts []kgo.Opt) (*transactors, error) {
	a := &transactors{topic: b.Topic(), value: b.Payload.Values(transactionValue)[0], interval: l.interval}
	err := setup.CreateTopics(c.Addr(), transactionPartitions, a.topic)
	for i := 0; i < l.producers && err == nil; i++ {
		err = a.open(c.Addr(), b.Group(), opts)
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
func (a *transactors) measure(c runner.Cluster, limit time.Duration) (results.Values, error) {
	before, err := setup.RecordsIn(c.Addr(), a.topic, "__transaction_state")
	if err != nil {
		return nil, err
	}
	a.requests.Store(0)
	begin := time.Now()
	var took []float64
	cpu, err := c.Spent(func() (err error) {
		took, err = a.run(limit)
		return err
	})
	if err != nil {
		return nil, err
	}
	lasted := time.Since(begin)
	requests := a.requests.Load()
	after, err := setup.RecordsIn(c.Addr(), a.topic, "__transaction_state")
	if err != nil {
		return nil, err
	}
	count := float64(len(took))
	slices.Sort(took)
	rateName := transactionsASecond
	if a.interval > 0 {
		rateName = PacedRate
	}
	return results.Values{
		rateName:          count / lasted.Seconds(),
		CPUPerTransaction: float64(cpu.Microseconds()) / count,
		results.P50:       results.Percentile(took, 0.5), results.P99: results.Percentile(took, 0.99),
		RequestsEach: float64(requests) / count,
		StatesEach:   float64(after[1]-before[1]) / count,
		MarkersEach:  float64(after[0]-before[0])/count - transactionRecords,
	}, nil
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
	err := parallel.Run(len(a.clients), func(i int) error {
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
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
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
