package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// beforeJobQueues is a release that has share groups, but not the feature queue.version.
const beforeJobQueues = "eba2bc71"

// TestQueuesBesideEarlierRelease runs queues in a cluster whose broker 3 changes between this release and an earlier one.
//
// CLUSTER_ROUNDS is how often the leaders and coordinators of a busy queue move between the releases (default 1).
func TestQueuesBesideEarlierRelease(t *testing.T) {
	t.Parallel()
	earlier := harness.Earlier(t, beforeJobQueues)
	c := harness.StartCluster(t, harness.ClusterOptions{Session: steadySession, Properties: memberProperties(3,
		"auto.leader.rebalance.enable=false", "replica.fetch.backoff.ms=100", "group.share.record.lock.duration.ms=5000",
	)})
	w := &releasesWorld{newMemberWorld(t, c, c.Addrs(), "franz")}
	w.failEverySecondJob()
	w.restartWith(earlier)
	w.expectJobSettings(kerr.InvalidConfig)
	w.finishFailedJobs()
	w.moveBusyQueue(harness.FromEnvironment(t, "CLUSTER_ROUNDS", 1))
	w.restartWith("")
	w.expectJobSettings(nil)
}

// releasesWorld is the cluster of TestQueuesBesideEarlierRelease.
type releasesWorld struct{ *memberWorld }

const (
	newBroker, oldBroker = 1, 3
	// outage is a topic and its queue. Their state has more than the 40,000 ranges that the earlier release stores.
	outage     = "outage"
	outageJobs = 90000
)

// placements are a leader and a coordinator each.
var placements = [][2]int32{{oldBroker, newBroker}, {newBroker, oldBroker}, {oldBroker, oldBroker}, {newBroker, newBroker}}

func (w *releasesWorld) restartWith(binary string) {
	m := w.cluster.Member(oldBroker)
	m.Terminate(time.Minute)
	m.UseBinary(binary)
	m.Start()
	w.awaitInSync()
}

// lead makes a broker the leader of all partitions of topics.
func (w *releasesWorld) lead(broker int32, topics ...string) {
	w.t.Helper()
	w.await(fmt.Sprint("broker ", broker, " leads ", topics), func() bool {
		var move kadm.AlterPartitionAssignmentsReq
		var others kadm.TopicsSet
		found, err := w.admin.ListTopics(w.soon(), topics...)
		found.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader != broker {
				move.Assign(p.Topic, p.Partition, []int32{broker, broker%3 + 1, (broker+1)%3 + 1})
				others.Add(p.Topic, p.Partition)
			}
		})
		if len(others) > 0 { // the next attempt shows the result
			_, _ = w.admin.AlterPartitionAssignments(w.soon(), move)
			_, _ = w.admin.ElectLeaders(w.soon(), kadm.ElectPreferredReplica, others)
		}
		return err == nil && found.Error() == nil && len(others) == 0
	})
}

// expectJobSettings checks the response of a new broker to each setting for jobs.
func (w *releasesWorld) expectJobSettings(want error) {
	for name, value := range topicSettings("gracchus.prefetch=auto", "gracchus.order=key", "gracchus.lock=session",
		"gracchus.topic.priority=urgent", "gracchus.message.ttl.ms=1000", "gracchus.paused=true") {
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "new",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: value}},
		}}}).RequestWith(within(w.t, time.Minute), w.client.SeedBrokers()[newBroker-1])
		if err != nil {
			w.t.Fatal(err)
		}
		r := resp.Resources[0]
		if got := kerr.ErrorForCode(r.ErrorCode); got != want || got != nil && !strings.Contains(*r.ErrorMessage, "queue.version") {
			w.t.Errorf("%s=%s: error %v, want %v", name, *value, got, want)
		}
	}
}

// work lets a worker acknowledge the jobs of the outage, until do has had enough.
func (w *releasesWorld) work(what string, do func(*kgo.Record) (enough bool)) {
	w.t.Helper()
	worker := client(w.t, w.addrs, kgo.ShareGroup(outage), kgo.ConsumeTopics(outage), kgo.FetchMaxWait(100*time.Millisecond))
	defer worker.Close()
	defer w.describeFailure(&feed{}, outage)
	ctx := within(w.t, 3*time.Minute)
	for enough := false; !enough; {
		fetches := worker.PollFetches(ctx)
		if ctx.Err() != nil {
			w.t.Fatalf("%s: the worker gets no more jobs", what)
		}
		fetches.EachRecord(func(r *kgo.Record) { enough = do(r) })
	}
}

// failEverySecondJob leaves a large state with due times.
func (w *releasesWorld) failEverySecondJob() {
	w.create(outage, 1)
	w.configure(outage, "share.auto.offset.reset=earliest", "gracchus.retry.backoff.ms=3600000")
	produce(w.t, w.client, outage, 1, outageJobs)
	w.work("the first deliveries", func(r *kgo.Record) bool {
		r.Ack([]kgo.AckStatus{kgo.AckRelease, kgo.AckAccept}[r.Offset%2])
		return r.Offset == outageJobs-1
	})
	w.awaitLag(outage, outage, outageJobs/2)
}

// finishFailedJobs takes a part of the failed jobs with each placement that has the old broker. None may be missing.
func (w *releasesWorld) finishFailedJobs() {
	w.configure(outage, "gracchus.retry.backoff.ms=1") // beside the earlier release, the waits begin again
	finished := map[int64]bool{}
	for i, goal := range []int{1000, 2000, outageJobs / 2} {
		began, brokers := time.Now(), placements[i]
		w.lead(brokers[1], shareStateTopic)
		w.lead(brokers[0], outage)
		what, repeated := fmt.Sprint("leader and coordinator ", brokers), 0
		goal = min(max(goal, len(finished)+1), outageJobs/2)
		w.work(what, func(r *kgo.Record) bool {
			if r.Ack(kgo.AckAccept); r.Offset%2 == 1 || finished[r.Offset] {
				repeated++
			} else {
				finished[r.Offset] = true
			}
			return len(finished) >= goal
		})
		w.t.Logf("%s: %d jobs are finished after %.1f s, and %d came again", what, len(finished), time.Since(began).Seconds(), repeated)
	}
	w.awaitNoLag(outage, 1, outage)
}

// moveBusyQueue runs a queue with a back-off in all placements. The books check it as in TestQueueFaults.
func (w *releasesWorld) moveBusyQueue(rounds int) {
	const group = "patient"
	w.create(queueTopic, queuePartitions)
	w.createQueue(group)
	w.backOff(group, 50, 50, 50, 500)
	for _, mode := range []string{"share", "share-limit", "share", "share-limit"} {
		w.programs[0].start(role{group: group, topic: queueTopic, mode: mode})
	}
	f := w.startFeed(queueTopic, queuePartitions, "accept", "retry", "accept", "poison", "renew", "accept", "reject")
	defer w.describeFailure(f, group)
	w.keepUp(f, group)
	for i := range rounds * len(placements) {
		brokers := placements[i%len(placements)]
		w.lead(brokers[0], queueTopic)
		w.lead(brokers[1], shareStateTopic, offsetsTopic)
		w.awaitFinishing(f, group)
	}
	f.end(w.t)
	w.awaitNoLag(queueTopic, queuePartitions, group)
	stopMembers(w.t, w.members()...)
	book := w.journal.group(group).queue
	book.checkLetters(f.sent, readTopic(w.t, w.cluster, "dlq."+group, kgo.ReadUncommitted()))
	w.journal.read(w.t)
	w.t.Log(book.counts)
}
