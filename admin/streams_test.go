package admin

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/group/topology"
)

func streamsGroup(partitions map[string]int32, subtopologies ...topology.Subtopology) Group {
	return Group{Type: StreamsGroup, Streams: &diagnose.Streams{Topology: topology.Topology{Subtopologies: subtopologies}, Partitions: partitions}}
}

func TestTasksReadOnlyPartitionsThatExist(t *testing.T) {
	g := streamsGroup(map[string]int32{"small": 1, "large": 2, "huge": topology.MaxPartitions},
		topology.Subtopology{ID: "8", Sources: []string{"large", "missing"}},
		topology.Subtopology{ID: "9", Sources: []string{"small", "large"}},
		topology.Subtopology{ID: "10", Sources: []string{"small"}},
		topology.Subtopology{ID: "11", Sources: []string{"huge"}})
	g.Members = []GroupMember{{StreamsMember: StreamsMember{Tasks: TaskSet{Active: []Task{{"9", 1}}}}}}
	var got []string
	for _, task := range g.TaskOwners() {
		got = append(got, fmt.Sprint(task.Task, task.Inputs, task.Active != nil))
	}
	if want := "[9_0 [small large] false 9_1 [large] true 10_0 [small] false]"; fmt.Sprint(got) != want {
		t.Errorf("got %.200s, want %s", fmt.Sprint(got), want)
	}
}

// The warning of a deletion has a command that deletes these topics.
func TestInternalTopicsLeaveOutSources(t *testing.T) {
	g := streamsGroup(map[string]int32{"table": 1, "state": 1, "unknown": diagnose.Unknown}, topology.Subtopology{
		ID: "0", Sources: []string{"table"}, Changelogs: []topology.Topic{{Name: "table"}, {Name: "state"}, {Name: "missing"}, {Name: "unknown"}},
	})
	if got := fmt.Sprint(g.InternalTopics()); got != "[state unknown]" {
		t.Errorf("the internal topics are %s", got)
	}
}

func TestFilterHasKafkasNameOfNotReady(t *testing.T) {
	filters := make(chan []string, 1)
	mock := &admintest.Cluster{Size: admintest.Size{Brokers: 1}, Hook: func(_ int, req kmsg.Request) {
		if list, ok := req.(*kmsg.ListGroupsRequest); ok {
			filters <- list.StatesFilter
		}
	}}
	client := startMock(t, mock)
	if _, err := ListGroups(t.Context(), client, "notready"); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(<-filters); got != "[notready not_ready]" {
		t.Errorf("the filter is %s", got)
	}
}

// startMock starts a mock for the duration of the test, and returns a client of it.
func startMock(t *testing.T, mock *admintest.Cluster) *kgo.Client {
	t.Helper()
	t.Cleanup(mock.Stop)
	if err := mock.Start(); err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(mock.Address()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}
