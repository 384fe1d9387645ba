package api

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file sends the response to a Fetch request, at once or after a wait for records. resp is the response of package fetch,
// and frame is its encoded form.

// These pools have empty buffers for responses of up to fetch.FewResults partitions, and for larger ones. With one pool, small
// responses would keep large buffers alive.
var (
	fewFetchResults  = sync.Pool{New: func() any { return new([]fetchResult) }}
	manyFetchResults = sync.Pool{New: func() any { return new([]fetchResult) }}
)

// fetchEncoder encodes the response to a request. It does not keep the whole request, because a fetch
// may wait for long.
type fetchEncoder struct {
	*fetchRecords
	version   int16
	follower  bool
	listener  string
	faultable *faultable
}

// respondLater starts a fetch that must wait for records. It returns at once, and send responds when the wait has ended.
func (h *fetchEncoder) respondLater(ctx context.Context, r *server.Request, delayed *fetch.Delayed) {
	r.ReleaseBody()
	// Keep a place for the response in the connection's queue. The server calls the function to end the wait early.
	later := r.Delay(func() {
		disconnected := ctx.Err() != nil
		delayed.End(disconnected)
	})
	// The fetch continues in other goroutines. Protect makes a panic there close only this connection.
	delayed.Start(func(resp fetch.Response) { h.send(later, resp) }, later.Protect)
}

// send responds to a delayed fetch. It runs in the goroutine that has continued the fetch.
func (h *fetchEncoder) send(later *server.DelayedResponse, resp fetch.Response) {
	if later.Context().Err() != nil { // the client has disconnected
		resp.Release()
		later.Drop()
		return
	}
	if _, old := messageFormat(h.version); old || h.faultable != nil {
		// Converting takes long and may block, and a fault waits for ZooKeeper. So these get a goroutine of their own.
		heapCopy := resp // the closure captures a copy, so that resp can stay on the stack in the usual case
		encode := later.Protect(func() { h.encodeAndSend(later, heapCopy) })
		go encode()
		return
	}
	h.encodeAndSend(later, resp)
}

func (h *fetchEncoder) encodeAndSend(later *server.DelayedResponse, resp fetch.Response) {
	frame := later.NewResponse()
	h.encode(frame, &resp)
	later.Throttle(resp.Throttled)
	later.Send(frame)
}

// encode encodes resp into frame, and recycles resp. frame takes over the file ranges of the records. It may copy a small
// range at once. It releases the other ranges when they have been sent.
func (h *fetchEncoder) encode(frame *server.Response, resp *fetch.Response) {
	if h.faultable != nil {
		frame.Interceptor = h.faultable.applyToFetch(resp)
	}
	newLeaders := hints{snapshot: h.view.Snapshot(), listener: h.listener}
	pool := &fewFetchResults
	if len(resp.Results) > fetch.FewResults {
		pool = &manyFetchResults
	}
	buffer := pool.Get().(*[]fetchResult)
	results := slices.Grow(*buffer, len(resp.Results))
	for i := range resp.Results {
		results = append(results, h.result(&resp.Results[i], &newLeaders))
	}
	readFailed := func(err error) int16 {
		h.codes.log.Error("cannot read records for a fetch", "err", err)
		return h.code(h.version, kerr.KafkaStorageError)
	}
	appendFetchResponse(frame, h.version, h.codes.of(resp.Err), resp.SessionID, results, newLeaders.nodes, readFailed)
	clear(results)
	*buffer = results[:0]
	pool.Put(buffer)
	resp.Recycle()
}

// result converts the result of a partition for the response. The returned value takes over the file range of p.
func (h *fetchEncoder) result(p *fetch.Result, hints *hints) fetchResult {
	version := h.version
	if err := h.checkVersionCanRead(p); err != nil {
		return h.errorResult(p, err)
	}
	out := fetchResult{
		topic:            p.Topic,
		topicID:          p.ID,
		partition:        p.Partition,
		code:             h.code(version, p.Err),
		highWatermark:    p.HighWatermark,
		lastStable:       p.LastStableOffset,
		logStart:         p.LogStart,
		diverging:        p.Diverging,
		currentLeader:    noHint,
		aborted:          p.Aborted,
		preferredReplica: p.Preferred,
	}
	if version >= 13 {
		out.topic = "" // the response has the id instead
	}
	unknown := errors.Is(p.Err, kerr.UnknownTopicOrPartition) || errors.Is(p.Err, kerr.UnknownTopicID)
	if unknown || errors.Is(p.Err, kerr.TopicAuthorizationFailed) {
		out.aborted = []commitlog.AbortedTxn{} // with these errors, Kafka sends an empty list instead of null
	}
	if len(p.Loaded) > 0 { // the records are in memory
		out.records = server.Range{File: bytes.NewReader(p.Loaded), Len: len(p.Loaded)}
	} else if p.Range.Len > 0 {
		out.records = server.Range{File: p.Range.File, Offset: p.Range.Pos, Len: p.Range.Len, Owner: new(p.Range)}
		p.Range = commitlog.Range{}
	}
	if magic, old := messageFormat(version); old && out.records.Len > 0 {
		var err error
		if out.records, err = h.convert(p, out.records, magic); err != nil {
			return h.errorResult(p, err)
		}
	}
	if version >= 16 && (errors.Is(p.Err, kerr.NotLeaderForPartition) || errors.Is(p.Err, kerr.FencedLeaderEpoch)) {
		tp := protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		hosted, _ := h.replicas.Partition(tp)
		out.currentLeader = hints.leader(tp, hosted)
	}
	return out
}

// code returns the error code for a version of Fetch. Before version 6 clients do not know
// KAFKA_STORAGE_ERROR. They get NOT_LEADER_OR_FOLLOWER instead, and look for the new leader. They get the same code if
// tiered storage fails.
func (h *fetchRecords) code(version int16, err error) int16 {
	if version < 6 && (errors.Is(err, kerr.KafkaStorageError) || errors.Is(err, replica.ErrNotLoaded)) {
		return kerr.NotLeaderForPartition.Code
	}
	if version >= 16 && errors.Is(err, replica.ErrEpochEnded) {
		// This broker was the leader in the consumer's epoch, and that epoch has ended. Since version 16, the response names the
		// current leader and epoch. franz-go ignores them after FENCED_LEADER_EPOCH, so send NOT_LEADER_OR_FOLLOWER. Send that code
		// even if this broker also leads in the new epoch.
		return kerr.NotLeaderForPartition.Code
	}
	return h.codes.of(err)
}
