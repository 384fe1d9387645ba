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
	"github.com/gracchus-mq/gracchus/compat-tests/streamsapp"
)

// This file has what data format 3 adds: a consumer group, a share group and a setting of a group. Format 12 adds streams groups.

// unfinishedJob is the only record of the topic "compacted" that the share group has not accepted.
const unfinishedJob = 5

// startAtEarliest makes a share group begin with the oldest record.
func startAtEarliest(ctx context.Context, t *testing.T, client *kgo.Client, group string) {
	t.Helper()
	configureGroup(ctx, t, client, group, "share.auto.offset.reset", "earliest")
}

func configureGroup(ctx context.Context, t *testing.T, client *kgo.Client, group, name, value string) {
	t.Helper()
	alter := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	if resp, err := alter.RequestWith(ctx, client); err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatalf("configure the group %s: %+v, error %v", group, resp, err)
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
	poller.Until(t, "the share coordinator has loaded the group", func() bool {
		if resp, err = offsets.RequestWith(ctx, client); err != nil {
			t.Fatal(err)
		}
		g := resp.Groups[0]
		return len(g.Topics) == 1 && g.Topics[0].Partitions[0].ErrorCode == 0
	})
	if p := resp.Groups[0].Topics[0].Partitions[0]; p.StartOffset != unfinishedJob || p.Lag != 1 {
		t.Errorf("the share group is at %d with a lag of %d, want %d and 1", p.StartOffset, p.Lag, unfinishedJob)
	}
}

// recordStreamsData writes what data format 12 adds: the streams group "app" with two members, and the empty one "stopped-app".
func recordStreamsData(ctx context.Context, t *testing.T, b *harness.Broker) {
	t.Helper()
	client := franz(t, b)
	configureGroup(ctx, t, client, "app", "streams.num.standby.replicas", "1")
	first, stopped := streamsapp.NewBareMember("app", "plain", "first"), streamsapp.NewBareMember("stopped-app", "plain", "gone")
	streamsapp.Settle(t, client, first, streamsapp.NewBareMember("app", "plain", "second"))
	streamsapp.Settle(t, client, stopped)
	first.Commit(t, client, formatCommit)
	stopped.Commit(t, client, formatCommit)
	stopped.Stop(t, client)
}

// checkStreamsData checks all data that recordStreamsData has written.
func checkStreamsData(t *testing.T, b *harness.Broker) {
	t.Helper()
	ctx, client := within(t, time.Minute), franz(t, b)
	groups := map[string]kmsg.StreamsGroupDescribeResponseGroup{}
	for name, state := range map[string]string{"app": "Stable", "stopped-app": "Empty"} {
		committed, err := kadm.NewClient(client).FetchOffsets(ctx, name)
		if o, _ := committed.Lookup("plain", 0); err != nil || o.At != formatCommit {
			t.Errorf("%s has committed %d, error %v; want %d", name, o.At, err, formatCommit)
		}
		group, err := streamsapp.Describe(client, name)
		if err != nil || group.State != state || group.Topology == nil || len(group.Topology.Subtopologies) != 2 {
			t.Fatalf("the streams group is %+v, error %v; want it %s, with two subtopologies", group, err, state)
		}
		groups[name] = group
	}
	tasks := streamsapp.TasksOf(groups["app"])
	other := map[string]string{"first:80": "second:80", "second:80": "first:80"}
	for _, task := range []string{"1_0", "1_1"} {
		if len(tasks.Active) != 4 || !slices.Equal(tasks.Standby[task], []string{other[tasks.Active[task]]}) {
			t.Errorf("the tasks are %+v; want four, and a standby of %s at the other member", tasks, task)
		}
	}
	checkStreamsMembersGoOn(t, client, groups["app"])
}

// checkStreamsMembersGoOn sends a heartbeat of each stored member. A new epoch of the group would show that the broker has misread
// the topology, the hash of its topics, or the settings of the last assignment.
func checkStreamsMembersGoOn(t *testing.T, client *kgo.Client, group kmsg.StreamsGroupDescribeResponseGroup) {
	t.Helper()
	for _, m := range group.Members {
		req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = group.Group, m.MemberID, m.MemberEpoch, -1
		resp, err := req.RequestWith(within(t, time.Minute), client.SeedBrokers()[0])
		if err != nil || resp.ErrorCode != 0 || resp.MemberEpoch != m.MemberEpoch || len(resp.Status) > 0 {
			t.Errorf("a heartbeat of %s in the epoch %d got %+v, error %v", m.MemberID, m.MemberEpoch, resp, err)
		}
	}
	after, err := streamsapp.Describe(client, group.Group)
	if err != nil || after.Epoch != group.Epoch {
		t.Errorf("the heartbeats have moved the group from the epoch %d to %d; error %v", group.Epoch, after.Epoch, err)
	}
}
