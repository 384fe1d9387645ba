package replica

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file sends proposed ISRs to the controller in AlterPartition requests. A proposal's role has the ISR and its epochs.

// requestAll returns the result of each proposal, or nil for one without a result. It needs one request, or two if some
// topics have no id, because those need an older version of the request.
func (a *isrProposals) requestAll(ctx context.Context, proposals []proposal) []*kmsg.AlterPartitionResponseTopicPartition {
	var byID, byName []int // indexes into proposals
	for n, proposed := range proposals {
		if proposed.role.log.Metadata.TopicID().IsZero() {
			byName = append(byName, n)
		} else {
			byID = append(byID, n)
		}
	}
	results := make([]*kmsg.AlterPartitionResponseTopicPartition, len(proposals))
	for _, indexes := range [][]int{byID, byName} {
		batch := make([]proposal, len(indexes))
		for i, n := range indexes {
			batch[i] = proposals[n]
		}
		for i, result := range a.request(ctx, batch) {
			results[indexes[i]] = result
		}
	}
	return results
}

// request sends one request, if there are proposals. It returns the result of each proposal, or nil for one without a result.
// It only logs a failure of the request, because the callers repeat those proposals.
func (a *isrProposals) request(ctx context.Context, proposals []proposal) []*kmsg.AlterPartitionResponseTopicPartition {
	if len(proposals) == 0 {
		return nil
	}
	results := make([]*kmsg.AlterPartitionResponseTopicPartition, len(proposals))
	req, index := a.buildRequest(proposals)
	controller := a.view.Snapshot().ControllerID()
	resp, err := a.sendToController(ctx, controller, req)
	if err != nil {
		a.logger.Debug("the controller has not responded to the proposed in-sync replicas",
			"controller", controller, "partitions", len(proposals), "err", err)
		return results
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			q := &t.Partitions[j]
			if n, ok := index[proposalKey{id: t.TopidID, topic: t.Topic, partition: q.Partition}]; ok {
				results[n] = q
			}
		}
	}
	return results
}

// sendToController returns the controller's response. It gives up when another controller takes
// over, since the old one may never respond.
func (a *isrProposals) sendToController(
	ctx context.Context, controller int32, req *kmsg.AlterPartitionRequest,
) (*kmsg.AlterPartitionResponse, error) {
	if controller < 0 {
		return nil, errors.New("no controller is known")
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		a.view.Wait(ctx, func(s *cluster.Snapshot) bool { return s.ControllerID() != controller })
		cancel()
	})
	resp, err := a.peers.SendToController(ctx, controller, req)
	cancel()
	watching.Wait()
	if err != nil {
		return nil, err
	}
	altered := resp.(*kmsg.AlterPartitionResponse)
	return altered, kerr.ErrorForCode(altered.ErrorCode)
}

// proposalKey identifies a partition in a response: by topic id or by name, depending on the
// version.
type proposalKey struct {
	id        protocol.TopicID
	topic     string
	partition int32
}

// lastAlterPartitionWithNames is the last version of AlterPartition that identifies topics by
// name instead of id.
const lastAlterPartitionWithNames = 1

// buildRequest returns the request and an index that finds the proposal for each partition of
// the response.
func (a *isrProposals) buildRequest(proposals []proposal) (*kmsg.AlterPartitionRequest, map[proposalKey]int) {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.BrokerID = a.broker
	req.BrokerEpoch = a.brokerEpoch()
	index := make(map[proposalKey]int, 2*len(proposals))
	topics := map[string]int{} // the position of each topic in req.Topics, for TopicEntry
	for n, proposed := range proposals {
		tp := proposed.tracker.roleState.tp
		id := proposed.role.log.Metadata.TopicID()
		t := protocol.TopicEntry(&req.Topics, topics, tp.Topic, func() kmsg.AlterPartitionRequestTopic {
			return kmsg.AlterPartitionRequestTopic{Topic: tp.Topic, TopicID: id}
		})
		q := kmsg.NewAlterPartitionRequestTopicPartition()
		q.Partition = tp.Partition
		q.LeaderEpoch = proposed.role.leaderEpoch
		q.PartitionEpoch = proposed.role.partitionEpoch
		q.NewISR = proposed.role.proposedISR
		for _, broker := range proposed.role.proposedISR {
			epoch := proposed.role.brokerEpochOf(broker, a.broker, req.BrokerEpoch)
			member := kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: broker, BrokerEpoch: epoch}
			q.NewEpochISR = append(q.NewEpochISR, member)
		}
		t.Partitions = append(t.Partitions, q)
		// Index the proposal by name and by id, because the version of the response is not known yet.
		index[proposalKey{topic: tp.Topic, partition: tp.Partition}] = n
		if id.IsZero() {
			req.SetVersion(lastAlterPartitionWithNames)
		} else {
			index[proposalKey{id: id, partition: tp.Partition}] = n
		}
	}
	return req, index
}

// brokerEpochOf returns the broker epoch with which the replica on broker id last fetched, or −1 if it is unknown. The controller
// keeps the replica out of the ISR if its broker has registered again since (KIP-903).
func (r *role) brokerEpochOf(id, selfID int32, selfEpoch int64) int64 {
	if id == selfID {
		return selfEpoch
	}
	if r.followers == nil { // this broker was elected, but has not taken over the leadership, so no follower has fetched
		return -1
	}
	r.followers.mu.Lock()
	defer r.followers.mu.Unlock()
	if f := r.followers.find(id); f != nil {
		return f.brokerEpoch
	}
	return -1
}
