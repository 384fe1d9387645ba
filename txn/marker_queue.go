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

// This file sends the commit and abort markers that wait for one broker, and handles the results. A pendingCompleteTxn is a transaction
// whose markers are being written. Its flag done is set when it is complete, or is no longer coordinated here.

// These limit one WriteTxnMarkers request. A transaction counts as one marker for each of its partitions. maxMarkerBytes is
// checked only roughly, so it is well below the 1 MiB that brokers accept.
const (
	maxMarkers     = 5000
	maxMarkerBytes = 512 << 10
)

// markerSize returns an upper bound of the size of one partition's marker in a request, in bytes.
func markerSize(tp protocol.TopicPartition) int {
	const perTransaction, perPartition = 32, 16
	return perTransaction + perPartition + len(tp.Topic)
}

// marker is the marker of a transaction in one partition.
type marker struct {
	txn *pendingCompleteTxn
	tp  protocol.TopicPartition
}

// queuedMarkers are the markers of a transaction that are in one request.
type queuedMarkers struct {
	*pendingCompleteTxn
	partitions []protocol.TopicPartition
}

// takeMarkers chooses the markers of the next request.
func takeMarkers(waiting []marker) (batch, rest []marker) {
	n, size := 0, 0
	for n < len(waiting) && n < maxMarkers && size < maxMarkerBytes {
		size += markerSize(waiting[n].tp)
		n++
	}
	return waiting[:n], waiting[n:]
}

// byTransaction groups markers, and leaves out the transactions that are done.
func byTransaction(batch []marker) (list []queuedMarkers) {
	index := map[*pendingCompleteTxn]int{}
	for _, k := range batch {
		if k.txn.done.Load() {
			continue
		}
		i, known := index[k.txn]
		if !known {
			i = len(list)
			index[k.txn] = i
			list = append(list, queuedMarkers{pendingCompleteTxn: k.txn})
		}
		list[i].partitions = append(list[i].partitions, k.tp)
	}
	return list
}

// send sends markers to a broker. It completes each transaction whose last marker has been written.
func (m *markerSender) send(ctx context.Context, to peer.Target, batch []marker) {
	growstack.ForAppend() // if the receiver is this broker itself, this goroutine appends the markers, which needs a large stack
	list := byTransaction(batch)
	if len(list) == 0 || ctx.Err() != nil {
		return
	}
	codes, err := m.sendRequest(ctx, to, list)
	if err != nil {
		m.warn("cannot send transaction markers; trying again", "broker", to.Broker, "transactions", len(list), "err", err)
	}
	m.handleResponse(to.Broker, list, codes)
}

// handleResponse handles the response to a request. It retries each marker that has no code in the
// response. If there was no response, that is every marker.
func (m *markerSender) handleResponse(broker int32, list []queuedMarkers, codes markerCodes) {
	for _, k := range list {
		for _, tp := range k.partitions {
			code, ok := codes[markerKey{k.producerID, tp}]
			if !ok {
				m.retry(k.pendingCompleteTxn, tp)
				continue
			}
			m.handleResult(broker, k.pendingCompleteTxn, tp, kerr.ErrorForCode(code))
		}
	}
}

// handleResult handles the result of one marker.
func (m *markerSender) handleResult(broker int32, t *pendingCompleteTxn, tp protocol.TopicPartition, err error) {
	switch {
	case t.done.Load(): // the result no longer matters
	case err == nil:
		m.partitionDone(t)
	case errors.Is(err, kerr.UnsupportedForMessageFormat), errors.Is(err, kerr.UnsupportedVersion):
		// The partition cannot store transactions, so it has no records of this one, and needs no marker.
		m.partitionDone(t)
	case errors.Is(err, kerr.PolicyViolation):
		// The partition takes no writes, because a mirror copies it or has closed it. Such a partition has refused the
		// transaction's records too, and needs no marker.
		m.partitionDone(t)
	case errors.Is(err, kerr.InvalidProducerEpoch) && t.is(outdated): // the transaction had ended there before the gap
		m.partitionDone(t)
	case errors.Is(err, kerr.InvalidProducerEpoch):
		// The partition has seen a later epoch of the producer. A producer gets a later epoch
		// only when all markers are written, so the transaction log must have lost something. The
		// partition will never accept the marker. Go on without it, unlike Kafka, where the transaction stays incomplete.
		m.logger.Error("a partition refuses a transaction marker, because it knows a later epoch of the producer than the coordinator does",
			"partition", tp, "producer", t.producerID, "epoch", t.epoch, "err", err)
		m.partitionDone(t)
	case errors.Is(err, kerr.TransactionCoordinatorFenced):
		m.logger.Warn("another broker has become the coordinator of a transaction",
			"partition", tp, "producer", t.producerID, "epoch", t.coordinatorEpoch)
		m.forget(t) // drop the transaction; the new coordinator writes its markers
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
func (m *markerSender) sendRequest(ctx context.Context, to peer.Target, list []queuedMarkers) (markerCodes, error) {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	for _, k := range list {
		req.Markers = append(req.Markers, k.requestMarker())
	}
	tagMarkerVersions(req, list) // adds a tagged field if a marker belongs to a transaction of version 2
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	resp, err := m.sender.Send(ctx, to, req)
	if err != nil {
		return nil, err
	}
	codes := markerCodes{}
	for _, marker := range resp.(*kmsg.WriteTxnMarkersResponse).Markers {
		for _, topic := range marker.Topics {
			for _, p := range topic.Partitions {
				tp := protocol.TopicPartition{Topic: topic.Topic, Partition: p.Partition}
				codes[markerKey{marker.ProducerID, tp}] = p.ErrorCode
			}
		}
	}
	return codes, nil
}

func (k *queuedMarkers) requestMarker() kmsg.WriteTxnMarkersRequestMarker {
	marker := kmsg.NewWriteTxnMarkersRequestMarker()
	marker.ProducerID = k.producerID
	marker.ProducerEpoch = k.epoch
	marker.Committed = k.commit()
	marker.CoordinatorEpoch = k.coordinatorEpoch
	slices.SortFunc(k.partitions, protocol.TopicPartition.Compare)
	for _, tp := range k.partitions {
		if n := len(marker.Topics); n == 0 || marker.Topics[n-1].Topic != tp.Topic {
			marker.Topics = append(marker.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: tp.Topic})
		}
		topic := &marker.Topics[len(marker.Topics)-1]
		topic.Partitions = append(topic.Partitions, tp.Partition)
	}
	return marker
}
