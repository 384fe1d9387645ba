package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Each batch of a crowd has crowdRecords records, with values of crowdValue bytes.
const crowdRecords, crowdValue = 4, 200

// Positions in the header of a batch.
const upToLength, upToMaxTime, upToProducer, upToSequence = 8, 35, 43, 53

// flexibleHeader is the size of the header of a response in a flexible version.
const flexibleHeader = 5

// smallRecords returns a batch without times, producer and checksum.
func smallRecords() []byte {
	batch := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: crowdRecords - 1, NumRecords: crowdRecords}
	for i, value := range makeValues(crowdValue, crowdRecords) {
		r := kmsg.Record{OffsetDelta: int32(i), Value: value}
		r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes one byte
		batch.Records = r.AppendTo(batch.Records)
	}
	out := batch.AppendTo(nil)
	sized(out[upToLength:], 0)
	return out
}

// crowdProducer is an idempotent producer with acks=all and one request in flight. It sends the same request
// again and again, with new times and sequence numbers.
type crowdProducer struct {
	*frameSocket
	request  []byte
	batches  [][]byte // parts of request
	sequence uint32
	response kmsg.ProduceResponse

	phase time.Duration // when its request is due in each period
	due   []time.Time   // of the requests without an answer; the first one is sent
}

func openCrowdProducer(topic crowdTopic, batch []byte, first, n int) (*crowdProducer, error) {
	w, err := dial(topic.addr)
	if err != nil {
		return nil, err
	}
	batch = bytes.Clone(batch)
	err = w.insist(func() (int16, error) {
		answer, err := w.ask(kmsg.NewPtrInitProducerIDRequest())
		if err != nil {
			return 0, err
		}
		id := answer.(*kmsg.InitProducerIDResponse)
		binary.BigEndian.PutUint64(batch[upToProducer:], uint64(id.ProducerID))
		return id.ErrorCode, nil
	})
	if err != nil {
		return nil, errors.Join(err, w.close())
	}
	request := &kmsg.ProduceRequest{Version: versions[kmsg.Produce], Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic.name}}}
	for i := range n {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(first + i), Records: batch})
	}
	p := &crowdProducer{request: formatter.AppendRequest(nil, request, 0), response: kmsg.ProduceResponse{Version: request.Version}}
	for rest := p.request; len(p.batches) < n; rest = rest[len(batch):] {
		rest = rest[bytes.Index(rest, batch):]
		p.batches = append(p.batches, rest[:len(batch)])
	}
	p.frameSocket, err = w.detach()
	return p, err
}

func (p *crowdProducer) produce() error {
	now := uint64(time.Now().UnixMilli())
	for _, batch := range p.batches {
		binary.BigEndian.PutUint64(batch[upToLastDelta:], now)
		binary.BigEndian.PutUint64(batch[upToMaxTime:], now)
		binary.BigEndian.PutUint32(batch[upToSequence:], p.sequence)
		binary.BigEndian.PutUint32(batch[upToCRC:], crc32.Checksum(batch[upToAttributes:], castagnoli))
	}
	p.sequence += crowdRecords
	return send(p.fd, p.request, 0)
}

// check fails unless a response acknowledges all batches of the request.
func (p *crowdProducer) check(frame []byte) error {
	if err := p.response.UnsafeReadFrom(frame[flexibleHeader:]); err != nil {
		return err
	}
	if len(p.response.Topics) != 1 || len(p.response.Topics[0].Partitions) != len(p.batches) {
		return fmt.Errorf("the answer to a produce of %d batches has other partitions", len(p.batches))
	}
	for _, partition := range p.response.Topics[0].Partitions {
		if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
			return fmt.Errorf("produce to partition %d: %w", partition.Partition, err)
		}
	}
	return nil
}
