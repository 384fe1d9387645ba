package api

import (
	"context"
	"errors"
	"sync"

	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/internal/faults"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// fetchRecords handles Fetch requests of consumers and followers. It decodes and authorizes them, and a fetchEncoder
// responds. Package fetch has the sessions, reads the partitions and waits for records.
type fetchRecords struct {
	view        *cluster.View
	settings    *config.Settings
	replicas    *replica.Replicas
	sessions    *fetch.Manager
	conversions *budget.Slots // limits the concurrent conversions of records to old message formats
	oldFetches  *budget.Slots // limits the concurrent fetches without max_bytes
	codes       errorCodes
	faults      *faults.List
	// clientWork and followerWork are the memory for fetches of many partitions, while their handlers run. If it is used up, a
	// fetch takes its memory from the budget of all requests (Request.Reserve), and may wait there behind large requests.
	clientWork, followerWork budget.Memory
}

func (h *fetchRecords) budgets() []budget.Usage {
	return []budget.Usage{
		h.conversions.Usage("conversions"),
		h.oldFetches.Usage("old_fetches"),
		h.clientWork.Usage("fetch_work"),
		h.followerWork.Usage("fetch_work"),
	}
}

// maxUncountedPartitions is the number of partitions up to which the memory of a fetch is not counted.
const maxUncountedPartitions = 32

// fetchCost is the memory in bytes for a partition of a Fetch request while its handler runs.
const fetchCost = 700

// fetchPartitions has empty buffers for requests of up to fetch.FewResults partitions.
var fetchPartitions = sync.Pool{New: func() any { return new([fetch.FewResults]fetch.PartitionRequest) }}

func (h *fetchRecords) handle(ctx context.Context, r *server.Request) error {
	var parsed fetchRequest
	if err := parsed.decode(r.Header.Version, r.Body); err != nil {
		return err
	}
	if parsed.version >= 3 {
		// The server may allow a smaller response than the client has asked for. That starves no partition, because clients and
		// sessions rotate the order of their partitions.
		parsed.maxBytes = r.ResponseRoom(parsed.maxBytes)
		return h.admitAndServe(ctx, r, &parsed)
	}
	// Before version 3, a fetch has no limit for its whole response. Only a few such fetches may run at the same time.
	if err := h.oldFetches.Acquire(ctx); err != nil {
		return err
	}
	defer h.oldFetches.Release()
	return h.admitAndServe(ctx, r, &parsed)
}

// fetchAdmission is what the broker decides about a fetch before it reads any partition.
//
// A sender claims to be a follower by giving a replica id. The broker checks that claim in two steps. If the sender has the rights
// of a broker, it may read as a follower. If a broker with that id is also registered, the fetch uses the followers' budgets.
type fetchAdmission struct {
	isAuthorizedFollower bool
	usesFollowerBudgets  bool
	usesSharedMemory     bool // the budget for fetches had no room, so the memory comes from the budget of all requests
}

// admitAndServe authorizes a request, takes the memory for its list of partitions, and then serves it.
func (h *fetchRecords) admitAndServe(ctx context.Context, r *server.Request, parsed *fetchRequest) error {
	var admission fetchAdmission
	admission.isAuthorizedFollower = authorizeFollower(r, parsed.replicaID)
	admission.usesFollowerBudgets = admission.isAuthorizedFollower && h.isRegistered(parsed.replicaID)
	work := &h.clientWork
	if admission.usesFollowerBudgets {
		work = &h.followerWork
	}
	if parsed.partitionCount > maxUncountedPartitions {
		cost := int64(fetchCost * parsed.partitionCount)
		if hasRoom := work.Take(cost); hasRoom {
			defer work.Add(-cost)
		} else {
			if err := r.Reserve(ctx, int(cost)); err != nil {
				return err
			}
			admission.usesSharedMemory = true
		}
	}
	h.serve(ctx, r, parsed, admission)
	return nil
}

// serve reads the partitions of a request and responds. If the fetch must wait for records, serve leaves a delayed response instead.
func (h *fetchRecords) serve(ctx context.Context, r *server.Request, parsed *fetchRequest, admission fetchAdmission) {
	buffer := fetchPartitions.Get().(*[fetch.FewResults]fetch.PartitionRequest)
	req := h.newRequest(r, parsed, buffer[:0])
	req.UsesFollowerBudgets = admission.usesFollowerBudgets
	isConsumer := !req.Reader.IsFollower()
	// A follower's fetch can raise the high watermark, so that waiting fetches of consumers get records. wakeups collects those fetches.
	var wakeups *replica.Wakeups // nil for a consumer; its methods allow that
	if !isConsumer {
		wakeups = new(replica.Wakeups)
		req.Wakeups = wakeups
		setFollowerRights(req, admission)
	} else if r.IsBrokerRead() {
		req.Subject = acl.Unrestricted
	}
	// A consumer may know a new leader epoch before this broker does. Its fetch then waits briefly until the broker knows it too.
	// A fetch that uses the shared memory skips this wait, because other requests need that memory.
	if isConsumer && !admission.usesSharedMemory {
		h.awaitRoles(ctx, r, req)
	}
	limitFetch(r.Quota(), req)

	// The woken fetches must continue however serve ends. If this fetch gets its response now, RunInBackground takes them all, after
	// the response. If it must wait, this goroutine is free, so the deferred Run uses it for one of them.
	defer wakeups.Run()
	resp, delayed := h.sessions.Fetch(ctx, req) // delayed is nil unless the fetch must wait
	if r.Restricted() && isConsumer {
		auditFetch(r, req, &resp)
	}
	recyclePartitions(req, buffer)

	encoder := fetchEncoder{fetchRecords: h, version: parsed.version, follower: !isConsumer, listener: r.Listener.Name}
	if isConsumer {
		encoder.faultable = newFaultable(ctx, h.faults, r, "")
	}
	if delayed != nil {
		encoder.respondLater(ctx, r, delayed)
		return
	}
	if isConsumer {
		h.confirmEnds(ctx, resp.Results)
	}
	frame := r.NewResponse()
	encoder.encode(frame, &resp)
	r.Throttle(resp.Throttled)
	r.Send(frame)
	wakeups.RunInBackground() // after the response, so as not to delay it
}

// recyclePartitions returns the buffer of req's partitions to its pool, and makes sure that req no longer refers to it.
func recyclePartitions(req *fetch.Request, buffer *[fetch.FewResults]fetch.PartitionRequest) {
	clear(req.Partitions)
	req.Partitions = nil
	req.Forgotten = nil
	fetchPartitions.Put(buffer)
}

func (h *fetchRecords) isRegistered(broker int32) bool {
	_, ok := h.view.Snapshot().Broker(broker)
	return ok
}

// awaitRoles waits briefly until the controller has told this broker of the leader epochs that a consumer names. Otherwise the
// consumer would get an error, and back off for much longer. The time spent here is subtracted from the request's MaxWait.
func (h *fetchRecords) awaitRoles(ctx context.Context, r *server.Request, req *fetch.Request) {
	limit := min(req.MaxWait, maxRoleWait)
	wait := roleWait{request: r, neededRight: acl.Read, timeLeft: limit}
	for i := range req.Partitions {
		asked := &req.Partitions[i]
		if asked.CurrentLeaderEpoch <= 0 { // the consumer names no epoch, or the very first one
			continue
		}
		if p, err := h.replicas.Partition(protocol.TopicPartition{Topic: asked.Topic, Partition: asked.Partition}); err == nil {
			wait.await(ctx, p, asked.CurrentLeaderEpoch)
		}
	}
	waited := limit - wait.timeLeft
	req.MaxWait -= waited
}

// confirmEnds checks the results whose offsets are past the end of the log. If the partition may have a newer leader, it
// replaces the error, so that the consumer does not reset its offset. See leadershipCheck.
func (h *fetchRecords) confirmEnds(ctx context.Context, results []fetch.Result) {
	leadership := leadershipCheck{replicas: h.replicas}
	for i := range results {
		p := &results[i]
		if p.Err == nil || !errors.Is(p.Err, replica.ErrPastEnd) {
			continue
		}
		if err := leadership.confirm(ctx, protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}); err != nil {
			p.Err = err
		}
	}
}
