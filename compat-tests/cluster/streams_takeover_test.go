package cluster

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/streamsapp"
)

// handedApp is a streams group in a round of TestGroupsHandBack. It reads the topic streamed, and has committed oldOffset long ago.
type handedApp struct {
	member  *streamsapp.BareMember
	stopped bool // its member leaves before the guest's turn
	classic bool // a classic member reads the rest of the topic in the guest's turn
}

const (
	streamedTopic = "streamed"
	streamedEnd   = oldOffset + 2
)

// startApps creates a streams group of each kind.
func (h *handBack) startApps(round string) []handedApp {
	apps := []handedApp{{}, {stopped: true}, {classic: true}, {stopped: true, classic: true}}
	for i := range apps {
		app := &apps[i]
		app.member = streamsapp.NewBareMember(fmt.Sprint("app-", round, "-", i), streamedTopic, "before")
		h.commitLongAgo(app.member.Group, streamedTopic)
		streamsapp.Settle(h.t, h.client, app.member)
	}
	for _, app := range apps {
		h.awaitRefresh(app.member.Group)
		if app.stopped {
			app.member.Stop(h.t, h.client)
		}
	}
	return apps
}

// continueAppsAsGuest checks the offsets at the guest, and lets the classic members go on from them.
func (h *handBack) continueAppsAsGuest(apps []handedApp) {
	for _, app := range apps {
		h.awaitStreamed(app.member.Group, oldOffset)
		if !app.classic {
			continue
		}
		consumer := client(h.t, h.addrs, kgo.ConsumerGroup(app.member.Group), kgo.ConsumeTopics(streamedTopic), kgo.DisableAutoCommit())
		fetches := consumer.PollFetches(within(h.t, time.Minute))
		records := fetches.Records()
		if len(records) != streamedEnd-oldOffset || records[0].Offset != oldOffset {
			h.t.Fatalf("the classic member of %s got %v, error %v; want the records from %d", app.member.Group, records, fetches.Err(), oldOffset)
		}
		if err := consumer.CommitRecords(within(h.t, time.Minute), records...); err != nil {
			h.t.Fatal(err)
		}
		consumer.Close()
	}
}

// continueApps checks that each streams group goes on after the return, with the latest offset.
func (h *handBack) continueApps(apps []handedApp) {
	for _, app := range apps {
		member, offset := app.member, int64(oldOffset)
		if app.classic {
			offset = streamedEnd
		}
		if app.stopped || app.classic { // the earlier member must be gone, although its session has not ended
			member = streamsapp.NewBareMember(member.Group, streamedTopic, "after")
		}
		tasks := streamsapp.Settle(h.t, h.client, member)
		if len(tasks.Active) != 2 {
			h.t.Errorf("%s has the tasks %v after the return, want two", member.Group, tasks.Active)
		}
		h.awaitStreamed(member.Group, offset)
		member.Commit(h.t, h.client, offset)
		member.Stop(h.t, h.client)
	}
}

func (w *memberWorld) awaitStreamed(group string, offset int64) {
	w.t.Helper()
	want := map[string]int64{partitionName(streamedTopic, 0): offset}
	w.await(fmt.Sprint(group, " has the offsets ", want), func() bool { return maps.Equal(w.committed(group), want) })
}

// TestStreamsGroupsBesideKafka lets Kafka 3.9.2 join a cluster, and leave it. While Kafka runs, the feature is off, and new
// streams groups are refused with the reason. A group that exists goes on, and Kafka can load its offsets.
func TestStreamsGroupsBesideKafka(t *testing.T) {
	t.Parallel()
	properties := append([]string{"auto.leader.rebalance.enable=false", "replica.fetch.backoff.ms=100"}, streamsapp.BareProperties...)
	c := harness.StartCluster(t, harness.ClusterOptions{First: []int{1}, Session: steadySession, Properties: memberProperties(3, properties...)})
	w, guest := newMemberWorld(t, c, c.Addrs()), c.Member(3)
	replaceGuest := func() {
		guest.Terminate(time.Minute)
		guest.Replace()
		guest.Start()
		w.awaitInSync()
	}
	w.create(streamedTopic, 1)
	member := streamsapp.NewBareMember("app", streamedTopic, "first")
	streamsapp.Settle(t, client(t, w.addrs), member)

	replaceGuest()
	w.lead(1, offsetsTopic)
	w.expectNoStreamsGroups()
	members := client(t, w.addrs)
	streamsapp.Settle(t, members, member)
	member.Commit(t, members, 1)

	w.lead(int32(guest.ID), offsetsTopic)
	w.awaitStreamed(member.Group, 1)
	expectNoErrors(t, guest)

	replaceGuest()
	w.awaitFeatures(true)
	streamsapp.Settle(t, client(t, w.addrs), streamsapp.NewBareMember("new", streamedTopic, "first"))
}

// expectNoStreamsGroups checks that broker 1 announces no streams groups. As the coordinator, it refuses the first member of one.
func (w *memberWorld) expectNoStreamsGroups() {
	w.t.Helper()
	w.await("streams.version is off", func() bool {
		levels := w.featureLevels(w.client.SeedBrokers()[0])
		return levels != nil && levels["streams.version"] == 0
	})
	err := streamsapp.NewBareMember("new", streamedTopic, "first").Heartbeat(within(w.t, time.Minute), client(w.t, w.addrs))
	if !errors.Is(err, kerr.UnsupportedVersion) || !strings.Contains(err.Error(), "streams.version") {
		w.t.Errorf("the first member got the error %v, want UNSUPPORTED_VERSION with the name of the feature", err)
	}
}
