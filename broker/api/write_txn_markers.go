package api

import (
	"context"
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/sys/growstack"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/txn"
)

// writeTxnMarkers ends transactions in partitions that this broker leads. Transaction coordinators send this request.
// Operators also send it, to abort a hanging transaction.
func (h *txnHandlers) writeTxnMarkers(
	ctx context.Context, r *server.Request, req *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse,
) error {
	// Version 1 of the request has no field TransactionVersion, so our coordinators send the value in a tagged field.
	// ReadMarkerVersions copies it from there into each marker.
	txn.ReadMarkerVersions(req)
	w := newMarkersWait(req)
	// Either of two permissions on the cluster is enough: Alter, which operators have, or ClusterAction, which brokers have.
	if !r.AllowsCluster(acl.Alter) {
		if err := clusterError(r, acl.ClusterAction); err != nil {
			for i := range w.outcomes {
				w.outcomes[i] = err
			}
			resp.Markers = h.markerResults(req, w.outcomes)
			return nil
		}
	}
	h.startMarkerWriters(req, w)
	outcomes := w.wait(ctx, h.markerTimeout)
	resp.Markers = h.markerResults(req, outcomes)
	return ctx.Err()
}

// A "writer" is a goroutine that appends markers. A request gets at most one writer for every minMarkersPerWriter markers.
const minMarkersPerWriter = 16

// startMarkerWriters writes all markers of a request in the background. If a disk hangs, the handler can then still
// respond with the results of the other partitions.
func (h *txnHandlers) startMarkerWriters(req *kmsg.WriteTxnMarkersRequest, w *markersWait) {
	writers := max(min(h.markerWriters, len(w.outcomes)/minMarkersPerWriter), 1)
	for writer := range writers {
		go h.writeMarkers(req, w, writer, writers)
	}
}

// writeMarkers writes the markers of the partitions that hash to the given writer, which is a number below writers. All
// markers of a partition have the same writer, so they keep their order.
func (h *txnHandlers) writeMarkers(req *kmsg.WriteTxnMarkersRequest, w *markersWait, writer, writers int) {
	growstack.ForAppend() // grows the stack of this new goroutine once, before the deep calls of an append
	next := 0             // the index in w.outcomes of the next partition
	for j := range req.Markers {
		m := &req.Markers[j]
		marker := replica.TxnMarker{
			ProducerID: m.ProducerID, Epoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Committed,
			Version2: m.TransactionVersion >= txn.Version2,
		}
		for _, topic := range m.Topics {
			for _, n := range topic.Partitions {
				tp := protocol.TopicPartition{Topic: topic.Topic, Partition: n}
				at := next
				next++
				if writers > 1 && maphash.Comparable(markerSeed, tp)%uint64(writers) != uint64(writer) {
					continue
				}
				write := func() { h.writeMarker(tp, marker, func(err error) { w.complete(at, err) }) }
				if h.replicas.Hangs(tp) { // its disk is known to hang, and must not hold up this writer's other partitions
					go write()
				} else {
					write()
				}
			}
		}
	}
}

// markerSeed spreads partitions over the writers.
var markerSeed = maphash.MakeSeed()

// writeMarker writes one marker, and calls done when the marker is replicated or has failed. It reports a replicated marker to this
// broker's coordinators, even if the request has timed out. If tp belongs to __consumer_offsets, the group coordinator needs that
// report to apply or drop the offsets of the transaction. The report comes before the call of done, so the offsets are settled
// when the transaction ends.
func (h *txnHandlers) writeMarker(tp protocol.TopicPartition, m replica.TxnMarker, done func(error)) {
	part, err := h.replicas.Partition(tp)
	if err != nil {
		done(err)
		return
	}
	part.AppendMarker(m, func(offset int64, err error) {
		if err == nil {
			h.coordinators.MarkerWritten(tp, coordinator.Marker{ProducerID: m.ProducerID, Commit: m.Commit, Offset: offset})
		}
		done(err)
	})
}

// markerResults builds the response. outcomes has one error or nil for each partition, in the order of the request.
func (h *txnHandlers) markerResults(req *kmsg.WriteTxnMarkersRequest, outcomes []error) (markers []kmsg.WriteTxnMarkersResponseMarker) {
	for j := range req.Markers {
		m := &req.Markers[j]
		marker := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, topic := range m.Topics {
			t := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: topic.Topic}
			for _, n := range topic.Partitions {
				code := h.codes.of(outcomes[0])
				t.Partitions = append(t.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: n, ErrorCode: code})
				outcomes = outcomes[1:]
			}
			marker.Topics = append(marker.Topics, t)
		}
		markers = append(markers, marker)
	}
	return markers
}

// markersWait waits until all markers of a request are written.
type markersWait struct {
	mu       sync.Mutex
	outcomes []error       // by partition, in the order of the request
	left     int           // the number of markers that are not complete
	done     chan struct{} // closed when each marker is replicated or has failed
}

func newMarkersWait(req *kmsg.WriteTxnMarkersRequest) *markersWait {
	w := &markersWait{done: make(chan struct{})}
	for i := range req.Markers {
		for j := range req.Markers[i].Topics {
			w.left += len(req.Markers[i].Topics[j].Partitions)
		}
	}
	w.outcomes = make([]error, w.left)
	for i := range w.outcomes {
		w.outcomes[i] = errMarkerLate // until complete replaces it
	}
	if w.left == 0 {
		close(w.done)
	}
	return w
}

// errMarkerLate means that some in-sync replicas do not have the marker yet.
var errMarkerLate = fmt.Errorf("the marker is not replicated: %w", kerr.RequestTimedOut)

func (w *markersWait) complete(i int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outcomes[i] = err
	w.left--
	if w.left == 0 {
		close(w.done)
	}
}

// wait returns the result of each marker, and errMarkerLate for those that are not complete in
// time.
func (w *markersWait) wait(ctx context.Context, timeout time.Duration) []error {
	late := time.NewTimer(timeout)
	defer late.Stop()
	select {
	case <-w.done:
	case <-late.C:
	case <-ctx.Done():
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]error(nil), w.outcomes...) // a copy, because late markers still change w.outcomes
}
