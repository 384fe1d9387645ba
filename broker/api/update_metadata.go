package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// When the controller must send the whole state of the cluster, it can do so in several requests, called steps. One step
// (StepCompare) carries checksums, and the response says which parts of this broker's state differ. The controller then skips the
// other parts. An ordinary request has NoStep.

// updateMetadata handles an UpdateMetadata request: it updates the view, which is this broker's cached metadata of the cluster.
// It decodes straight into the types of the view, so the decoded request needs no more memory than the view takes anyway.
func (h *fromController) updateMetadata(ctx context.Context, r *server.Request) error {
	// The server limits the memory of all decoded requests. Count this request's array elements without decoding it. A large
	// request then waits until that limit has room for them.
	counts, err := protocol.CheckRequest(r.Header, r.Body, maxControllerElementsIn(len(r.Body)))
	if err != nil {
		return err
	}
	if len(r.Body) > smallBody {
		if err := r.Reserve(ctx, counts.Elements*updatemetadata.ElementBytes+counts.Numbers*updatemetadata.NumberBytes); err != nil {
			return err
		}
	}
	req, err := updatemetadata.Decode(r.Header.Version, r.Body)
	if err != nil {
		return err
	}
	resp := kmsg.NewPtrUpdateMetadataResponse()
	resp.SetVersion(r.Header.Version)
	err = h.applyMetadata(r, req)
	resp.ErrorCode = h.codes.of(err)
	if err == nil && req.Step == updatemetadata.StepCompare {
		req.Checksums.Compare(h.view.Snapshot(), resp)
	}
	r.Respond(resp)
	return nil
}

// applyMetadata merges a request into the view, and tells the coordinators about created and deleted topics. It refuses a request
// that is not authorized, is meant for an earlier registration of this broker, or comes from an earlier controller.
func (h *fromController) applyMetadata(r *server.Request, req updatemetadata.Request) error {
	h.busy.Take()
	defer h.busy.Release()
	if err := h.admit(r, req.ControllerEpoch, req.BrokerEpoch); err != nil {
		return err
	}
	if err := h.replicas.Roles.ObserveController(req.ControllerEpoch); err != nil {
		return err
	}
	before := h.view.Snapshot()
	update := req.Update(before)
	topics := update.Topics
	hasMoreThanDeletions := slices.ContainsFunc(topics, func(t cluster.TopicUpdate) bool { return !t.OnlyDeletes() })
	gone := h.view.Apply(update) // the partitions that have left the view
	// The coordinators must delete the offsets of deleted topics before the next request, which may create a topic of the
	// same name.
	after := h.view.Snapshot()
	change := coordinator.MetadataChange{
		Created: createdTopics(before, after, topics),
		Deleted: append(gone, partitionsOfDeletedTopics(after, topics)...),
	}
	if len(change.Created)+len(change.Deleted) > 0 {
		h.coordinators.MetadataChanged(change)
	}
	h.noteReceived(&req, hasMoreThanDeletions)
	return nil
}

// noteReceived records in which broker epoch the list of brokers and the states of the partitions have last arrived. A broker that
// registers again gets a new epoch, and needs both anew. If the controller sends in steps, both have arrived only with the last step.
func (h *fromController) noteReceived(req *updatemetadata.Request, hasMoreThanDeletions bool) {
	isUndivided := req.Step == updatemetadata.NoStep
	lastStep := req.Step == updatemetadata.StepLast
	if isUndivided || lastStep {
		h.received.Brokers.Store(req.BrokerEpoch)
	}
	// The controller sends a request with nothing but deletions before it sends the states, so such a request does not count.
	if (isUndivided && hasMoreThanDeletions) || lastStep {
		h.received.Partitions.Store(req.BrokerEpoch)
	}
}

// createdTopics returns the topics of an update that are new or have new partitions.
func createdTopics(before, after *cluster.Snapshot, topics []cluster.TopicUpdate) (names []string) {
	for _, t := range topics {
		now, exists := after.Topic(t.Name)
		old, existed := before.Topic(t.Name)
		if !exists {
			continue
		}
		isNew := !existed || old.ID != now.ID
		if isNew || len(now.Partitions) > len(old.Partitions) {
			names = append(names, t.Name)
		}
	}
	return names
}

// partitionsOfDeletedTopics returns the partitions that an update deletes, of the topics that do not exist after it. View.Apply reports
// only those that were in the view, and a broker that started during the deletion never had them. The two lists can overlap.
func partitionsOfDeletedTopics(after *cluster.Snapshot, topics []cluster.TopicUpdate) (gone []protocol.TopicPartition) {
	for _, t := range topics {
		if _, exists := after.Topic(t.Name); exists { // it may be a newer topic of the same name
			continue
		}
		for _, p := range t.Partitions {
			if p.Leader == cluster.LeaderDuringDelete {
				gone = append(gone, protocol.TopicPartition{Topic: t.Name, Partition: p.ID})
			}
		}
	}
	return gone
}
