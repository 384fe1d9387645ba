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

	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// notDurable lets a power failure take acknowledged records.
var notDurable = simulator.Property("gracchus.durable", "false")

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
		n.PowerOff(rand.New(vfstest.KeepsNothing{}))
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	poll.Every(100*time.Millisecond).Until(c, "the brokers run", func() bool {
		return !slices.ContainsFunc(c.Nodes, func(n *simulator.Node) bool { return n.Broker() == nil })
	})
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
					c := start(t, 1, nil, notDurable)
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

// The first transactional producer makes the leader settle the gap, which appends a settlement.
func TestFinishedQueueHasNoLagAfterASettledGap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, notDurable)
		c.configure("gracchus.order=none")
		c.produce(0, 10, 0)
		var r runs
		stop := c.work(1, r.accept)
		c.wantRuns(&r, 0, 9)
		stop()
		c.sync("jobs", protocol.ShareGroupStateTopic, protocol.ConsumerOffsetsTopic)
		c.losePower()
		c.awaitLag(0)

		log, _ := c.Nodes[0].Broker().Parts().Store.Log(protocol.TopicPartition{Topic: "jobs"})
		c.must(simulator.NewTxnClient(c.Cluster, "till", "readers").Init())
		poll.Every(100*time.Millisecond).Until(c, "the settlement", func() bool { return !log.Producers.HasUnsettledGap() })
		if lag := c.lag(); lag != 0 {
			t.Errorf("the lag is %d, want 0", lag)
		}
	})
}

func TestDeadLettersSurviveAPowerFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, notDurable, simulator.Brokers(3), simulator.Property("errors.deadletterqueue.auto.create.topics.enable", "true"))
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

func TestResentLettersSurviveAPowerFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, simulator.Brokers(3))
		producer := c.newClient((&deadletters.Resender{Group: "g"}).ProducerOptions()...)
		c.must(producer.BeginTransaction())
		c.must(producer.ProduceSync(c.ctx, kgo.StringRecord("0"), kgo.StringRecord("1")).FirstErr())
		c.must(producer.EndTransaction(c.ctx, kgo.TryCommit))
		c.losePower()
		c.produce(2, 1, 0)
		var after runs
		c.work(1, after.accept)
		c.wantRuns(&after, 0, 2)
	})
}

// afterGap is the first offset after the gap of loseTail.
const afterGap = 5_000_000_000

// loseTail cuts the power of the only broker, and makes the gap in jobs as large as after several unclean elections.
func (c *cluster) loseTail() {
	c.Helper()
	c.losePower()
	c.end("jobs")
	log, _ := c.Nodes[0].Broker().Parts().Store.Log(protocol.TopicPartition{Topic: "jobs"})
	epoch, _ := log.Metadata.LatestEpoch()
	c.must(log.AppendGap(afterGap, epoch))
	c.StopBroker(1)
	c.StartBroker(1)
}

// produceKeys produces one batch with a record for each key.
func (c *cluster) produceKeys(keys ...string) {
	c.Helper()
	client := c.newClient(kgo.ProducerLinger(time.Second))
	defer client.Close()
	var records []*kgo.Record
	for _, key := range keys {
		records = append(records, kgo.KeyStringRecord(key, key))
	}
	c.must(client.ProduceSync(c.ctx, records...).FirstErr())
}

