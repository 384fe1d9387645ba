package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/internal/faults"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/share"
)

// shareRecords handles ShareFetch and ShareAcknowledge. Version 2 of both requests can renew acquisition locks. Version 2
// of ShareFetch can also set an exact limit on the number of records. Package share has the sessions and the records'
// states.
type shareRecords struct {
	shares   *share.Manager // nil: the requests are refused
	broker   int32
	replicas *replica.Replicas
	view     *cluster.View
	settings *config.Settings
	codes    errorCodes
	faults   *faults.List
}

// handle decodes and checks a request, and passes it to package share. If the response is ready at once, handle sends it. Otherwise
// handle returns, and a shareWait sends the response later.
func (h *shareRecords) handle(ctx context.Context, r *server.Request) error {
	if err := reserveForShareRequest(ctx, r); err != nil {
		return err
	}
	var parsed shareRequest
	if err := parsed.decode(r.Header.Key == protocol.ShareFetch, r.Header.Version, r.Body); err != nil {
		return err
	}
	encoder := shareEncoder{shareRecords: h, fetch: parsed.Fetch, version: r.Header.Version, listener: r.Listener.Name}
	respond := func(resp share.Response) {
		pause := countShareBytes(r.Quota(), &resp)
		r.Throttle(pause)
		frame := r.NewResponse()
		encoder.encode(frame, &resp)
		r.Send(frame)
	}
	if err := h.check(r, &parsed); err != nil {
		respond(share.Response{Err: err})
		return nil
	}
	parsed.Connection = share.Connection{
		Number:   r.Connection(),
		Context:  ctx,
		Draining: r.Draining(),
		KeepOpen: r.KeepOpen(),
		Software: r.Client().Software(),
	}
	clientEntry := r.Client()         // this connection's entry in the report on clients
	parsed.ReadObserver = clientEntry // package share calls its method NoteRead for each topic that the member fetches
	if r.Restricted() {
		parsed.MayRead = func(topic string) bool { return authorizeOne(r, acl.Read, acl.Topic, topic) }
	}
	if parsed.Fetch {
		h.limit(r, &parsed)
		h.awaitRoles(ctx, r, &parsed)
	}
	encoder.faultable = newFaultable(ctx, h.faults, r, parsed.Group)
	if encoder.faultable != nil {
		encoder.faultable.applyToAcks(h.view.Snapshot(), parsed.Partitions)
	}
	call := h.shares.Handle(&parsed.Request)
	if resp, ok := call.Response(); ok {
		respond(resp)
		return nil
	}
	respondWhenReady(r, call, encoder)
	return nil
}

// reserveForShareRequest counts the array elements of a large request, and waits until the memory to decode them is free.
func reserveForShareRequest(ctx context.Context, r *server.Request) error {
	if len(r.Body) <= smallBody {
		return nil
	}
	counts, err := protocol.CheckRequest(r.Header, r.Body, maxElementsIn(len(r.Body)))
	if err != nil {
		return err
	}
	return r.Reserve(ctx, counts.Elements*shareElementCost+len(r.Body)*byteCost)
}

// maxShareMemberID is the length of the longest member id: that of a UUID.
const maxShareMemberID = 36

// check returns the error of a request that is refused as a whole, before its session is looked at.
func (h *shareRecords) check(r *server.Request, parsed *shareRequest) error {
	hasLimits := parsed.Limits.MaxBytes != 0 || parsed.Limits.MinBytes != 0 || parsed.Limits.MaxRecords != 0 || parsed.Limits.MaxWait != 0
	switch {
	case !parsed.hasGroup || parsed.Group == "":
		return invalidRequest("The request has no group id.")
	case r.Restricted() && !authorizeOne(r, acl.Read, acl.Group, parsed.Group):
		return kerr.GroupAuthorizationFailed
	case h.shares == nil:
		return kerr.UnsupportedVersion
	case parsed.Member == "" || len(parsed.Member) > maxShareMemberID:
		return invalidRequest("The member id must have 1 to %d characters.", maxShareMemberID)
	case parsed.mode != 0 && parsed.mode != recordLimitMode: // 0 is the default mode
		return invalidRequest("ShareAcquireMode %d is unknown.", parsed.mode)
	case parsed.Fetch && parsed.Renew && hasLimits: // a fetch that renews locks must not ask for records
		return invalidRequest("With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0.")
	}
	return nil
}

// A fetch that carries acknowledgements keeps a result for each of its partitions while it waits for records. To bound that
// memory, it waits for records only if it names at most maxWaitingAcks partitions. A larger fetch gets its response as soon as the
// acknowledgements are stored, and the member's next fetch waits instead. All other memory of a waiting fetch depends on the size
// of its session, which package share bounds.
const maxWaitingAcks = 64

func hasAcks(p share.PartitionRequest) bool { return len(p.Acks) > 0 }

// limit applies the broker's limits and the quota consumer_byte_rate. A client that exceeds the quota gets
// no records, but its acknowledgements count.
func (h *shareRecords) limit(r *server.Request, parsed *shareRequest) {
	l := &parsed.Limits
	l.MaxBytes = r.ResponseRoom(min(l.MaxBytes, h.settings.Broker().Fetch.MaxBytes)) // less while memory for responses is short
	if len(parsed.Partitions) > maxWaitingAcks && slices.ContainsFunc(parsed.Partitions, hasAcks) {
		l.MaxWait = 0
	}
	client := r.Quota()
	if !client.Limited(quota.Fetch) {
		return
	}
	// Give at most what the quota allows at once. Keep the limit at 1 or more, because 0 would mean no records at all.
	if burstBytes, ok := client.MaxBurst(quota.Fetch); ok && l.MaxBytes > 0 {
		l.MaxBytes = int32(max(1, min(float64(l.MaxBytes), burstBytes)))
	}
	if pause := client.Try(quota.Fetch, 0); pause > 0 { // trying 0 bytes shows whether the quota is exceeded already
		r.Throttle(pause)
		l.MaxRecords = 0 // no records
	}
}

// awaitRoles waits briefly if the member fetches partitions that this broker does not lead yet. After an election, a client can
// learn of the new leader before that broker does, and an error would make it back off for much longer. awaitRoles subtracts the
// time that it has waited from the request's MaxWait.
func (h *shareRecords) awaitRoles(ctx context.Context, r *server.Request, parsed *shareRequest) {
	limit := min(parsed.Limits.MaxWait, maxRoleWait)
	wait := roleWait{request: r, neededRight: acl.Read, timeLeft: limit}
	for _, named := range parsed.Partitions {
		if len(named.Acks) > 0 {
			continue // the member got these records from this broker, so it has not come here because of a new election
		}
		if p, _, err := h.replicas.ByTopicID(named.Topic, named.Partition); err == nil {
			wait.awaitLeadership(ctx, p)
		}
	}
	waited := limit - wait.timeLeft
	parsed.Limits.MaxWait -= waited
}

// countShareBytes counts the records of a response for the quota, and returns the throttle time.
// Unlike with Fetch, the client gets the records even if it exceeds the quota: they are acquired, and the delivery has
// been counted.
func countShareBytes(client *quota.Client, resp *share.Response) time.Duration {
	if !client.Limited(quota.Fetch) {
		return 0
	}
	bytes := 0
	for i := range resp.Results {
		bytes += resp.Results[i].Bytes()
	}
	if bytes == 0 {
		return 0
	}
	return client.Count(quota.Fetch, float64(bytes))
}
