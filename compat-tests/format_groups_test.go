package compat

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file has what data format 3 adds: a consumer group, a share group and a setting of a group.

// unfinishedJob is the only record of the topic "compacted" that the share group has not accepted.
const unfinishedJob = 5

// startAtEarliest makes a share group begin with the oldest record.
func startAtEarliest(ctx context.Context, t *testing.T, client *kgo.Client, group string) {
	t.Helper()
	alter := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}
	if resp, err := alter.RequestWith(ctx, client); err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatalf("configure the share group: %+v, error %v", resp, err)
	}
}

func recordGroupData(ctx context.Context, t *testing.T, b *harness.Broker) {
	t.Helper()
	startAtEarliest(ctx, t, franz(t, b), "workers")
	member := franz(t, b, kgo.ConsumerGroup("members"), kgo.ServerSideBalancer(), kgo.ConsumeTopics("compacted"), kgo.DisableAutoCommit())
	if err := member.CommitRecords(ctx, member.PollRecords(ctx, formatCommit).Records()...); err != nil {
		t.Fatal(err)
	}

	worker := franz(t, b, kgo.ShareGroup("workers"), kgo.ConsumeTopics("compacted"))
	jobs := worker.PollFetches(ctx).Records()
	if len(jobs) != formatRecords {
		t.Fatalf("the worker got %d records, want %d", len(jobs), formatRecords)
	}
	worker.MarkAcks(kgo.AckAccept, slices.Delete(jobs, unfinishedJob, unfinishedJob+1)...)
	if err := worker.FlushAcks(ctx); err != nil {
		t.Fatal(err)
	}
}

// checkGroupData checks all data that recordGroupData has written.
func checkGroupData(t *testing.T, b *harness.Broker) {
	t.Helper()
	ctx, client := within(t, time.Minute), franz(t, b)
	describe := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers", ConfigNames: []string{"share.auto.offset.reset"},
	}}}
	if resp, err := describe.RequestWith(ctx, client); err != nil || *resp.Resources[0].Configs[0].Value != "earliest" {
		t.Errorf("the share group has the settings %+v, error %v; want earliest", resp, err)
	}

	committed, err := kadm.NewClient(client).FetchOffsets(ctx, "members")
	if o, _ := committed.Lookup("compacted", 0); err != nil || o.At != formatCommit {
		t.Errorf("the consumer group has committed %d, error %v; want %d", o.At, err, formatCommit)
	}
	groups, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{"members"}}).RequestWith(ctx, client)
	if err != nil || len(groups.Groups[0].Members) != 1 || len(groups.Groups[0].Members[0].Assignment.TopicPartitions) != 1 {
		t.Errorf("the consumer group is %+v, error %v; want one member with one topic", groups, err)
	}

	offsets := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "workers"}}}
	var resp *kmsg.DescribeShareGroupOffsetsResponse
	for ; ; time.Sleep(20 * time.Millisecond) { // the share coordinator may still load
		if resp, err = offsets.RequestWith(ctx, client); err != nil {
			t.Fatal(err)
		}
		if g := resp.Groups[0]; len(g.Topics) == 1 && g.Topics[0].Partitions[0].ErrorCode == 0 {
			break
		}
	}
	if p := resp.Groups[0].Topics[0].Partitions[0]; p.StartOffset != unfinishedJob || p.Lag != 1 {
		t.Errorf("the share group is at %d with a lag of %d, want %d and 1", p.StartOffset, p.Lag, unfinishedJob)
	}
}
