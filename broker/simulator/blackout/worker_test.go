package blackout

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

const (
	// queueName is the share group of the jobs, and the name of its worker.
	queueName = "queue"
	// poisonKey is the key of the jobs that the worker rejects. They become dead letters.
	poisonKey = "poison"
)

// The types of acknowledgements.
const (
	ackGap int8 = iota
	ackAccept
	_
	ackReject
)

type acknowledgement = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

// worker is the only member of the queue. As in Java, its acknowledgements go with the next fetch.
type worker struct {
	*client
	starts        int // makes its member id
	memberEpoch   int32
	isAssigned    bool
	nextHeartbeat time.Time
	sessionEpoch  int32
	acks          []acknowledgement
}

var errNotAssigned = errors.New("the worker has no partition yet")

func (w *worker) forget() { *w = worker{client: w.client, starts: w.starts + 1} }

func (w *worker) memberID() string { return fmt.Sprintf("%021dA", w.starts+1) }

func (w *worker) step() error {
	if !w.isAssigned || time.Now().After(w.nextHeartbeat) {
		if err := w.try("ShareGroupHeartbeat", w.heartbeat); err != nil {
			return err
		}
	}
	if !w.isAssigned {
		return errNotAssigned
	}
	return w.try("ShareFetch", func() error {
		err := w.fetch()
		if err != nil {
			w.sessionEpoch = 0
			w.acks = nil
		}
		return err
	})
}

func (w *worker) heartbeat() error {
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: queueName, MemberID: w.memberID(), MemberEpoch: w.memberEpoch}
	if w.memberEpoch == 0 {
		req.SubscribedTopicNames = []string{jobsTopic}
	}
	resp, err := askCoordinator[*kmsg.ShareGroupHeartbeatResponse](w.client, simulator.GroupKey, queueName, req, 1)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	if isRefusal(err) { // it joins again
		w.memberEpoch = 0
		w.isAssigned = false
	}
	if err != nil {
		return err
	}
	w.memberEpoch = resp.MemberEpoch
	w.nextHeartbeat = time.Now().Add(time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond)
	if resp.Assignment != nil {
		w.isAssigned = len(resp.Assignment.TopicPartitions) > 0
	}
	return nil
}

func (w *worker) fetch() error {
	leader, err := w.leader(jobsTopic)
	if err != nil {
		return err
	}
	req := &kmsg.ShareFetchRequest{
		GroupID: kmsg.StringPtr(queueName), MemberID: kmsg.StringPtr(w.memberID()), ShareSessionEpoch: w.sessionEpoch,
		MaxWaitMillis: 100, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500,
	}
	req.Topics = []kmsg.ShareFetchRequestTopic{
		{TopicID: w.topics[jobsTopic].TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: w.acks}}},
	}
	resp, err := ask[*kmsg.ShareFetchResponse](w.client, leader, req, 1)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	w.sessionEpoch++
	w.acks = nil
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
			w.work(p)
		}
	}
	return nil
}

// work runs the acquired jobs, and prepares their acknowledgements.
func (w *worker) work(p kmsg.ShareFetchResponseTopicPartition) {
	var jobs []entry
	for _, b := range w.receive(jobsTopic, p.Records) {
		jobs = append(jobs, w.site.entriesOf(partitionOf(jobsTopic), b)...)
	}
	acknowledge := func(first, last int64, as int8) {
		if first <= last {
			w.acks = append(w.acks, acknowledgement{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{as}})
		}
	}
	for _, acquired := range p.AcquiredRecords {
		next := acquired.FirstOffset
		for _, job := range jobs {
			if job.offset < next || job.offset > acquired.LastOffset {
				continue
			}
			w.site.history.addSeen(w.name, job)
			acknowledge(next, job.offset-1, ackGap)
			if job.key == poisonKey {
				acknowledge(job.offset, job.offset, ackReject)
			} else {
				acknowledge(job.offset, job.offset, ackAccept)
			}
			next = job.offset + 1
		}
		acknowledge(next, acquired.LastOffset, ackGap)
	}
}
