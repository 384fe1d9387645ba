package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// batchesPerTransaction is how many batches a transaction of transact has in each of its tiered partitions.
const batchesPerTransaction = 2

// transact runs transactions until stop is closed. Each has its own value. It returns whether they were committed,
// except for those that have failed.
func (s *tieredCluster) transact(stop <-chan struct{}) map[string]bool {
	c, rnd, outcomes := simulator.NewTxnClient(s.Cluster, "tiered", ""), s.Random(2), map[string]bool{}
	defer c.Wire.Close()
	ok := s.Succeeded("the first transaction", c.Init())
	for n := 0; ok && !async.IsClosed(stop); n++ {
		value, commit := fmt.Sprint("transaction ", n), n%2 == 0
		if err := slowTransaction(c, rnd, value, commit); err != nil {
			s.Note("%s: %v", value, err)
			ok = s.Succeeded("end a transaction that has failed", c.Init())
			continue
		}
		outcomes[value] = commit
	}
	return outcomes
}

// slowTransaction pauses, so that its marker is often in a later segment than its records.
func slowTransaction(c *simulator.TxnClient, rnd *rand.Rand, value string, commit bool) error {
	if err := c.AddPartitions(); err != nil {
		return err
	}
	for range batchesPerTransaction {
		for _, tp := range simulator.TxnPartitions[:2] {
			if err := c.Produce(tp, value); err != nil {
				return err
			}
		}
		time.Sleep(time.Duration(rnd.ExpFloat64() * float64(time.Second)))
	}
	return c.End(commit)
}

// checkTransactions compares the markers in a partition with the results of transact. It returns the base offsets of
// the committed batches, and the batches outside of transactions.
func (s *tieredCluster) checkTransactions(partition int32, log []byte, outcomes map[string]bool) (committed map[int64]bool, plain []byte) {
	committed = map[int64]bool{}
	found := map[string][]bool{}
	var open []record.Batch
	for b := range simulator.BatchesOf(log) {
		switch {
		case b.IsControl():
			marker, _, err := record.ParseMarker(b)
			s.Succeeded("read a marker", err)
			for _, b := range open {
				committed[b.BaseOffset()] = marker.Type != record.ControlAbort
				found[simulator.FirstValue(b)] = append(found[simulator.FirstValue(b)], committed[b.BaseOffset()])
			}
			open = nil
		case b.IsTransactional():
			open = append(open, b)
		default:
			plain = append(plain, b...)
		}
	}
	for value, commit := range outcomes {
		if want := slices.Repeat([]bool{commit}, batchesPerTransaction); slices.Contains(simulator.TxnPartitions, simulator.MainPartition(partition)) && !slices.Equal(found[value], want) {
			s.Violation("partition %d: the batches of %s are committed: %v, want %v", partition, value, found[value], want)
		}
	}
	if len(outcomes) < 2 {
		s.Violation("only %d transactions have ended", len(outcomes))
	}
	return committed, plain
}
