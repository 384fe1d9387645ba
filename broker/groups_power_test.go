package broker_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// groupSite is a cluster with the topic t, in which a power failure takes all that is not synced.
type groupSite struct {
	*simulator.Cluster
	t      *testing.T
	client *kgo.Client
}

func startGroupSite(t *testing.T, brokers int) *groupSite {
	c := simulator.Start(t, simulator.Brokers(brokers), simulator.Topic("t", 1), simulator.Property("offsets.topic.num.partitions", "1"),
		simulator.Property("group.initial.rebalance.delay.ms", "0"), simulator.Property("metrics.listener", "off"),
		simulator.Property("gracchus.durable", "false"))
	s := &groupSite{Cluster: c, t: t, client: c.Client(kgo.DefaultProduceTopic("t"), kgo.MetadataMinAge(50*time.Millisecond))}
	findCoordinator(t, s.client, "g")
	return s
}

func (s *groupSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *groupSite) sync(topics ...string) {
	for _, n := range s.Nodes {
		for tp, log := range n.Broker().Parts().Store.Logs() {
			if slices.Contains(topics, tp.Topic) {
				s.must(log.Flusher.Sync(log.EndOffset()))
			}
		}
	}
}

// losePower returns when the group g has a coordinator again, and the topic t a leader.
func (s *groupSite) losePower() {
	for _, n := range s.Nodes {
		n.PowerOff(rand.New(vfstest.KeepsNothing{}))
	}
	for _, n := range s.Nodes {
		n.Start()
	}
	poll.UntilNil(s.t, "a coordinator and a leader", func() error {
		for _, n := range s.Nodes {
			if n.Broker() == nil || len(n.Broker().Parts().View.Snapshot().Brokers()) < len(s.Nodes) {
				return fmt.Errorf("broker %d does not know all brokers", n.ID)
			}
			// A request also replaces the client's broken connection.
			if _, err := kmsg.NewPtrListGroupsRequest().RequestWith(s.t.Context(), s.client.Broker(int(n.ID))); err != nil {
				return err
			}
		}
		_, err := kadm.NewClient(s.client).FetchOffsets(s.t.Context(), "g")
		ends, endsErr := kadm.NewClient(s.client).ListEndOffsets(s.t.Context(), "t")
		return errors.Join(err, endsErr, ends.Error())
	})
}

func (s *groupSite) produce(first, n int) {
	for i := first; i < first+n; i++ {
		s.must(s.client.ProduceSync(s.t.Context(), kgo.StringRecord(fmt.Sprint(i))).FirstErr())
	}
}

func (s *groupSite) commit(group string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, offset, -1)
	s.must(kadm.NewClient(s.client).CommitAllOffsets(s.t.Context(), group, offsets))
}

// The coordinator loses the whole group, or its later epochs.
func TestMembersRejoinAfterAPowerFailure(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"classic", "consumer"} {
		for _, lost := range []string{"group", "epochs"} {
			t.Run(kind+" "+lost, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testMembersRejoin(t, kind, lost) })
			})
		}
	}
}

func testMembersRejoin(t *testing.T, kind, lost string) {
	s := startGroupSite(t, 1)
	join := func() *kgo.Client {
		options := []kgo.Opt{kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.MetadataMinAge(50 * time.Millisecond)}
		if kind == "consumer" {
			options = append(options, kgo.ServerSideBalancer())
		}
		member := s.Client(options...)
		time.Sleep(10 * time.Second)
		return member
	}
	member := join()
	if lost != "group" {
		s.sync(protocol.ConsumerOffsetsTopic)
	}
	join().Close()
	time.Sleep(10 * time.Second)
	listed, err := kadm.NewClient(s.client).ListGroupsByType(t.Context(), []string{kind})
	if err != nil || len(listed) != 1 {
		t.Fatalf("the groups of the type %s are %v, error %v", kind, listed, err)
	}
	s.losePower()

	time.Sleep(20 * time.Second)
	s.produce(0, 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		fetches := member.PollFetches(ctx)
		if records := fetches.Records(); len(records) > 0 {
			s.must(member.CommitRecords(ctx, records...))
			return
		}
		err := fetches.Err()
		// The client reports these errors, and joins again. The last one is that of a heartbeat at the time of the failure.
		passing := []error{kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.FencedMemberEpoch, syscall.ECONNRESET}
		if !slices.ContainsFunc(passing, func(e error) bool { return errors.Is(err, e) }) {
			s.must(err)
		}
	}
}