// The lost jobs wait for a retry, for their dead letters and for their keys, and one is in flight.
func TestLostJobsHoldUpNothing(t *testing.T) {
	t.Parallel()
	for _, order := range []string{"none", "key"} {
		t.Run(order, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := start(t, 1, nil, notDurable, simulator.Property("errors.deadletterqueue.auto.create.topics.enable", "true"))
				c.configure("gracchus.order="+order, "gracchus.retry.backoff.ms=3600000", "errors.deadletterqueue.topic.name=dlq.jobs")
				c.subscribe("jobs")
				c.produceKeys("kept")
				c.sync("jobs")
				c.produceKeys("retry", "held", "dead", "done")
				m := c.member("m", 1, 2)
				m.fetch(m.fetchRequest(), "0-4×1")
				_, err := c.admin.CreateTopic(c.ctx, 1, 1, nil, "dlq.jobs") // it refuses dead letters
				c.must(err)
				m.acknowledge(false, acks(0, 1, release), 0)
				m.acknowledge(false, acks(3, 4, reject, accept), 0)
				c.sync(protocol.ShareGroupStateTopic)
				c.loseTail()

				c.produceKeys("retry", "held", "dead")
				m = c.member("m", 1, 2)
				m.fetch(m.fetchRequest(), fmt.Sprintf("%d-%d×1", afterGap, afterGap+2))
				m.acknowledge(false, acks(afterGap, afterGap+2, accept), 0)
				got := c.status(c.client, 1)[0]
				got.NextRetryMS = 0
				if want := (sharestatus.Partition{Topic: "jobs", EndOffset: afterGap + 3, Waiting: 1, Accepted: 3}); got != want {
					t.Errorf("the status is %+v, want %+v", got, want)
				}
			})
		})
	}
}

func TestGapCountsTowardsNoLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, notDurable)
		c.subscribe("jobs")
		c.produceKeys("a")
		c.sync("jobs", protocol.ShareGroupStateTopic, protocol.ConsumerOffsetsTopic)
		c.loseTail()
		c.produceKeys("b")
		c.produceKeys("c")
		wantJobs := func() {
			t.Helper()
			var offsets []int64
			for _, j := range c.Nodes[0].Broker().Parts().Shares.Peek(c.ctx, "g", &sharestatus.JobsQuery{Topic: "jobs", Limit: 10}).Jobs {
				offsets = append(offsets, j.Offset)
			}
			if want := []int64{0, afterGap, afterGap + 1}; !slices.Equal(offsets, want) {
				t.Errorf("the jobs are %v, want %v", offsets, want)
			}
		}
		wantJobs()
		m := c.member("m", 1, 2)
		for _, offset := range []int64{0, afterGap, afterGap + 1} { // the member keeps each job
			req := m.fetchRequest()
			req.MaxRecords, req.MaxWaitMillis = 1, 1000
			m.fetch(req, fmt.Sprintf("%d-%d×1", offset, offset))
			wantJobs()
			if lag := c.status(c.client, 1)[0].Lag(); lag != 3 {
				t.Errorf("the leader reports a lag of %d, want 3", lag)
			}
		}
	})
}

func TestJobsExpireBehindAGap(t *testing.T) {
	t.Parallel()
	for _, order := range []string{"none", "key"} {
		t.Run(order, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := start(t, 1, nil, notDurable, simulator.Property("errors.deadletterqueue.auto.create.topics.enable", "true"))
				c.configure("gracchus.order="+order, "gracchus.message.ttl.ms=20000", "errors.deadletterqueue.topic.name=dlq.jobs")
				var offsets kadm.Offsets
				offsets.AddOffset("jobs", 0, 0, -1)
				_, err := c.admin.AlterShareGroupOffsets(c.ctx, "g", offsets)
				c.must(err)
				c.produceKeys("a")
				c.sync("jobs", protocol.ShareGroupStateTopic, protocol.ConsumerOffsetsTopic)
				c.produceKeys("a")
				c.loseTail()
				c.produceKeys("a")
				time.Sleep(40 * time.Second)
				if got := c.status(c.client, 1)[0]; got.StartOffset != afterGap+1 || got.Lost != 0 || c.end("dlq.jobs") != 2 {
					t.Errorf("the status is %+v, and there are %d dead letters, want 2", got, c.end("dlq.jobs"))
				}
			})
		})
	}
}

// The coordinator of the group stays, and the state is gone, as after an unclean election in __share_group_state.
func TestQueueThatHasLostItsWholeStateSkipsNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, notDurable, simulator.Brokers(3))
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
