package crowd

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// Each batch of a crowd has crowdRecords records, with values of crowdValue bytes.
const crowdRecords, crowdValue = 4, 200

// smallRecords returns a batch without times, producer and checksum.
func smallRecords() []byte {
	batch := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: crowdRecords - 1, NumRecords: crowdRecords}
	for i, value := range payload.Make(crowdValue, crowdRecords) {
		r := kmsg.Record{OffsetDelta: int32(i), Value: value}
		r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes one byte
		batch.Records = r.AppendTo(batch.Records)
	}
	out := batch.AppendTo(nil)
	wire.Sized(out[wire.UpToLength:], 0)
	return out
}

// crowdProducer is an idempotent producer with acks=all and one request in flight. It sends the same request
// again and again, with new times and sequence numbers.
type crowdProducer struct {
	*rawsocket.Frames
	request  []byte
	batches  [][]byte // parts of request
	sequence uint32
	response kmsg.ProduceResponse

	phase time.Duration // when its request is due in each period
	due   []time.Time   // of the requests without an answer; the first one is sent
}

func openCrowdProducer(topic Topic, batch []byte, first, n int) (*crowdProducer, error) {
	w, err := wire.Dial(topic.Addr)
	if err != nil {
		return nil, err
	}
	batch = bytes.Clone(batch)
	err = w.Insist(func() (int16, error) {
		answer, err := w.Ask(kmsg.NewPtrInitProducerIDRequest())
		if err != nil {
			return 0, err
		}
		id := answer.(*kmsg.InitProducerIDResponse)
		binary.BigEndian.PutUint64(batch[wire.UpToProducer:], uint64(id.ProducerID))
		return id.ErrorCode, nil
	})
	if err != nil {
		return nil, errors.Join(err, w.Close())
	}
	request := &kmsg.ProduceRequest{Version: wire.Versions[kmsg.Produce], Acks: -1, TimeoutMillis: 30000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic.Name}}}
	for i := range n {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: int32(first + i), Records: batch})
	}
	p := &crowdProducer{request: wire.Formatter.AppendRequest(nil, request, 0), response: kmsg.ProduceResponse{Version: request.Version}}
	for rest := p.request; len(p.batches) < n; rest = rest[len(batch):] {
		rest = rest[bytes.Index(rest, batch):]
		p.batches = append(p.batches, rest[:len(batch)])
	}
	p.Frames, err = detachSocket(w)
	return p, err
}

func (p *crowdProducer) produce() error {
	now := uint64(time.Now().UnixMilli())
	for _, batch := range p.batches {
		binary.BigEndian.PutUint64(batch[wire.UpToLastDelta:], now)
		binary.BigEndian.PutUint64(batch[wire.UpToMaxTime:], now)
		binary.BigEndian.PutUint32(batch[wire.UpToSequence:], p.sequence)
		binary.BigEndian.PutUint32(batch[wire.UpToCRC:], crc32.Checksum(batch[wire.UpToAttributes:], wire.Castagnoli))
	}
	p.sequence += crowdRecords
	return rawsocket.Send(p.FD, p.request, 0)
}

// check fails unless a response acknowledges all batches of the request.
func (p *crowdProducer) check(frame []byte) error {
	if err := p.response.UnsafeReadFrom(frame[wire.FlexibleHeader:]); err != nil {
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
