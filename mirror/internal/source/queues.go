package source

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// In place of a committed offset, a queue has a start offset in each partition.

// StartOffset converts a start offset, which has no leader epoch, to an Offset. The offset may be −1: Kafka reports that until
// a worker has acknowledged a record of the partition.
func StartOffset(offset int64) Offset { return Offset{Offset: offset, LeaderEpoch: -1} }

// UnlistedQueues returns the names that have group settings at the source, but are not in listed, the result of ListGroups.
// They may be queues, because ListGroups shows a queue only once it has had a worker or a start offset. The request needs the
// permission DescribeConfigs on the cluster.
func (c *Client) UnlistedQueues(ctx context.Context, listed []Group) (unlisted []Group, _ error) {
	response, err := c.send(ctx, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return nil, err
	}
	// Only from version 1 on can ListConfigResources list the groups that have settings. An older source gives an empty result.
	listsGroups := func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.ListConfigResources.Int16() && k.MaxVersion >= 1
	}
	if !slices.ContainsFunc(response.(*kmsg.ApiVersionsResponse).ApiKeys, listsGroups) {
		return nil, nil
	}
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}
	response, err = c.send(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := response.(*kmsg.ListConfigResourcesResponse)
	known := map[string]bool{}
	for _, g := range listed {
		known[g.Name] = true
	}
	for _, r := range resp.ConfigResources {
		if r.Type == int8(kmsg.ConfigResourceTypeGroupConfig) && !known[r.Name] {
			known[r.Name] = true
			unlisted = append(unlisted, Group{Name: r.Name, Queue: true, Unlisted: true})
		}
	}
	return unlisted, ErrorForCode(resp.ErrorCode)
}

// startOffsets returns the start offsets of each queue, or the error that kept them from being read.
func (c *Client) startOffsets(ctx context.Context, queues []string) map[string]GroupOffsets {
	all := map[string]GroupOffsets{}
	for some := range slices.Chunk(queues, groupsPerRequest) {
		req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		for _, name := range some {
			req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
		}
		response, err := c.send(ctx, req)
		for _, name := range some {
			all[name] = GroupOffsets{Err: missingResult(err)} // replaced below if the response has the queue
		}
		if resp, _ := response.(*kmsg.DescribeShareGroupOffsetsResponse); resp != nil {
			for i := range resp.Groups {
				all[resp.Groups[i].GroupID] = startOffsetsOf(&resp.Groups[i])
			}
		}
	}
	return all
}

func startOffsetsOf(g *kmsg.DescribeShareGroupOffsetsResponseGroup) GroupOffsets {
	result := GroupOffsets{Offsets: map[protocol.TopicPartition]Offset{}, Err: ErrorForCode(g.ErrorCode)}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if result.Err == nil {
				result.Err = ErrorForCode(p.ErrorCode)
			}
			if p.ErrorCode == 0 {
				result.Offsets[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = StartOffset(p.StartOffset)
			}
		}
	}
	return result
}
