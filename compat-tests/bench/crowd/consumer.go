package crowd

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

// crowdConsumer waits for new records in a few partitions. Each fetch waits up to half a second. With a fetch
// session, it lists only the partitions whose offsets have changed. Without one, it lists all.
type crowdConsumer struct {
	*rawsocket.Frames
	first    int32
	offsets  []int64 // the next one of each partition, from first on
	request  *kmsg.FetchRequest
	topic    []kmsg.FetchRequestTopic // one, with the partitions whose offsets the broker does not know yet
	response kmsg.FetchResponse
	frame    []byte
}

// openCrowdConsumer connects a consumer for n partitions from first on. Its first fetch does not wait.
func openCrowdConsumer(topic Topic, first, n int, sessionless bool) (*crowdConsumer, error) {
	w, err := wire.Dial(topic.Addr)
	if err != nil {
		return nil, err
	}
	c := &crowdConsumer{first: int32(first), request: kmsg.NewPtrFetchRequest(), topic: []kmsg.FetchRequestTopic{{TopicID: topic.ID}}}
	c.offsets = append(c.offsets, topic.Ends[first:first+n]...)
	c.askAll()
	c.request.MinBytes, c.request.MaxBytes, c.request.SessionEpoch, c.request.Topics = 1, 50<<20, 0, c.topic
	if sessionless {
		c.request.SessionEpoch = wire.NoSession
	}
	answer, err := w.Ask(c.request)
	if err == nil && !sessionless && answer.(*kmsg.FetchResponse).SessionID == 0 {
		err = errors.New("no fetch session was opened")
	}
	if err != nil {
		return nil, errors.Join(err, w.Close())
	}
	c.request.SessionID, c.request.MaxWaitMillis, c.response.Version = answer.(*kmsg.FetchResponse).SessionID, 500, c.request.Version
	c.topic[0].Partitions = nil
	c.Frames, err = detachSocket(w)
	return c, err
}

func (c *crowdConsumer) ask(partition int32) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, c.offsets[partition-c.first], 1<<20
	c.topic[0].Partitions = append(c.topic[0].Partitions, p)
}

func (c *crowdConsumer) askAll() {
	c.topic[0].Partitions = c.topic[0].Partitions[:0]
	for i := range c.offsets {
		c.ask(c.first + int32(i))
	}
}

func (c *crowdConsumer) fetch() error {
	if c.request.SessionEpoch == wire.NoSession {
		c.askAll()
	} else {
		c.request.SessionEpoch++
	}
	c.request.Topics = c.topic[:min(1, len(c.topic[0].Partitions))]
	c.frame = wire.Formatter.AppendRequest(c.frame[:0], c.request, c.request.SessionEpoch)
	c.topic[0].Partitions = c.topic[0].Partitions[:0]
	return rawsocket.Send(c.FD, c.frame, 0)
}

// receive counts the batches of a response, and sends the next fetch. It fails for a gap or a duplicate.
func (c *crowdConsumer) receive(frame []byte) (batches int64, err error) {
	if err := c.response.UnsafeReadFrom(frame[wire.FlexibleHeader:]); err != nil {
		return 0, err
	}
	if err := kerr.ErrorForCode(c.response.ErrorCode); err != nil {
		return 0, fmt.Errorf("fetch: %w", err)
	}
	for _, t := range c.response.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return 0, fmt.Errorf("fetch from partition %d: %w", p.Partition, err)
			}
			n, err := countBatches(p.RecordBatches, &c.offsets[p.Partition-c.first])
			if err != nil {
				return 0, fmt.Errorf("partition %d: %w", p.Partition, err)
			}
			if batches += n; n > 0 {
				c.ask(p.Partition)
			}
		}
	}
	return batches, c.fetch()
}

// countBatches counts whole batches, which must begin at the offset next. It moves next behind them.
func countBatches(records []byte, next *int64) (n int64, err error) {
	for len(records) >= wire.UpToLastDelta {
		size := wire.UpToLength + 4 + int(binary.BigEndian.Uint32(records[wire.UpToLength:]))
		if size > len(records) {
			break
		}
		if base := int64(binary.BigEndian.Uint64(records)); base != *next {
			return 0, fmt.Errorf("a batch begins at offset %d instead of %d", base, *next)
		}
		*next += int64(binary.BigEndian.Uint32(records[wire.UpToLastDelta-4:])) + 1
		records = records[size:]
		n++
	}
	return n, nil
}

// Skim fetches the first partition of a topic up to an offset, 1 MiB at a time. It looks only at the headers of
// the batches.
func Skim(topic Topic, end int64) error {
	w, err := wire.Dial(topic.Addr)
	if err != nil {
		return err
	}
	defer w.Close()
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: topic.ID,
		Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	request.MinBytes, request.MaxWaitMillis = 1, 500
	deadline := time.Now().Add(timeout.Load)
	next := &request.Topics[0].Partitions[0]
	for next.PartitionMaxBytes = workload.DefaultFetch; next.FetchOffset < end; {
		answer, err := w.Ask(request)
		if err != nil {
			return err
		}
		var batches int64
		for _, t := range answer.(*kmsg.FetchResponse).Topics {
			batches, err = countBatches(t.Partitions[0].RecordBatches, &next.FetchOffset)
			err = errors.Join(err, kerr.ErrorForCode(t.Partitions[0].ErrorCode))
		}
		if err != nil || batches == 0 && time.Now().After(deadline) { // a fetch of remote records can be empty
			return errors.Join(fmt.Errorf("a fetch of %s at offset %d got nothing", topic.Name, next.FetchOffset), err)
		}
	}
	return nil
}
