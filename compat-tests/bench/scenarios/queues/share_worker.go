package queues

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// shareWorker is a member of a share group. It sends the requests of Java's KafkaShareConsumer, with its
// default limits. Its heartbeats and its work may run at the same time.
type shareWorker struct {
	group, id string

	coordinator *wire.Conn
	epoch       int32
	interval    time.Duration
	assigned    kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition

	leader  *wire.Conn
	reads   kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition // the assignment after all have joined
	batch   int
	session int32 // the epoch of the next request
	held    []heldRecords
}

// heldRecords are records of one partition that a worker has handled but not acknowledged.
type heldRecords struct {
	partition int32
	ranges    []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
}

var accept = []int8{1}

// newMemberID returns a member id of the length that Java's clients use.
func newMemberID() string { return rand.Text()[:21] + "A" }

func newShareWorker(addr, group string, batch int) (w *shareWorker, err error) {
	w = &shareWorker{group: group, id: newMemberID(), batch: batch}
	if w.coordinator, err = wire.Dial(addr); err != nil {
		return nil, err
	}
	if w.leader, err = wire.Dial(addr); err != nil {
		return nil, errors.Join(err, w.coordinator.Close())
	}
	return w, nil
}

func (w *shareWorker) heartbeat(topic string) error {
	request := kmsg.NewPtrShareGroupHeartbeatRequest()
	request.GroupID, request.MemberID, request.MemberEpoch = w.group, w.id, w.epoch
	if w.epoch == 0 {
		request.SubscribedTopicNames = []string{topic}
	}
	response, err := w.coordinator.Ask(request)
	if err != nil {
		return err
	}
	r := response.(*kmsg.ShareGroupHeartbeatResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return fmt.Errorf("heartbeat in group %s: %w", w.group, err)
	}
	w.epoch, w.interval = r.MemberEpoch, time.Duration(r.HeartbeatIntervalMillis)*time.Millisecond
	if r.Assignment != nil {
		w.assigned.Partitions = nil
		for _, t := range r.Assignment.TopicPartitions {
			w.assigned = t
		}
	}
	return nil
}

func (w *shareWorker) leave() error {
	w.epoch = -1
	return w.heartbeat("")
}

// work fetches and handles messages. It acknowledges a single message at once, as commitSync does. The
// acknowledgement of a batch goes with the next fetch, as in a loop of polls.
func (w *shareWorker) work(handle func(int32, []byte) error) error {
	response, err := w.leader.Ask(w.nextFetch())
	if err != nil {
		return err
	}
	r := response.(*kmsg.ShareFetchResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return fmt.Errorf("fetch in group %s: %w", w.group, err)
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if err := errors.Join(kerr.ErrorForCode(p.ErrorCode), kerr.ErrorForCode(p.AcknowledgeErrorCode)); err != nil {
				return fmt.Errorf("fetch partition %d in group %s: %w", p.Partition, w.group, err)
			}
			if len(p.AcquiredRecords) == 0 {
				continue
			}
			if err := eachAcquired(p, handle); err != nil {
				return err
			}
			w.held = append(w.held, heldRecords{p.Partition, p.AcquiredRecords})
		}
	}
	if w.batch == 1 {
		return w.acknowledge()
	}
	return nil
}

// nextFetch returns the next request of the session, with the acknowledgements of the held records.
func (w *shareWorker) nextFetch() *kmsg.ShareFetchRequest {
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = &w.group, &w.id, w.session
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(workerWait.Milliseconds()), 1, 50<<20
	request.MaxRecords, request.BatchSize = int32(w.batch), int32(w.batch)
	topic := kmsg.ShareFetchRequestTopic{TopicID: w.reads.TopicID}
	if w.session == 0 {
		for _, p := range w.reads.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
		}
	}
	for _, h := range w.held {
		p := kmsg.ShareFetchRequestTopicPartition{Partition: h.partition}
		for _, r := range h.ranges {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches,
				kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: r.FirstOffset, LastOffset: r.LastOffset,
					AcknowledgeTypes: accept})
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	if len(topic.Partitions) > 0 {
		request.Topics = append(request.Topics, topic)
	}
	w.session, w.held = w.session+1, w.held[:0]
	return request
}

// acknowledge accepts the held records, and waits until the broker has stored that.
func (w *shareWorker) acknowledge() error {
	if len(w.held) == 0 {
		return nil
	}
	request := kmsg.NewPtrShareAcknowledgeRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = &w.group, &w.id, w.session
	topic := kmsg.ShareAcknowledgeRequestTopic{TopicID: w.reads.TopicID}
	for _, h := range w.held {
		p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: h.partition}
		for _, r := range h.ranges {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches,
				kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: r.FirstOffset, LastOffset: r.LastOffset,
					AcknowledgeTypes: accept})
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	request.Topics = append(request.Topics, topic)
	w.session, w.held = w.session+1, w.held[:0]
	response, err := w.leader.Ask(request)
	if err != nil {
		return err
	}
	r := response.(*kmsg.ShareAcknowledgeResponse)
	err = kerr.ErrorForCode(r.ErrorCode)
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	if err != nil {
		return fmt.Errorf("acknowledge in group %s: %w", w.group, err)
	}
	return nil
}

// eachAcquired passes the value of each acquired record to handle. The batches are not compressed.
func eachAcquired(p kmsg.ShareFetchResponseTopicPartition, handle func(int32, []byte) error) error {
	missing := int64(0)
	for _, r := range p.AcquiredRecords {
		missing += r.LastOffset - r.FirstOffset + 1
	}
	for rest := p.Records; missing > 0; {
		var batch kmsg.RecordBatch
		if err := batch.ReadFrom(rest); err != nil {
			return fmt.Errorf("the response lacks %d acquired records of partition %d: %w", missing, p.Partition, err)
		}
		rest = rest[12+batch.Length:]
		for records := batch.Records; len(records) > 0; {
			var record kmsg.Record
			if err := record.ReadFrom(records); err != nil {
				return err
			}
			_, prefix := binary.Varint(records)
			records = records[prefix+int(record.Length):]
			offset := batch.FirstOffset + int64(record.OffsetDelta)
			if !slices.ContainsFunc(p.AcquiredRecords, func(r kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) bool {
				return r.FirstOffset <= offset && offset <= r.LastOffset
			}) {
				continue
			}
			missing--
			if err := handle(p.Partition, record.Value); err != nil {
				return err
			}
		}
	}
	return nil
}
