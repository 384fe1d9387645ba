package api

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// The types of elections (KIP-460). Version 0 has only preferred elections.
const (
	preferredElection = 0
	uncleanElection   = 1
)

// electLeaders is served only by the controller. It responds once this broker's metadata shows the new leaders.
func (h *controllerHandlers) electLeaders(
	ctx context.Context, r *server.Request, req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse,
) error {
	if err := clusterError(r, acl.Alter); err != nil {
		refuseElections(resp, req, h.codes.of(err))
		return nil
	}
	if r.Header.Version > 0 && req.ElectionType != preferredElection && req.ElectionType != uncleanElection {
		refuseElections(resp, req, kerr.UnknownServerError.Code) // as Kafka does
		return nil
	}
	unclean := r.Header.Version > 0 && req.ElectionType == uncleanElection
	tps := distinctPartitions(req.Topics)
	if req.Topics == nil { // null asks for all partitions
		tps = allPartitions(h.view.Snapshot())
	}
	results, err := h.controller.ElectLeaders(ctx, unclean, tps)
	if err != nil { // the whole call has failed, so each partition gets that error
		results = make([]controller.ElectionResult, len(tps))
		for i := range results {
			results[i].Err = err
		}
	}
	h.awaitElected(ctx, time.Duration(req.TimeoutMillis)*time.Millisecond, tps, results)
	topicIndexes := map[string]int{}
	for i, tp := range tps {
		if req.Topics == nil && errors.Is(results[i].Err, kerr.ElectionNotNeeded) {
			continue // the response to a request for all partitions lists only those that needed an election
		}
		p := kmsg.ElectLeadersResponseTopicPartition{Partition: tp.Partition}
		p.ErrorCode, p.ErrorMessage = h.codes.withMessage(results[i].Err)
		t := protocol.TopicEntry(&resp.Topics, topicIndexes, tp.Topic, func() kmsg.ElectLeadersResponseTopic {
			return kmsg.ElectLeadersResponseTopic{Topic: tp.Topic}
		})
		t.Partitions = append(t.Partitions, p)
	}
	return nil
}

func refuseElections(resp *kmsg.ElectLeadersResponse, req *kmsg.ElectLeadersRequest, code int16) {
	resp.ErrorCode = code
	for _, t := range req.Topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, number := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: number, ErrorCode: resp.ErrorCode})
		}
		resp.Topics = append(resp.Topics, out)
	}
}

func distinctPartitions(topics []kmsg.ElectLeadersRequestTopic) []protocol.TopicPartition {
	n := 0
	for _, t := range topics {
		n += len(t.Partitions)
	}
	tps := make([]protocol.TopicPartition, 0, n)
	named := make(map[protocol.TopicPartition]bool, n)
	for _, t := range topics {
		for _, number := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: number}
			if !named[tp] {
				named[tp] = true
				tps = append(tps, tp)
			}
		}
	}
	return tps
}

func allPartitions(s *cluster.Snapshot) []protocol.TopicPartition {
	tps := make([]protocol.TopicPartition, 0, s.PartitionCount())
	for t := range s.Topics() {
		for _, p := range t.Partitions {
			tps = append(tps, protocol.TopicPartition{Topic: t.Name, Partition: p.ID})
		}
	}
	return tps
}

// awaitElected waits until this broker's metadata (h.view) shows all new leaders, so that the client's next Metadata request to it
// sees them. A partition whose new leader is still missing at the timeout gets an error in results.
func (h *controllerHandlers) awaitElected(
	ctx context.Context, timeout time.Duration, tps []protocol.TopicPartition, results []controller.ElectionResult,
) {
	waiting := map[protocol.TopicPartition]*controller.ElectionResult{}
	for i := range results {
		if results[i].Err == nil {
			waiting[tps[i]] = &results[i]
		}
	}
	if len(waiting) == 0 {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := h.view.Wait(bounded, func(s *cluster.Snapshot) bool {
		for tp, result := range waiting {
			p, known := s.Partition(tp)
			if known && p.Leader == result.Leader && p.LeaderEpoch >= result.LeaderEpoch {
				delete(waiting, tp)
			}
		}
		return len(waiting) == 0
	})
	for _, result := range waiting {
		result.Err = err
	}
}
