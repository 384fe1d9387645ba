package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// floorQueue is a topic with a queue, for workers that take one batch at a time. It checks the checksum of a
// batch, writes it, and sends it to one worker with sendfile. It writes a few bytes for each acknowledgement.
// It has no locks on records, no sessions and no group.
type floorQueue struct {
	partitions [queuePartitions]floorQueuePartition
	state      *os.File
	closed     chan struct{}

	mu        sync.Mutex
	stateSize int64
	reads     map[int]int32 // the partition of each worker's socket
}

type floorQueuePartition struct {
	target *floorTarget

	mu      sync.Mutex
	ready   []floorDelivery
	waiting []floorWorker
}

type floorDelivery struct {
	first int64
	floorBatch
}

// floorWorker is a ShareFetch request.
type floorWorker struct {
	floorRequest
	partition int32
	since     time.Time
}

// floorStateBytes is the size of the smallest batch with the update of a share-partition.
const floorStateBytes = 150

func newFloorQueue(folder string) (q *floorQueue, err error) {
	q = &floorQueue{closed: make(chan struct{}), reads: map[int]int32{}}
	if q.state, err = unnamedFile(folder); err != nil {
		return nil, err
	}
	for i := range q.partitions {
		if q.partitions[i].target, err = newFloorTarget(folder); err != nil {
			return nil, err
		}
	}
	go q.expireWaits()
	return q, nil
}

func (q *floorQueue) close() {
	close(q.closed)
	q.state.Close()
	for i := range q.partitions {
		q.partitions[i].target.log.close()
	}
}

// expireWaits sends an empty response to workers that have waited long enough.
func (q *floorQueue) expireWaits() {
	for {
		select {
		case <-q.closed:
			return
		case <-time.After(workerWait / 2):
		}
		for i := range q.partitions {
			p := &q.partitions[i]
			p.mu.Lock()
			for ; len(p.waiting) > 0 && time.Since(p.waiting[0].since) >= workerWait/2; p.waiting = p.waiting[1:] {
				w := p.waiting[0]
				_ = send(w.socket, sized(w.encode(&kmsg.ShareFetchResponse{}), 0), 0) // the worker notices a lost connection
			}
			p.mu.Unlock()
		}
	}
}

func (q *floorQueue) produce(partition int32, batch []byte) (int64, error) {
	if err := checkFloorBatch(batch); err != nil {
		return 0, err
	}
	p := &q.partitions[partition]
	p.mu.Lock()
	base, err := p.target.append(batch)
	if err != nil {
		p.mu.Unlock()
		return 0, err
	}
	p.ready = append(p.ready, floorDelivery{base, p.target.log.batches[len(p.target.log.batches)-1]})
	return base, p.deliverAndUnlock()
}

// share handles ShareFetch and ShareAcknowledge.
func (q *floorQueue) share(r floorRequest, req kmsg.Request) error {
	fetch, isFetch := req.(*kmsg.ShareFetchRequest)
	q.mu.Lock()
	if isFetch && fetch.ShareSessionEpoch == 0 {
		q.reads[r.socket] = fetch.Topics[0].Partitions[0].Partition
	}
	partition, at := q.reads[r.socket], q.stateSize
	acknowledges := !isFetch || fetch.ShareSessionEpoch > 0 && len(fetch.Topics) > 0
	if acknowledges {
		q.stateSize += floorStateBytes
	}
	q.mu.Unlock()
	if acknowledges {
		var update [floorStateBytes]byte
		if err := writeAt(int(q.state.Fd()), update[:], at); err != nil {
			return err
		}
	}
	w := floorWorker{r, partition, time.Now()}
	if !isFetch {
		return send(r.socket, sized(w.encode(&kmsg.ShareAcknowledgeResponse{}), 0), 0)
	}
	p := &q.partitions[partition]
	p.mu.Lock()
	p.waiting = append(p.waiting, w)
	return p.deliverAndUnlock()
}

func (w floorWorker) encode(response kmsg.Response) []byte {
	response.SetVersion(versions[kmsg.ShareFetch])
	return response.AppendTo(append(w.begin(256), 0)) // the header has no tags
}

// deliverAndUnlock sends the first batch to the first worker, if there are both.
func (p *floorQueuePartition) deliverAndUnlock() error {
	if len(p.ready) == 0 || len(p.waiting) == 0 {
		p.mu.Unlock()
		return nil
	}
	d, w := p.ready[0], p.waiting[0]
	p.ready, p.waiting = p.ready[1:], p.waiting[1:]
	p.mu.Unlock()

	const placeholder = "records"
	frame := w.encode(&kmsg.ShareFetchResponse{Topics: []kmsg.ShareFetchResponseTopic{{Partitions: []kmsg.ShareFetchResponseTopicPartition{{
		Partition: w.partition, Records: []byte(placeholder),
		AcquiredRecords: []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{FirstOffset: d.first, LastOffset: d.last, DeliveryCount: 1}},
	}}}}})
	head, tail, _ := bytes.Cut(frame, []byte(placeholder))
	tail = bytes.Clone(tail)
	head = binary.AppendUvarint(head[:len(head)-1], uint64(d.size)+1)
	// With the cork the three parts leave together, and wake the worker once.
	return errors.Join(cork(w.socket, 1), send(w.socket, sized(head, d.size+len(tail)), 0),
		sendFile(w.socket, int(p.target.log.files[0].Fd()), d.at, d.size), send(w.socket, tail, 0), cork(w.socket, 0))
}

func (q *floorQueue) end() int64 { return 0 }

func (q *floorQueue) fetch(floorRequest, *kmsg.FetchRequest) error {
	return errors.New("a queue serves only workers")
}

// floorQueueClients are the clients of a share group, without the group.
type floorQueueClients struct{ *shareQueue }

// openFloorQueue gives each worker one partition.
func openFloorQueue(b *bench, f *floor, l queueLoad) (*queue, error) {
	s := &shareQueue{topic: b.topic(), group: b.group()}
	_, err := f.put("queue " + s.topic)
	if err == nil {
		err = s.connect(f.kafka, l.batch)
	}
	if err != nil {
		s.disconnect()
		return nil, fmt.Errorf("open the floor's queue: %w", err)
	}
	for i, w := range s.workers {
		w.reads.Partitions = []int32{int32(i % queuePartitions)}
	}
	return newQueue(b, floorQueueClients{s}, l, f.pid())
}

// waiting is 0, because the floor does not count, and its load has no backlog.
func (floorQueueClients) waiting() (int, error) { return 0, nil }

func (c floorQueueClients) close() error {
	c.disconnect()
	return nil
}
