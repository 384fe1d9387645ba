package api

import (
	"cmp"
	"context"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
)

// This file describes elections, moves, features and aborted transactions for the audit log.

func (a auditor) electLeaders(
	ctx context.Context, r *server.Request, req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, run runHandler,
) error {
	before := a.View.Snapshot()
	if err := run(ctx); err != nil {
		return err
	}
	after := a.View.Snapshot()
	election := newValue("election", "preferred")
	if req.ElectionType == uncleanElection {
		election = newValue("election", "unclean")
	}
	if resp.ErrorCode != 0 && len(resp.Topics) == 0 {
		a.record(r, newChange("Partition:*", resp.ErrorCode, nil, election))
	}
	for _, t := range resp.Topics {
		for _, out := range t.Partitions {
			if out.ErrorCode == kerr.ElectionNotNeeded.Code {
				continue
			}
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: out.Partition}
			leader := audit.Value{Name: "leader"}
			if p, exists := before.Partition(tp); exists {
				leader.Old = new(decimal(p.Leader))
			}
			if p, exists := after.Partition(tp); exists && out.ErrorCode == 0 {
				leader.New = new(decimal(p.Leader))
			}
			a.record(r, newChange(partitionResource(tp), out.ErrorCode, out.ErrorMessage, election, leader))
		}
	}
	return nil
}

func (a auditor) alterPartitionReassignments(
	ctx context.Context, r *server.Request, req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse,
	run runHandler,
) error {
	before := a.View.Snapshot()
	if err := run(ctx); err != nil {
		return err
	}
	results := map[protocol.TopicPartition]kmsg.AlterPartitionAssignmentsResponseTopicPartition{}
	for _, t := range resp.Topics {
		for _, out := range t.Partitions {
			results[protocol.TopicPartition{Topic: t.Topic, Partition: out.Partition}] = out
		}
	}
	const keepFactor = false // does not matter here
	for _, move := range reassignments(req.Topics, keepFactor) {
		replicas := newValue("replicas", text.Join(move.Replicas, ","))
		if move.Replicas == nil {
			replicas = newValue("replicas", "(cancel the move)")
		}
		if p, exists := before.Partition(move.TopicPartition); exists {
			replicas.Old = new(text.Join(p.Replicas, ","))
		}
		out := results[move.TopicPartition]
		code := cmp.Or(out.ErrorCode, resp.ErrorCode)
		a.record(r, newChange(partitionResource(move.TopicPartition), code, cmp.Or(out.ErrorMessage, resp.ErrorMessage), replicas))
	}
	return nil
}

func (a auditor) alterReplicaLogDirs(
	ctx context.Context, r *server.Request, req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, run runHandler,
) error {
	moves := map[protocol.TopicPartition]audit.Value{}
	for _, d := range req.Dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				tp := protocol.TopicPartition{Topic: t.Topic, Partition: p}
				v := newValue("dir", d.Dir)
				if log, exists := a.Store.Log(tp); exists {
					v.Old = new(filepath.Dir(log.Dir()))
				}
				moves[tp] = v
			}
		}
	}
	if err := run(ctx); err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, out := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: out.Partition}
			a.record(r, newChange(partitionResource(tp), out.ErrorCode, nil, moves[tp]))
		}
	}
	return nil
}

func (a auditor) updateFeatures(
	ctx context.Context, r *server.Request, req *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse, run runHandler,
) error {
	if err := run(ctx); err != nil || req.ValidateOnly {
		return err
	}
	results := map[string]kmsg.UpdateFeaturesResponseResult{}
	for _, out := range resp.Results {
		results[out.Feature] = out
	}
	for _, u := range req.FeatureUpdates {
		out := results[u.Feature]
		level := newValue("level", decimal(u.MaxVersionLevel))
		a.record(r, newChange("Feature:"+u.Feature, cmp.Or(out.ErrorCode, resp.ErrorCode), cmp.Or(out.ErrorMessage, resp.ErrorMessage), level))
	}
	return nil
}

// writeTxnMarkers records the markers with which an administrator ends a transaction.
func (a auditor) writeTxnMarkers(
	ctx context.Context, r *server.Request, req *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse, run runHandler,
) error {
	err := run(ctx)                  // this handler completes the response also if it returns an error
	for i, m := range resp.Markers { // the response has the order of the request
		end := "aborted"
		if req.Markers[i].Committed {
			end = "committed"
		}
		values := []audit.Value{
			newValue("transaction", end),
			newValue("producer.id", decimal(m.ProducerID)),
			newValue("producer.epoch", decimal(req.Markers[i].ProducerEpoch)),
		}
		for _, t := range m.Topics {
			for _, out := range t.Partitions {
				tp := protocol.TopicPartition{Topic: t.Topic, Partition: out.Partition}
				a.record(r, newChange(partitionResource(tp), out.ErrorCode, nil, values...))
			}
		}
	}
	return err
}

// isFromTxnCoordinator reports whether the sender has the client id and the rights of a transaction coordinator. Gracchus uses
// the broker's id as the client id, and Kafka uses "broker-ID-txn-marker-sender".
func isFromTxnCoordinator(r *server.Request) bool {
	id := strings.TrimSuffix(strings.TrimPrefix(r.Header.ClientID, "broker-"), "-txn-marker-sender")
	_, err := strconv.Atoi(id)
	return err == nil && r.ServesBrokers() && r.AllowsCluster(acl.ClusterAction)
}
