package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// Partitions returns the partitions of a Metadata response. It asks for min.insync.replicas of the
// topics. If a replica is not in sync, it also asks for reassignments, because the replicas that
// they add are not missing. If the user may not see reassignments, such replicas count as missing.
//
// The error is the reason why min.insync.replicas is not known for all topics. The partitions are
// returned all the same.
func Partitions(ctx context.Context, client kmsg.Requestor, metadata *kmsg.MetadataResponse) ([]diagnose.Partition, error) {
	var partitions []diagnose.Partition
	var names []string
	for _, t := range metadata.Topics {
		if t.Topic == nil || t.ErrorCode != 0 {
			continue
		}
		names = append(names, *t.Topic)
		for _, p := range t.Partitions {
			partitions = append(partitions, diagnose.Partition{Topic: *t.Topic, ID: p.Partition, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, Offline: p.OfflineReplicas})
		}
	}
	// Brokers list them in different orders, and a problem names only its first partitions.
	slices.SortFunc(partitions, func(a, b diagnose.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.ID, b.ID))
	})
	var asking sync.WaitGroup
	var minimum map[string]int
	var unknown error
	var adding map[string]map[int32][]int32
	asking.Go(func() { minimum, unknown = minimumISR(ctx, client, names) })
	if slices.ContainsFunc(partitions, func(p diagnose.Partition) bool { return len(p.ISR) < len(p.Replicas) }) {
		asking.Go(func() { adding = added(ctx, client) })
	}
	asking.Wait()
	for i := range partitions {
		p := &partitions[i]
		p.MinISR, p.Adding = minimum[p.Topic], adding[p.Topic][p.ID]
	}
	return partitions, unknown
}

// minimumISR returns min.insync.replicas of the topics.
func minimumISR(ctx context.Context, client kmsg.Requestor, topics []string) (map[string]int, error) {
	const property = "min.insync.replicas"
	found := map[string]int{}
	for batch := range slices.Chunk(topics, 1000) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range batch {
			resource := kmsg.NewDescribeConfigsRequestResource()
			resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeTopic, name, []string{property}
			req.Resources = append(req.Resources, resource)
		}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return found, err
		}
		for _, r := range resp.Resources {
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
				return found, err
			}
			for _, c := range r.Configs {
				if c.Name == property && c.Value != nil {
					found[r.ResourceName], _ = strconv.Atoi(*c.Value)
				}
			}
		}
	}
	return found, nil
}

// added returns the replicas that reassignments add, by topic and partition.
func added(ctx context.Context, client kmsg.Requestor) map[string]map[int32][]int32 {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = 1000
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil
	}
	adding := map[string]map[int32][]int32{}
	for _, t := range resp.Topics {
		adding[t.Topic] = map[int32][]int32{}
		for _, p := range t.Partitions {
			adding[t.Topic][p.Partition] = p.AddingReplicas
		}
	}
	return adding
}
