package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// The application g reads t, and has these internal topics. The pattern allStreamsTopics matches all three.
const (
	streamsChangelog   = "g-changelog"
	streamsRepartition = "g-repartition"
	allStreamsTopics   = "t|g-.*"
)

// startApp gives the streams group g a member for the time of its session. The broker creates the missing internal topics.
func (s *site) startApp() (stop func()) {
	s.Helper()
	member := &admintest.StreamsMember{Group: "g", ID: "member", ProcessID: "process", Topology: admintest.CountingTopology("g", "t")}
	s.must(member.Heartbeat(s.Context(), s.client))
	time.Sleep(time.Second)
	return func() {
		s.Helper()
		s.must(member.Leave(s.Context(), s.client))
	}
}

// runApp leaves an empty streams group g that has read two of five records.
func (s *site) runApp() {
	s.Helper()
	s.write("a", "b", "c", "d", "e")
	s.startApp()()
	s.commit(2)
}

// expectNote checks what "mirror describe" says about streams groups. "" means nothing.
func (s *site) expectNote(want string) {
	s.Helper()
	m := s.mirror()
	got := strings.Join(slices.Concat(m.StreamsNotes(), m.GroupProblems().Lines()), "\n")
	if (got == "") != (want == "") || !strings.Contains(got, want) {
		s.Fatalf("the notes are %q, want %q", got, want)
	}
}

// awaitPromotionOf returns what a promotion of some topics waits for.
func (s *site) awaitPromotionOf(topics string) error {
	s.Helper()
	pattern, err := mirrorconfig.ParsePattern(topics)
	s.must(err)
	sw := s.switcher()
	sw.Topics = &pattern
	_, err = sw.AwaitComplete(s.Context(), 0, 2*time.Second)
	return err
}

func (s *site) switchInternalTopics() {
	s.Helper()
	_, err := s.switcher().Stop(s.Context(), func(topic string) bool { return topic != "t" })
	s.must(err)
}

func (s *site) streamsSetting(name string) string {
	s.Helper()
	store := s.broker.Parts().Configs.Groups()
	own, err := store.OwnSettings(s.Context(), []string{"g"})
	s.must(err)
	return own[0].Values[name]
}

func TestMirrorStreamsTopicsAreLeftOut(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.runApp()
		simulator.CreateTopic(t, source.client, "t2", 1, nil)
		target.follow(source)
		target.expectOffsets(map[string]int64{"g": 2})
		const leftOut = "leaves out its internal topics g-changelog, g-repartition, so"
		target.expectNote(leftOut)
		_, err := target.fencer(source).AwaitComplete(t.Context(), 0, time.Minute)
		target.failsWith(err, leftOut)
		source.write("the source has no fence")
		target.must(target.awaitPromotionOf("t2"))

		status := target.broker.Parts().Mirrors.Status(t.Context())
		status.Hide(func(topic string) bool { return topic != "t" }, func(string) bool { return false })
		if topics := status.Rounds["old"].Groups[0].StreamsTopics; len(topics) != 1 {
			t.Errorf("a user who may describe only t sees %v", topics)
		}

		_, err = source.admin.DeleteTopic(t.Context(), streamsRepartition) // what the source lacks cannot be lost
		source.must(err)
		target.expectObstacle("leaves out its internal topics g-changelog, so")
		target.follow(source, mirrorconfig.Topics, allStreamsTopics)
		target.expectNote("")
		target.expectObstacle("")
	})
}

// The application creates its own internal topics here, and runs without its state. That must not pass for a move.
func TestMirrorStreamsStartsBeforeItsTopics(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.runApp()
		target.follow(source)
		target.startApp()()
		target.commit(5)
		rounds()
		target.expectNote("leaves out its internal topics")
		target.follow(source, mirrorconfig.Topics, allStreamsTopics)
		target.expectObstacle("g-changelog, g-repartition: conflict")
		_, err := target.admin.DeleteTopics(t.Context(), streamsChangelog, streamsRepartition)
		target.must(err)
		rounds()
		target.expectObstacle("")
		target.expectOffsets(map[string]int64{"g": 2})
	})
}

func TestMirrorStreamsStartsBeforeTheSwitch(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.runApp()
		target.follow(source, mirrorconfig.Topics, allStreamsTopics)
		stop := target.startApp()
		source.commit(4) // the last commit there comes while the group has a member here
		rounds()
		target.expectNote("it has members here while its internal topics follow")
		target.expectObstacle("it has members here while its internal topics follow")
		stop()
		target.expectObstacle("")
		target.expectOffsets(map[string]int64{"g": 4})

		// The application may move before its producers.
		target.switchInternalTopics()
		stop = target.startApp()
		target.expectObstacle("")
		stop()
		target.commit(5)
		rounds()
		target.expectOffsets(map[string]int64{"g": 5})
	})
}

