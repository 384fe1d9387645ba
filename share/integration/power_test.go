package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
)

// losesAll is a source of randomness with which a crash of a disk keeps nothing that was not synced.
type losesAll struct{}

func (losesAll) Uint64() uint64 { return 1 << 32 }

// sync syncs all replicas of some topics.
func (c *cluster) sync(topics ...string) {
	c.Helper()
	for _, n := range c.Nodes {
		for _, topic := range topics {
			for partition := range int32(2) {
				if log, ok := n.Broker().Parts().Store.Log(protocol.TopicPartition{Topic: topic, Partition: partition}); ok {
					c.must(log.Flusher.Sync(log.EndOffset()))
				}
			}
		}
	}
}

// losePower cuts the power of all brokers, and starts them again.
func (c *cluster) losePower() {
	for _, n := range c.Nodes {
		n.PowerOff(rand.New(losesAll{}))
	}
	for _, n := range c.Nodes {
		n.Start()
	}
}

// end waits until partition 0 of a topic has a leader, and returns its end offset.
func (c *cluster) end(topic string) (end int64) {
	c.Helper()
	poll.Every(100*time.Millisecond).Until(c, "a leader of "+topic, func() bool {
		ends, err := c.admin.ListEndOffsets(c.ctx, topic)
		end = ends[topic][0].Offset
		return err == nil && ends.Error() == nil
	})
	return end
}

func (c *cluster) awaitLag(want int64) {
	c.Helper()
	poll.Every(100*time.Millisecond).Until(c, fmt.Sprint("a lag of ", want), func() bool { return c.lag() == want })
}

// runs has the numbers of the jobs that workers have got.
type runs struct {
	mu   sync.Mutex
	jobs []int
}

func (r *runs) accept(job *kgo.Record) kgo.AckStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.jobs = append(r.jobs, number(job))
	return kgo.AckAccept
}

func (r *runs) sorted() []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(slices.Values(r.jobs))
}

// wantRuns waits until the queue is done, and checks that exactly the jobs from first to last have run, each once.
func (c *cluster) wantRuns(r *runs, first, last int) {
	c.Helper()
	poll.Every(100*time.Millisecond).Until(c, "the last job", func() bool { return slices.Contains(r.sorted(), last) })
	c.awaitLag(0)
	var want []int
	for n := first; n <= last; n++ {
		want = append(want, n)
	}
	if got := r.sorted(); !slices.Equal(got, want) {
		c.Errorf("the jobs %v have run, want %d to %d", got, first, last)
	}
}

func TestQueueRunsExactlyTheNewJobsAfterAPowerFailure(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"gracchus.order=none", "gracchus.order=key gracchus.prefetch=auto gracchus.retry.backoff.ms=1000"} {
		for _, producerIsFirst := range []bool{true, false} {
			t.Run(fmt.Sprint(settings, " ", producerIsFirst), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := start(t, 1, nil)
					c.configure(strings.Fields(settings)...)
					c.produce(0, 60, 0)
					c.sync("jobs")
					c.produce(60, 40, 0)
					var before, after runs
					stop := c.work(1, before.accept)
					c.wantRuns(&before, 0, 99)
					stop()
					c.sync(protocol.ShareGroupStateTopic)
					c.losePower()

					if producerIsFirst {
						c.produce(100, 100, 0)
					}
					c.work(1, after.accept)
					if !producerIsFirst {
						time.Sleep(20 * time.Second)
						c.produce(100, 100, 0)
					}
					c.wantRuns(&after, 100, 199)
				})
			})
		}
	}
}

// The queue begins at the latest offset, and the power fails before anything else would sync its state.
func TestQueueKeepsItsBeginningInAPowerFailure(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := start(t, 1, nil, simulator.Brokers(brokers))
				c.configure("share.auto.offset.reset=latest")
				c.produce(0, 10, 0)
				var before, after runs
				stop := c.work(1, before.accept)
				c.awaitLag(0)
				c.produce(10, 10, 0)
				c.wantRuns(&before, 10, 19)
				stop()
				c.sync("jobs")
				c.losePower()

				c.produce(20, 10, 0)
				c.work(1, after.accept)
				c.wantRuns(&after, 10, 29) // the acknowledgements are lost
			})
		})
	}
}

func TestResetOfAQueueSurvivesAPowerFailureOnEachReplica(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, simulator.Brokers(3))
		c.produce(0, 10, 0)
		var offsets kadm.Offsets
		offsets.AddOffset("jobs", 0, 4, -1)
		_, err := c.admin.AlterShareGroupOffsets(c.ctx, "g", offsets)
		c.must(err)
		for _, n := range c.Nodes {
			for _, topic := range []string{protocol.ShareGroupStateTopic, protocol.ConsumerOffsetsTopic} {
				var records int64
				for partition := range int32(2) {
					log, _ := n.Broker().Parts().Store.Log(protocol.TopicPartition{Topic: topic, Partition: partition})
					records += log.EndOffset()
					if log.Flusher.SyncedOffset() < log.EndOffset() {
						t.Errorf("broker %d has not synced %s-%d", n.ID, topic, partition)
					}
				}
				if records == 0 {
					t.Errorf("broker %d has no records of %s", n.ID, topic)
				}
			}
		}
		c.sync("jobs")
		c.losePower()
		var after runs
		c.work(1, after.accept)
		c.wantRuns(&after, 4, 9)
	})
}

func TestDeadLettersSurviveAPowerFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, simulator.Brokers(3), simulator.Property("errors.deadletterqueue.auto.create.topics.enable", "true"))
		c.configure("errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
		c.produce(0, 10, 0)
		stop := c.work(1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
		c.awaitLag(0)
		stop()
		c.sync("jobs", protocol.ShareGroupStateTopic)
		c.losePower()

		if end := c.end("dlq.jobs"); end != 10 {
			t.Fatalf("the dead letter topic ends at %d, want 10", end)
		}
		for i, letter := range c.read("dlq.jobs", 10) {
			if number(letter) != i {
				t.Errorf("letter %d is that of job %d", i, number(letter))
			}
		}
	})
}

// The coordinator of the group stays, and the state is gone, as after an unclean election in __share_group_state.
func TestQueueThatHasLostItsWholeStateSkipsNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, simulator.Brokers(3))
		c.configure("share.auto.offset.reset=latest")
		var ran runs
		c.work(1, ran.accept)
		c.awaitLag(0)
		req := kmsg.NewPtrDeleteShareGroupStateRequest()
		req.GroupID = "g"
		req.Topics = []kmsg.DeleteShareGroupStateRequestTopic{{TopicID: c.jobs, Partitions: make([]kmsg.DeleteShareGroupStateRequestTopicPartition, 1)}}
		for broker := range 3 { // one of them is the share coordinator
			_, err := req.RequestWith(c.ctx, c.client.Broker(broker+1))
			c.must(err)
		}
		c.awaitLag(-1)
		time.Sleep(2 * time.Second) // until the leader's lease has ended
		c.produce(0, 10, 0)
		coordinator := c.admin.FindGroupCoordinators(c.ctx, "g")["g"]
		c.must(coordinator.Err)
		states := c.describe(protocol.ShareGroupStateTopic).Partitions.Sorted()
		i := slices.IndexFunc(states, func(p kadm.PartitionDetail) bool { return p.Leader != coordinator.NodeID })
		c.StopBroker(int(states[i].Leader))
		c.wantRuns(&ran, 0, 9)
	})
}
