package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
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
	var settings map[string]partitionSettings
	var unknown error
	var adding map[topicPartition][]int32
	asking.Go(func() { settings, unknown = settingsOfPartitions(ctx, client, names) })
	if slices.ContainsFunc(partitions, func(p diagnose.Partition) bool { return len(p.ISR) < len(p.Replicas) }) {
		asking.Go(func() { adding, _ = reassignments(ctx, client) })
	}
	asking.Wait()
	for i := range partitions {
		p := &partitions[i]
		p.MinISR, p.Tiered = settings[p.Topic].minISR, settings[p.Topic].tiered
		p.Adding = adding[topicPartition{p.Topic, p.ID}]
	}
	findRefused(ctx, client, BrokerIDs(metadata), partitions)
	return partitions, unknown
}

// partitionSettings are the settings of a topic that explain the state of its partitions.
type partitionSettings struct {
	minISR int // 0 means unknown
	tiered bool
}

func settingsOfPartitions(ctx context.Context, client kmsg.Requestor, topics []string) (map[string]partitionSettings, error) {
	const property = "min.insync.replicas"
	found := map[string]partitionSettings{}
	described, err := describeTopics(ctx, client, topics, property, remoteconfig.TopicEnable)
	for _, name := range topics {
		if err := kerr.ErrorForCode(described[name].ErrorCode); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return found, err
		}
		values := valuesOf(described[name])
		minISR, _ := strconv.Atoi(values[property])
		found[name] = partitionSettings{minISR, strings.EqualFold(values[remoteconfig.TopicEnable], "true")}
	}
	return found, err
}

// findRefused finds the replicas that are offline because their broker has no tiered storage. To the controller they look
// like those on a failed disk.
func findRefused(ctx context.Context, client kmsg.Requestor, running []int32, partitions []diagnose.Partition) {
	suspects := slices.DeleteFunc(slices.Clone(running), func(id int32) bool {
		return !slices.ContainsFunc(partitions, func(p diagnose.Partition) bool { return p.Tiered && slices.Contains(p.Offline, id) })
	})
	for _, id := range BrokersWithoutTiering(ctx, client, suspects) {
		for i := range partitions {
			if p := &partitions[i]; p.Tiered && slices.Contains(p.Replicas, id) {
				p.Refused = append(p.Refused, id)
			}
		}
	}
}

// reassignments returns the replicas that reassignments add. It has an entry for each partition that is moving.
func reassignments(ctx context.Context, client kmsg.Requestor) (map[topicPartition][]int32, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = 1000
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	adding := map[topicPartition][]int32{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			adding[topicPartition{t.Topic, p.Partition}] = p.AddingReplicas
		}
	}
	return adding, kerr.ErrorForCode(resp.ErrorCode)
}
