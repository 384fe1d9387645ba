package integration

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

func (s *site) startQueueAt(offset int64) {
	s.Helper()
	_, err := s.admin.AlterShareGroupOffsets(s.Context(), "g", offsetOfT(offset))
	s.must(err)
}

func (s *site) configureQueue(name, value string) {
	s.Helper()
	s.must(admin.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: "g"}.Alter(s.Context(), s.client, []admin.Property{{Name: name, Value: value}}, nil))
}

// expectQueue waits for some rounds, checks the start offset of the queue g in t-0, and returns its settings.
func (s *site) expectQueue(want int64) groupconfig.Queue {
	s.Helper()
	rounds()
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g",
		Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}}}}
	resp, err := req.RequestWith(s.Context(), s.client)
	s.must(err)
	if got := resp.Groups[0].Topics[0].Partitions[0].StartOffset; got != want {
		s.Fatalf("the queue starts at %d, want %d; %+v", got, want, s.mirror().Groups)
	}
	return s.broker.Parts().Configs.Groups().Watcher.Settings("g").Queue
}

// expectObstacle checks what a promotion waits for. "" means nothing.
func (s *site) expectObstacle(want string) {
	s.Helper()
	_, err := s.switcher().AwaitComplete(s.Context(), 0, 2*time.Second)
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		s.Fatalf("got %v, want %q", err, want)
	}
}

func (s *site) restartWith(name, value string) {
	s.properties[name] = value
	s.continueOn(s.host)
}

func TestMirrorQueueMoves(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.restartWith("group.share.delivery.count.limit", "7")
		source.write("a", "b", "c", "d", "e")
		source.startQueueAt(-1)
		target.follow(source)
		if q := target.expectQueue(-1); q.DeliveryLimit != 7 {
			t.Errorf("the source's default has not followed: %+v", q)
		}
		for _, step := range [][2]int64{{3, 3}, {-1, 3}, {99, 5}, {2, 2}} {
			source.startQueueAt(step[0])
			target.expectQueue(step[1])
		}
		source.configureQueue(groupconfig.Paused, "true")
		if !target.expectQueue(2).Paused {
			t.Error("the pause has not followed")
		}

		worker := target.host.Client(t, kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
		defer worker.Close()
		rounds()
		target.configureQueue(groupconfig.Paused, "false")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		jobs := worker.PollFetches(ctx).Records()
		if len(jobs) != 3 {
			t.Fatalf("got %d jobs", len(jobs))
		}
		worker.MarkAcks(kgo.AckAccept, jobs...)
		target.must(worker.FlushAcks(ctx))
		source.startQueueAt(1)
		target.expectQueue(5)
		worker.Close()
		source.startQueueAt(3) // as a TTL would
		for range 2 {
			if target.expectQueue(5).Paused {
				t.Error("the queue that has moved is paused again")
			}
			target.expectObstacle("")
			target.continueOn(target.host)
		}
	})
}

func TestMirrorQueueExpiresAfterTheSwitch(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		simulator.CreateTopic(t, source.client, "dlq.t", 1, map[string]string{groupconfig.TopicEnable: "true"})
		source.write("a")
		source.startQueueAt(0)
		source.configureQueue(groupconfig.DeadLetterTopic, "dlq.t")
		source.configureQueue(groupconfig.MessageTTL, "40000")
		target.follow(source, "topics", ".*")
		target.expectQueue(0)
		source.stop()
		_, err := target.switcher().Stop(t.Context(), func(topic string) bool { return topic == "dlq.t" })
		target.must(err)
		time.Sleep(30 * time.Second)
		target.expectQueue(0)
		target.failOver()
		target.expectQueue(1)
		if ends, err := target.admin.ListEndOffsets(t.Context(), "dlq.t"); err != nil || ends["dlq.t"][0].Offset != 1 {
			t.Errorf("there is no dead letter: %v, %v", ends, err)
		}
	})
}

func TestMirrorQueueObstacles(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.restartWith("group.share.max.delivery.count.limit", "6")
		source.write("a", "b")
		target.follow(source)
		target.commit(2)
		source.startQueueAt(1)
		source.configureQueue(groupconfig.DeliveryLimit, "9")
		source.configureQueue(groupconfig.IsolationLevel, "read_committed")
		target.expectObstacle("another type")
		_, err := target.admin.DeleteGroup(t.Context(), "g")
		target.must(err)
		if !target.expectQueue(1).ReadCommitted {
			t.Error("a refused value holds back another one")
		}
		target.expectObstacle("raise that property")
		source.configureQueue(groupconfig.DeliveryLimit, "6")

		simulator.CreateTopic(t, target.client, "dlq.own", 1, nil)
		source.configureQueue(groupconfig.DeadLetterTopic, "dlq.own")
		target.expectObstacle("no topic of the mirror")
		target.configureQueue(groupconfig.DeadLetterTopic, "dlq.own")
		target.expectObstacle("")

		_, err = target.admin.AlterShareGroupOffsets(t.Context(), "g", kadm.OffsetsList{{Topic: "dlq.own"}}.Offsets())
		target.must(err)
		source.configureQueue(groupconfig.MessageTTL, "86400000")
		target.expectObstacle("topics outside of the mirror")
	})
}