func TestShareAndStreamsMembersWithLostEpochsRejoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startGroupSite(t, 1)
		heartbeats := map[string]func(member string, epoch int32) (int32, int16){
			"share": func(member string, epoch int32) (int32, int16) {
				req := kmsg.ShareGroupHeartbeatRequest{GroupID: "share", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}
				resp, err := req.RequestWith(t.Context(), s.client)
				s.must(err)
				return resp.MemberEpoch, resp.ErrorCode
			},
			"streams": func(member string, epoch int32) (int32, int16) {
				req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
				req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = "streams", member, epoch, 60_000
				none := []kmsg.TaskIDs{}
				req.ActiveTasks, req.StandbyTasks, req.WarmupTasks, req.ProcessID = none, none, none, &member
				if epoch == 0 {
					req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{}
					req.Topology.Subtopologies = slices.Grow(req.Topology.Subtopologies, 1)[:1]
					req.Topology.Subtopologies[0].SubtopologyID = "0"
					req.Topology.Subtopologies[0].SourceTopics = []string{"t"}
				}
				wire := s.NewWire() // kgo does not send this request
				defer wire.Close()
				response, err := wire.Ask(1, req, 0, time.Second)
				s.must(err)
				resp := response.(*kmsg.StreamsGroupHeartbeatResponse)
				return resp.MemberEpoch, resp.ErrorCode
			},
		}
		epochs := map[string]int32{}
		for _, member := range []string{"a", "b"} { // the join of b is lost, and with it the latest epoch of a
			s.sync(protocol.ConsumerOffsetsTopic)
			for kind, heartbeat := range heartbeats {
				heartbeat(member, 0)
				time.Sleep(5 * time.Second)
				epoch, code := heartbeat("a", epochs[kind])
				s.must(kerr.ErrorForCode(code))
				epochs[kind] = epoch
			}
		}
		s.losePower()
		for kind, heartbeat := range heartbeats {
			for member, want := range map[string]*kerr.Error{"a": kerr.FencedMemberEpoch, "b": kerr.UnknownMemberID} {
				if _, code := heartbeat(member, epochs[kind]); code != want.Code {
					t.Errorf("the %s member %s gets %v, want %v", kind, member, kerr.ErrorForCode(code), want)
				}
			}
			for _, member := range []string{"a", "b"} {
				if epoch, code := heartbeat(member, 0); code != 0 || epoch <= 0 {
					t.Errorf("the %s member %s rejoins with the epoch %d and the error %v", kind, member, epoch, kerr.ErrorForCode(code))
				}
			}
		}
	})
}

func TestLagLeavesOutAGap(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testLagLeavesOutAGap(t, brokers) })
		})
	}
}

func testLagLeavesOutAGap(t *testing.T, brokers int) {
	s := startGroupSite(t, brokers)
	s.produce(0, 6)
	s.sync("t")
	s.produce(6, 4)
	committed := map[string]int64{"behind": 4, "before": 6, "inside": 10}
	for name, offset := range committed {
		s.commit(name, offset)
		var start kadm.Offsets
		start.AddOffset("t", 0, offset, -1)
		_, err := kadm.NewClient(s.client).AlterShareGroupOffsets(t.Context(), "queue-"+name, start)
		s.must(err)
	}
	s.sync(protocol.ConsumerOffsetsTopic, protocol.ShareGroupStateTopic)
	s.losePower()
	groups, err := admin.ListGroups(t.Context(), s.client)
	s.must(err)
	for _, added := range []int64{0, 1} {
		want := map[string]int64{"behind": 2 + added, "before": added, "inside": added}
		for name := range committed {
			want["queue-"+name] = want[name]
		}
		if got, _ := admin.TotalLags(t.Context(), s.client, groups); !maps.Equal(got, want) {
			t.Errorf("a client finds the lags %v, want %v", got, want)
		}
		reported := 0
		for _, n := range s.Nodes {
			values := simulator.Scrape(t, n.Broker()).Values
			for name := range committed {
				got, has := values[`kafka_consumergroup_lag{consumergroup="`+name+`",partition="0",topic="t"}`]
				if !has {
					continue
				}
				reported++
				if int64(got) != want[name] {
					t.Errorf("broker %d reports a lag of %v for group %s, want %d", n.ID, got, name, want[name])
				}
			}
		}
		if reported != len(committed) {
			t.Errorf("the brokers report %d lags", reported)
		}
		s.produce(10, 1)
	}
}
