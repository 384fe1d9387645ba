package broker

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// batchesPerTransaction is how many batches a transaction of transact has in each of its tiered partitions.
const batchesPerTransaction = 2

// transact runs transactions until stop is closed. Each has its own value. It returns whether they were committed,
// except for those that have failed.
func (s *tieredSimulation) transact(stop <-chan struct{}) map[string]bool {
	c, rnd, outcomes := newTxnClient(s.simulation, "tiered", ""), s.random(2), map[string]bool{}
	defer c.wire.close()
	ok := s.must("the first transaction", c.init())
	for n := 0; ok && !closed(stop); n++ {
		value, commit := fmt.Sprint("transaction ", n), n%2 == 0
		if err := slowTransaction(c, rnd, value, commit); err != nil {
			s.note("%s: %v", value, err)
			ok = s.must("end a transaction that has failed", c.init())
			continue
		}
		outcomes[value] = commit
	}
	return outcomes
}

// slowTransaction pauses, so that its marker is often in a later segment than its records.
func slowTransaction(c *txnClient, rnd *rand.Rand, value string, commit bool) error {
	if err := c.addPartitions(); err != nil {
		return err
	}
	for range batchesPerTransaction {
		for _, tp := range txnPartitions[:2] {
			if err := c.produce(tp, value); err != nil {
				return err
			}
		}
		time.Sleep(time.Duration(rnd.ExpFloat64() * float64(time.Second)))
	}
	return c.end(commit)
}

// checkTransactions compares the markers in a partition with the results of transact. It returns the base offsets of
// the committed batches, and the batches outside of transactions.
func (s *tieredSimulation) checkTransactions(partition int32, log []byte, outcomes map[string]bool) (committed map[int64]bool, plain []byte) {
	committed = map[int64]bool{}
	found := map[string][]bool{}
	var open []record.Batch
	for b := range batchesOf(log) {
		switch {
		case b.IsControl():
			marker, _, err := record.ParseMarker(b)
			s.must("read a marker", err)
			for _, b := range open {
				committed[b.BaseOffset()] = marker.Type != record.ControlAbort
				found[firstValue(b)] = append(found[firstValue(b)], committed[b.BaseOffset()])
			}
			open = nil
		case b.IsTransactional():
			open = append(open, b)
		default:
			plain = append(plain, b...)
		}
	}
	for value, commit := range outcomes {
		if want := slices.Repeat([]bool{commit}, batchesPerTransaction); slices.Contains(txnPartitions, simPartition(partition)) && !slices.Equal(found[value], want) {
			s.seen.bad("partition %d: the batches of %s are committed: %v, want %v", partition, value, found[value], want)
		}
	}
	if len(outcomes) < 2 {
		s.seen.bad("only %d transactions have ended", len(outcomes))
	}
	return committed, plain
}

// batchesOf yields the whole batches of a log.
func batchesOf(log []byte) iter.Seq[record.Batch] {
	return func(yield func(record.Batch) bool) {
		b, rest, err := record.Next(log)
		for err == nil && yield(b) {
			b, rest, err = record.Next(rest)
		}
	}
}

func firstValue(b record.Batch) string {
	for r, err := range b.Records(1 << 20) {
		if err == nil {
			return string(r.Value)
		}
	}
	return ""
}
