// Package load runs idempotent producers during faults. Afterwards it compares the records in
// the topic with the acknowledged ones.
package load

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// outstanding is the largest number of a producer's records without acknowledgement at a time.
const outstanding = 100

// flushLimit is how long a producer may wait at the end for the acknowledgements of its
// outstanding records.
const flushLimit = 60 * time.Second

// burstPause is the time between two bursts of a slow producer.
const burstPause = 50 * time.Millisecond

// Producer sends records that contain the producer's number and their own.
type Producer struct {
	number     uint32
	topic      string
	partitions uint32
	client     *kgo.Client

	// Pause is the time between two records. 0 means as fast as acknowledgements arrive. Set it
	// before Run.
	Pause time.Duration
	// Slow may be nil. While it returns true, the producer sends as many records, but in bursts. They need
	// fewer requests. Set it before Run.
	Slow func() bool

	mu    sync.Mutex
	acked []position // position of record n; the zero position if it was not acknowledged
	count int        // number of acknowledged records
	err   error
}

// position is the partition and offset of an acknowledged record.
type position struct {
	acked     bool
	partition int32
	offset    int64
}

// New creates a producer that writes to all partitions of a topic in turn. Each producer needs
// a different number. The client uses manual partitioning.
func New(client *kgo.Client, number int, topic string, partitions int) *Producer {
	return &Producer{number: uint32(number), topic: topic, partitions: uint32(partitions), client: client}
}

// Run produces until ctx ends, and then waits for the outstanding acknowledgements.
func (p *Producer) Run(ctx context.Context) {
	slots := make(chan struct{}, outstanding)
	var owed time.Duration // the pauses of the records of this burst
	for n := uint32(0); ctx.Err() == nil; n++ {
		slots <- struct{}{}
		if owed += p.Pause; owed >= burstPause || p.Slow == nil || !p.Slow() {
			time.Sleep(owed)
			owed = 0
		}
		value := make([]byte, 8+n%300)
		binary.BigEndian.PutUint32(value, p.number)
		binary.BigEndian.PutUint32(value[4:], n)
		p.mu.Lock()
		p.acked = append(p.acked, position{})
		p.mu.Unlock()
		record := &kgo.Record{Topic: p.topic, Partition: int32(n % p.partitions), Value: value}
		p.client.Produce(context.Background(), record, func(r *kgo.Record, err error) {
			p.done(n, r, err)
			<-slots
		})
	}
	flush, cancel := context.WithTimeout(context.Background(), flushLimit)
	defer cancel()
	if err := p.client.Flush(flush); err != nil {
		p.mu.Lock()
		p.err = errors.Join(p.err, fmt.Errorf("flush: %w", err))
		p.mu.Unlock()
	}
}

func (p *Producer) done(n uint32, r *kgo.Record, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		p.acked[n] = position{true, r.Partition, r.Offset}
		p.count++
	case p.err == nil:
		p.err = err
	}
}

// Acknowledged returns the number of acknowledged records of all producers.
func Acknowledged(producers []*Producer) int {
	n := 0
	for _, p := range producers {
		p.mu.Lock()
		n += p.count
		p.mu.Unlock()
	}
	return n
}
