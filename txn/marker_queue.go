package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/growstack"
	"github.com/gracchus-mq/gracchus/protocol"
)

// The most markers in a request, counted per partition, and about the most bytes. Brokers accept
// 1 MiB.
const (
	maxMarkers     = 5000
	maxMarkerBytes = 512 << 10
)

// markerSize returns an upper bound of the size of one partition's marker in a request, in bytes.
func markerSize(tp protocol.TopicPartition) int {
	const perTransaction, perPartition = 32, 16
	return perTransaction + perPartition + len(tp.Topic)
}

// markerQueue holds the markers for one broker. Requests are sent one at a time. Markers that are
// added while a request is in flight share the next one. markerSender.mu guards the queue.
type markerQueue struct {
	txns []*pendingCompleteTxn // in the order in which they were added
	// the partitions of each of txns
	partitions map[*pendingCompleteTxn][]protocol.TopicPartition
}

// queue returns the queue of a broker, and starts its goroutine if there is none. mu is held.
func (m *markerSender) queue(broker int32) *markerQueue {
	q := m.queues[broker]
	if q == nil {
		q = &markerQueue{partitions: map[*pendingCompleteTxn][]protocol.TopicPartition{}}
		m.queues[broker] = q
		m.background.Go(func() { m.send(broker, q) })
	}
	return q
}

func (q *markerQueue) add(t *pendingCompleteTxn, tp protocol.TopicPartition) {
	partitions, there := q.partitions[t]
	if !there {
		q.txns = append(q.txns, t)
	}
	q.partitions[t] = append(partitions, tp)
}

// queuedMarkers are the markers of a transaction that are in one request.
type queuedMarkers struct {
	*pendingCompleteTxn
	partitions []protocol.TopicPartition
}

// take removes the markers of the next request from the queue.
func (q *markerQueue) take() (list []queuedMarkers) {
	n, size := 0, 0
	for len(q.txns) > 0 && n < maxMarkers && size < maxMarkerBytes {
		t := q.txns[0]
		if t.done {
			q.txns = q.txns[1:]
			delete(q.partitions, t)
			continue
		}
		partitions := q.partitions[t]
		fits := 0
		for fits < len(partitions) && n+fits < maxMarkers && size < maxMarkerBytes {
			size += markerSize(partitions[fits])
			fits++
		}
		taken := partitions[:fits]
		if len(taken) < len(partitions) {
			q.partitions[t] = partitions[len(taken):]
		} else {
			q.txns = q.txns[1:]
			delete(q.partitions, t)
		}
		n += len(taken)
		list = append(list, queuedMarkers{t, taken})
	}
	return list
}

// send sends requests to a broker until its queue is empty.
func (m *markerSender) send(broker int32, q *markerQueue) {
	growstack.ForAppend()
	for {
		m.mu.Lock()
		list := q.take()
		if len(list) == 0 || m.ctx.Err() != nil {
			delete(m.queues, broker)
			m.mu.Unlock()
			return
		}
		m.mu.Unlock()
		codes, err := m.sendRequest(broker, list)
		if err != nil {
			m.warn("cannot send transaction markers; trying again", "broker", broker, "transactions", len(list), "err", err)
		}
		for _, t := range m.handleResponse(broker, list, codes) {
			markersWritten(t.entry)
		}
	}
}

// handleResponse handles the response to a request. Markers without a code are tried again, which
// are all of them if there was no response. It returns the transactions that are now complete.
func (m *markerSender) handleResponse(broker int32, list []queuedMarkers, codes markerCodes) (done []*pendingCompleteTxn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, k := range list {
		for _, tp := range k.partitions {
			code, ok := codes[markerKey{k.producerID, tp}]
			if !ok {
				m.retry(k.pendingCompleteTxn, tp)
				continue
			}
			m.handleResult(broker, k.pendingCompleteTxn, tp, kerr.ErrorForCode(code))
		}
		if m.finishIfDone(k.pendingCompleteTxn) {
			done = append(done, k.pendingCompleteTxn)
		}
	}
	return done
}

// handleResult handles the result of one marker. mu is held.
func (m *markerSender) handleResult(broker int32, t *pendingCompleteTxn, tp protocol.TopicPartition, err error) {
	switch {
	case t.done:
	case err == nil, errors.Is(err, kerr.UnsupportedForMessageFormat), errors.Is(err, kerr.UnsupportedVersion):
		t.partitionsLeft-- // a partition that cannot store transactions has no records of this one
	case errors.Is(err, kerr.InvalidProducerEpoch):
		// The partition has seen a later epoch of the producer. A producer gets a later epoch
		// only when all markers are written, so the transaction log must have lost something. The
		// partition will never accept the marker. In Kafka the transaction stays incomplete.
		m.logger.Error("a partition refuses a transaction marker, because it knows a later epoch of the producer than the coordinator does", "partition", tp, "producer", t.producerID, "epoch", t.epoch, "err", err)
		t.partitionsLeft--
	case errors.Is(err, kerr.TransactionCoordinatorFenced):
		m.logger.Warn("another broker has become the coordinator of a transaction", "partition", tp, "producer", t.producerID, "epoch", t.coordinatorEpoch)
		m.finish(t)
	default:
		m.warn("cannot write a transaction marker; trying again", "partition", tp, "broker", broker, "err", err)
		m.retry(t, tp)
	}
}

// markerKey identifies a marker in a response.
type markerKey struct {
	producerID int64
	protocol.TopicPartition
}

// markerCodes has the error code of each marker in a response.
type markerCodes map[markerKey]int16

// sendRequest sends one request and returns the error codes of its response.
func (m *markerSender) sendRequest(broker int32, list []queuedMarkers) (markerCodes, error) {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	for _, k := range list {
		req.Markers = append(req.Markers, k.requestMarker())
	}
	tagMarkerVersions(req, list)
	ctx, cancel := context.WithTimeout(m.ctx, m.timeout)
	defer cancel()
	resp, err := m.sender.Send(ctx, peer.Target{Broker: broker, Purpose: peer.ForTransactions}, req)
	if err != nil {
		return nil, err
	}
	codes := markerCodes{}
	for _, marker := range resp.(*kmsg.WriteTxnMarkersResponse).Markers {
		for _, topic := range marker.Topics {
			for _, p := range topic.Partitions {
				codes[markerKey{marker.ProducerID, protocol.TopicPartition{Topic: topic.Topic, Partition: p.Partition}}] = p.ErrorCode
			}
		}
	}
	return codes, nil
}

func (k *queuedMarkers) requestMarker() kmsg.WriteTxnMarkersRequestMarker {
	marker := kmsg.NewWriteTxnMarkersRequestMarker()
	marker.ProducerID, marker.ProducerEpoch = k.producerID, k.epoch
	marker.Committed, marker.CoordinatorEpoch = k.commit(), k.coordinatorEpoch
	slices.SortFunc(k.partitions, protocol.TopicPartition.Compare)
	for _, tp := range k.partitions {
		if n := len(marker.Topics); n == 0 || marker.Topics[n-1].Topic != tp.Topic {
			topic := kmsg.NewWriteTxnMarkersRequestMarkerTopic()
			topic.Topic = tp.Topic
			marker.Topics = append(marker.Topics, topic)
		}
		topic := &marker.Topics[len(marker.Topics)-1]
		topic.Partitions = append(topic.Partitions, tp.Partition)
	}
	return marker
}