func TestMirrorStreamsIsSwitchedInParts(t *testing.T) {
	withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		source.runApp()
		target.follow(source, mirrorconfig.Topics, allStreamsTopics)
		stop := source.startApp()
		target.failsWith(target.awaitPromotionOf("t"), "it still runs at the source")
		stop()
		target.must(target.awaitPromotionOf("t"))

		// The state has the records up to offset 6, and the input here does not.
		input, _ := source.broker.Parts().View.Snapshot().Topic("t")
		proxy.onFetch(func(_ *kmsg.FetchRequest, forward func() *kmsg.FetchResponse) *kmsg.FetchResponse {
			resp := forward()
			time.Sleep(100 * time.Millisecond)
			eachPart(resp, func(topic *kmsg.FetchResponseTopic, p *kmsg.FetchResponseTopicPartition) {
				if topic.TopicID == input.ID {
					p.RecordBatches = nil
				}
			})
			return resp
		})
		rounds()
		source.write("f")
		source.commit(6)
		rounds()
		target.failsWith(target.awaitPromotionOf("g-.*"), "group g: its offsets have not followed yet")
	})
}

func TestMirrorStreamsWithHiddenTopics(t *testing.T) {
	withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		onResponse(proxy, func(resp *kmsg.StreamsGroupDescribeResponse) {
			resp.Groups = []kmsg.StreamsGroupDescribeResponseGroup{{Group: "g", ErrorCode: kerr.TopicAuthorizationFailed.Code}}
		})
		source.runApp()
		target.follow(source)
		target.expectOffsets(map[string]int64{"g": 2})
		target.expectObstacle("the source hides some topics of its topology")
	})
}

func TestMirrorStreamsSettings(t *testing.T) {
	const standbys, session = "streams.num.standby.replicas", "streams.session.timeout.ms"
	withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		expectStandbys := func(want string) {
			t.Helper()
			rounds()
			if got := target.streamsSetting(standbys); got != want {
				t.Fatalf("the group has %q standbys, want %q", got, want)
			}
		}
		target.restartWith("group.streams.max.standby.replicas", "1")
		source.restartWith("group.streams.num.standby.replicas", "1")
		source.configureQueue(session, "50000")
		target.follow(source, mirrorconfig.Topics, allStreamsTopics)
		if groups := target.mirror().Groups; len(groups) > 0 {
			t.Errorf("a name with the settings of a streams group passes for a queue: %+v", groups)
		}
		source.configureQueue(groupconfig.Paused, "true")
		source.runApp()
		expectStandbys("1")
		if got, paused := target.streamsSetting(session), target.streamsSetting(groupconfig.Paused); got != "50000" || paused != "" {
			t.Errorf("the session is %q, and the pause of a queue is %q", got, paused)
		}
		target.expectNote("")

		source.configureQueue(standbys, "2")
		expectStandbys("1")
		target.expectNote("not all of its settings follow")
		target.expectObstacle("")
		source.configureQueue(standbys, "0")
		expectStandbys("")

		onResponse(proxy, func(resp *kmsg.DescribeConfigsResponse) {
			if r := &resp.Resources[0]; r.ResourceType == kmsg.ConfigResourceTypeGroupConfig {
				r.Configs = append(r.Configs,
					kmsg.DescribeConfigsResponseResourceConfig{Name: "streams.own", Value: new("1"), Source: kmsg.ConfigSourceGroupConfig},
					kmsg.DescribeConfigsResponseResourceConfig{Name: "streams.default", Value: new("1"), Source: kmsg.ConfigSourceDefaultConfig})
			}
		})
		rounds()
		target.expectNote("do not know its settings streams.own, so")

		target.switchInternalTopics()
		target.configureQueue(standbys, "1")
		expectStandbys("1")
	})
}

// An application deletes the records of its repartition topics when it has processed them.
func TestMirrorStreamsPurgesBeforeTheCopy(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.runApp()
		write := func() {
			records := []*kgo.Record{{Topic: streamsChangelog}, {Topic: streamsRepartition}}
			source.must(source.client.ProduceSync(t.Context(), records...).FirstErr())
		}
		write()
		target.follow(source, mirrorconfig.Topics, allStreamsTopics)
		target.whileDown(func() {
			write()
			all := kadm.OffsetsList{{Topic: streamsChangelog, At: 2}, {Topic: streamsRepartition, At: 2}}
			deleted, err := source.admin.DeleteRecords(t.Context(), all.Offsets())
			source.must(err)
			source.must(deleted.Error())
		})
		if missed := target.mirror().DeletedBeforeCopy(); len(missed) != 1 || missed[0].Subject != streamsChangelog+"-0" {
			t.Errorf("got %v, want only the changelog", missed)
		}
	})
}
