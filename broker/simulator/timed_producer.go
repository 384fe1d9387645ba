package simulator

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// TimedProducer sends one record at a time to a partition, and measures how long each takes. Like a real client, it
// stays with its leader until it gets an error.
type TimedProducer struct {
	Cluster   *Cluster
	Topic     string // MainTopic if empty
	Partition int32
	Acks      int16
	Timeout   time.Duration // for a response
	Backoff   time.Duration // after the second error of a record
	Brokers   []int32       // it asks these for metadata, in turn
	Interval  time.Duration // between records; TimedInterval if 0
	Pinned    int32         // if not 0, it sends only to this broker and asks for no metadata

	Wire   Wire
	leader int32
	asked  int // counts the requests for metadata

	// Read these results when Run has returned.
	Longest time.Duration
	Acked   []TimedRecord
	Waits   []TimedWait // one for each record, also for the last one if it was given up
}

// TimedRecord is a record that a broker has acknowledged.
type TimedRecord struct {
	value       []byte
	Broker      int32
	Sent, Acked time.Time // of the try that succeeded
}

// TimedWait is the time from the first try of a record to the end of its last.
type TimedWait struct{ Began, Ended time.Time }

func (p *TimedProducer) target() protocol.TopicPartition {
	return protocol.TopicPartition{Topic: cmp.Or(p.Topic, MainTopic), Partition: p.Partition}
}

// TimedInterval is the usual pause between two records of a TimedProducer.
const TimedInterval = 100 * time.Millisecond

// Run produces until stop is closed.
func (p *TimedProducer) Run(stop <-chan struct{}) {
	p.Wire.process = p.Cluster.Clients
	defer p.Wire.Close()
	for n := 0; !async.IsClosed(stop); n++ {
		value := fmt.Appendf(nil, "<record %d with acks=%d, pinned to %d>", n, p.Acks, p.Pinned)
		began := time.Now()
		for tries := 1; !async.IsClosed(stop); tries++ {
			sent := time.Now()
			if p.send(value) == nil {
				p.Acked = append(p.Acked, TimedRecord{value, p.leader, sent, time.Now()})
				break
			}
			if p.leader = 0; tries > 1 {
				time.Sleep(p.Backoff)
			}
		}
		p.Longest = max(p.Longest, time.Since(began))
		p.Waits = append(p.Waits, TimedWait{began, time.Now()})
		time.Sleep(cmp.Or(p.Interval, TimedInterval))
	}
}

func (p *TimedProducer) send(value []byte) error {
	p.leader = cmp.Or(p.Pinned, p.leader)
	if p.leader == 0 {
		p.asked++
		found, err := p.Wire.leadersOf(p.Brokers[p.asked%len(p.Brokers)], p.target().Topic)
		if err != nil {
			return err
		}
		if int(p.Partition) >= len(found) {
			return errors.New("no such partition")
		}
		if p.leader = found[p.Partition].Leader; p.leader < 1 {
			return errors.New("no leader")
		}
	}
	b := record.NewBuilder()
	b.Append(time.Now().UnixMilli(), nil, value)
	batch, err := b.Build()
	if err != nil {
		return err
	}
	req := ProduceRequest(p.Partition, batch)
	req.Acks, req.TimeoutMillis = p.Acks, 30_000
	req.Topics[0].Topic = p.target().Topic
	if p.Acks == 0 {
		return p.sendWithoutAcks(req)
	}
	resp, err := p.Wire.Ask(p.leader, req, ProduceVersion, p.Timeout)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

// sendWithoutAcks sends a request with acks=0, and then ApiVersions. A response to that shows success, because the broker closes the
// connection if the write fails.
func (p *TimedProducer) sendWithoutAcks(req *kmsg.ProduceRequest) error {
	if err := p.Wire.Open(p.leader); err != nil {
		return err
	}
	if err := p.Wire.Send(req); err != nil {
		p.Wire.Close()
		return err
	}
	p.Wire.pending = nil
	_, err := p.Wire.Ask(p.leader, kmsg.NewPtrApiVersionsRequest(), 0, p.Timeout)
	return err
}

// IsIn reports whether the bytes of a log have the record.
func (r TimedRecord) IsIn(log []byte) bool { return bytes.Contains(log, r.value) }

// Lost returns the number of acknowledged records that a broker's replica lacks.
func (p *TimedProducer) Lost(n *Node) (lost int) {
	log := LogOf(n.Disk, p.target())
	for _, r := range p.Acked {
		if !r.IsIn(log) {
			lost++
		}
	}
	return lost
}
