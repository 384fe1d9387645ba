package diagnose

import (
	"errors"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/group/topology"
)

// joiningTopology repartitions clicks, reads them together with users, and keeps a state.
var joiningTopology = topology.Topology{Subtopologies: []topology.Subtopology{
	{ID: "0", Sources: []string{"clicks"}, RepartitionSinks: []string{"by-user"}},
	{ID: "1", Sources: []string{"users"}, RepartitionSources: []topology.Topic{{Name: "by-user"}}, Changelogs: []topology.Topic{{Name: "state"}}},
}}

var countingTopology = topology.Topology{Subtopologies: []topology.Subtopology{
	joiningTopology.Subtopologies[0],
	{ID: "1", RepartitionSources: []topology.Topic{{Name: "by-user"}}, Changelogs: []topology.Topic{{Name: "state"}}},
}}

var twoSources = topology.Topology{Subtopologies: []topology.Subtopology{{ID: "0", Sources: []string{"a", "b"}}}}

func TestWhyStreamsAreNotReady(t *testing.T) {
	type sizes = map[string]int32
	for name, test := range map[string]struct {
		Streams
		level     Level
		what, do  string
		whenEmpty bool
	}{
		"a missing source": {Streams{Topology: joiningTopology, Partitions: sizes{"clicks": 2}},
			Failure, "no tasks. Source topics users are missing.", "Create the source topics", true},
		"missing internal topics": {Streams{Topology: joiningTopology, Partitions: sizes{"clicks": 2, "users": 2}},
			Failure, "no tasks. Internal topics are missing: by-user, state.", "Allow the application's user", false},
		"a changelog of another size": {Streams{Topology: joiningTopology, Partitions: sizes{"clicks": 2, "users": 2, "by-user": 2, "state": 1}},
			Failure, "no tasks. Existing topic state has", "if the group has taken a new one while it was empty", true},
		"sources that differ": {Streams{Topology: twoSources, Partitions: sizes{"a": 3, "b": 4}},
			Failure, "not certain. Probably: Following topics do not have the same number of partitions: [{a=3, b=4}].", "Give the topics", false},
		"a repartition topic that fits only a join": {Streams{Topology: joiningTopology, Partitions: sizes{"clicks": 2, "users": 3, "by-user": 3}},
			Failure, "If it joins them: Internal topics are missing: state. Otherwise: Existing topic by-user", "If internal topics stay missing, allow", false},
		"the broker's cause": {Streams{Topology: twoSources, Partitions: sizes{"a": 3, "b": 4}, Cause: "Its own words"},
			Failure, "no tasks. Its own words.", "Give the topics", true},
		"a cause that decides between two": {
			Streams{Topology: joiningTopology, Partitions: sizes{"clicks": 2, "users": 3, "by-user": 3},
				Cause: "Existing topic by-user has different number of partitions: expected 2, found 3"},
			Failure, "no tasks. Existing topic by-user", "Go back to the earlier topology", true},
		"a grown source in Kafka": {Streams{Topology: countingTopology, Partitions: sizes{"clicks": 4, "by-user": 3, "state": 3}},
			Failure, "no tasks. Existing topic by-user has", "after a source topic has grown", false},
		"unknown topics": {Streams{Topology: twoSources, Partitions: sizes{"a": 3, "b": Unknown}, Err: errors.New("timed out")},
			Failure, "The cause is unknown", "as a user who may describe", false},
		"topics that fit": {Streams{Topology: twoSources, Partitions: sizes{"a": 3, "b": 3}},
			Warning, "Its topics show no cause", "Check again", false},
		"too many partitions": {Streams{Topology: twoSources, Partitions: sizes{"a": 60_000, "b": 60_000}},
			Failure, "at most 100000 are allowed", "Split the application", true},
	} {
		p := StreamsNotReady("app", &test.Streams)
		if p.Level != test.level || !strings.Contains(p.What, test.what) || !strings.Contains(p.Do, test.do) || p.AffectedText() != "app" {
			t.Errorf("%s: got %+v", name, p)
		}
		whenEmpty := StreamsWouldNotBeReady("app", &test.Streams)
		if (len(whenEmpty) > 0) != test.whenEmpty {
			t.Errorf("%s: an empty group has the problems %+v", name, whenEmpty)
		}
		checkLevels(t, append(whenEmpty, p))
	}
}

func TestMoreConsumersDoNotHelpUnreadyStreams(t *testing.T) {
	growing := func(name string) Group { return Group{Name: name, Members: 1, Lags: []int64{100, 200, 300}} }
	for _, test := range []struct {
		groups             []Group
		moreConsumers, app bool
	}{
		{[]Group{growing("app")}, false, true},
		{[]Group{growing("app"), growing("billing")}, true, true},
		{[]Group{growing("billing")}, true, false},
	} {
		problems := append(Groups(test.groups), StreamsNotReady("app", &Streams{Topology: twoSources}))
		BlameUnreadyStreams(problems)
		do := problems[0].Do
		if strings.Contains(do, "start more consumers") != test.moreConsumers || strings.Contains(do, "Make app ready") != test.app {
			t.Errorf("the advice for %v is %q", problems[0].Affected, do)
		}
	}
}
