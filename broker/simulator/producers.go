package simulator

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// EndOf returns the offset after the last acknowledged record of a partition. Its log must not end earlier.
func EndOf(producers []*Producer, partition int32) (end int64) {
	for _, pr := range producers {
		pr.mu.Lock()
		if pr.partition == partition && pr.acked > 0 {
			last := pr.sent[pr.acked-1]
			end = max(end, last.offset+int64(last.count))
		}
		pr.mu.Unlock()
	}
	return end
}

// ProduceFor runs a producer for each partition for a while. The first producer gets the given number, and the others the next ones.
func (c *Cluster) ProduceFor(number uint32, length time.Duration) (producers []*Producer) {
	stop := make(chan struct{})
	for p := range int32(MainPartitionCount) {
		pr := NewProducer(c, number+uint32(p), p)
		producers = append(producers, pr)
		c.Go(func() { pr.Run(stop) })
	}
	time.Sleep(length)
	close(stop)
	return producers
}

// AwaitAcknowledged waits until each producer has sent batches, and all are acknowledged.
func AwaitAcknowledged(c *Cluster, producers []*Producer) bool {
	waits := func(pr *Producer) bool { return pr.Outstanding() != "" || pr.Acknowledged() == 0 }
	if c.Within(30*time.Second, "everything is acknowledged", func() bool { return !slices.ContainsFunc(producers, waits) }) {
		return true
	}
	for _, pr := range producers {
		if waits(pr) {
			c.Note("%s", cmp.Or(pr.Outstanding(), fmt.Sprintf("producer %d has sent nothing", pr.number)))
		}
	}
	return false
}
