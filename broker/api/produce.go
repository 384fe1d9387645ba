package api

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/internal/faults"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/storage/journal"
)

// firstProduceWithHints is the first version whose errors name the current leader (KIP-951).
const firstProduceWithHints = 10

// produce appends records to partitions. It reads the request in place and encodes the response at
// the same time, partition by partition, without a copy or an allocation per record. With acks=all
// the response may then wait for replicas, see produceWait.
type produce struct {
	view     *cluster.View
	replicas *replica.Replicas
	guard    *txnGuard // verifies that a partition is part of the producer's transaction
	codes    errorCodes
	retries  expectedRetries // the batches that got a retriable error; a producer's later batches must not overtake their retries

	evictions Evictions
	faults    *faults.List
}

// produceCall is the state of one Produce request.
type produceCall struct {
	*produce
	sender        *server.Request
	req           produceRequest        // a cursor: nextTopic and nextPartition move it, and its fields describe the current position
	appendOptions replica.AppendRequest // for all appends of the request
	refusal       error                 // the error for all partitions, or nil
	hints         hints                 // the current leaders to name in errors, and the request's snapshot of the cluster
	leaderWait    roleWait              // lets an append wait briefly if this broker is about to become leader; the zero value does not wait
	response      produceResponse       // the encoder; its own field response is the buffer that the server sends
	wait          *produceWait          // holds the response until the replicas have the records; nil if no partition has to wait
	faultable     *faultable
	firstErr      error
	wakeups       replica.Wakeups // the delayed fetches that the appends have woken
	fewWakeups    [2]func()       // the initial backing array of wakeups, which saves an allocation
	hold          journal.Hold
	// verifyErrs has the errors of the partitions that could not be verified as part of the transaction; see verify.
	verifyErrs map[protocol.TopicPartition]error
	// describedRecords is the number of invalid records that the response describes.
	describedRecords int
}

// produceCalls is a pool of zeroed calls. Without it, the call would be most of the garbage of a request.
var produceCalls = sync.Pool{New: func() any { return new(produceCall) }}

// recycle is called when the handler returns. Nothing refers to the call then.
func (p *produceCall) recycle() {
	*p = produceCall{}
	produceCalls.Put(p)
}

// handle serves one Produce request. An error closes the connection.
func (h *produce) handle(ctx context.Context, r *server.Request) error {
	p := produceCalls.Get().(*produceCall)
	defer p.recycle()
	p.produce = h
	p.sender = r
	p.hints = hints{snapshot: h.view.Snapshot(), listener: r.Listener.Name}
	if err := p.req.decode(r.Header.Version, r.Body); err != nil {
		return err
	}
	p.setAppendOptions(r)
	p.faultable = newFaultable(ctx, h.faults, r, "")
	defer p.wakeups.Run() // after all appends, so that a fetch gets all records of the request
	p.prepare(ctx, r)
	p.response = newProduceResponse(r.NewResponse(), r.Header.Version, p.req.topics)
	for p.req.nextTopic() {
		if p.req.partitions > 0 { // the number of partitions of the current topic
			p.produceToTopic(ctx)
		}
	}
	p.hold.Release()
	p.response.end(p.hints.nodes)
	if p.faultable != nil {
		p.response.response.Interceptor = p.faultable.interceptor()
	}
	pause := r.Quota().Count(quota.Produce, float64(r.Size()))
	r.Throttle(pause)
	if r.More() { // the client's next request has arrived, so leave the woken fetches to other goroutines
		p.wakeups.RunInBackground() // empties the list, so the deferred Run does nothing
	}
	return p.respond(r)
}

func (p *produceCall) setAppendOptions(r *server.Request) {
	p.wakeups = p.fewWakeups[:0]
	p.appendOptions = replica.AppendRequest{
		Origin:         record.Client,
		Writer:         writerKind(r),
		ProduceVersion: r.Header.Version,
		Acks:           p.req.acks,
		Wakeups:        &p.wakeups,
		Hold:           &p.hold, // lets all partitions of the request share one sync of the journal
		DefersDiskWait: true,    // produceToPartition makes the response wait instead
	}
	// Another broker may exceed max.message.bytes, for example with a dead letter. It asks for that with a special transactional id.
	fromOtherBroker := p.appendOptions.Writer == replica.OtherBroker
	p.appendOptions.Oversize = fromOtherBroker && string(p.req.transactionalID) == protocol.OversizeID
}

// prepare runs before the first append. It sets p.refusal if the whole request is refused. Otherwise it verifies the partitions of a
// transactional request, or allows any other request to wait for a change of the leader.
func (p *produceCall) prepare(ctx context.Context, r *server.Request) {
	transactional, err := p.req.transactional()
	switch {
	case err != nil:
		p.refusal = err
	case transactional && !p.mayUseTransactionalID():
		p.refusal = kerr.TransactionalIDAuthorizationFailed
	case transactional:
		r.Pause() // verify may wait for the transaction coordinator, which must not count against the client's quota
		p.verify(ctx)
		r.Resume()
	case r.Header.Version >= firstProduceWithHints:
		// From this version on, the old leader's error names the new leader, and the client goes there at once. Its request can thus
		// arrive just before this broker becomes leader, so let the request wait briefly. A transactional request gets no such wait:
		// only a leader can verify a partition, and the verification is over before the wait would begin.
		p.leaderWait = roleWait{request: r, neededRight: acl.Write, timeLeft: maxProduceRoleWait}
	}
}

// respond sends the encoded response, queues it until the replicas have the records, or drops it for acks=0.
func (p *produceCall) respond(r *server.Request) error {
	switch {
	case p.req.acks == replica.AcksNone && p.firstErr != nil:
		// The producer expects no response. Closing the connection makes it look for the new leaders.
		p.response.response.Discard()
		return fmt.Errorf("produce with acks=0: %w", p.firstErr)
	case p.req.acks == replica.AcksNone:
		p.response.response.Discard()
		r.NoResponse()
	case p.wait != nil:
		queued := r.Queue(p.response.response)
		timeout, patience := p.waitLimits()
		p.wait.begin(queued, p.hints, timeout, patience)
	default:
		r.Send(p.response.response)
	}
	return nil
}

// adminClientID is the client id that may produce to internal topics.
const adminClientID = "__admin_client"

// kafkaTieringClientID begins the client id with which Kafka's brokers write to __remote_log_metadata.
const kafkaTieringClientID = "__remote_log_metadata_client"

// writerKind returns the kind of writer that has sent a Produce request.
func writerKind(r *server.Request) replica.WriterKind {
	switch {
	case r.Header.ClientID == adminClientID && r.AllowsCluster(acl.ClusterAction): // unlike in Kafka, the client id alone is not enough
		return replica.AdminClient
	case r.IsBrokerProduce(): // another broker writes records itself, such as those of a relay topic or dead letters
		return replica.OtherBroker
	case strings.HasPrefix(r.Header.ClientID, kafkaTieringClientID):
		return replica.KafkaTiering
	}
	return replica.OrdinaryWriter
}
