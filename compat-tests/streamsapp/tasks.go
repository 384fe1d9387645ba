package streamsapp

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Tasks has the endpoints of the instances that run each task.
type Tasks struct {
	Active  map[string]string
	Standby map[string][]string // sorted
}

// AwaitSettled waits until these instances, and no others, run the application:
//
//   - Each instance has an active task, and each task is active in one instance.
//   - Each stateful task has a standby in another instance, if there is one. That needs StandbySetting.
//   - Each instance knows where each word is.
//
// It fails the test at once if an exception has stopped an instance.
func AwaitSettled(t harness.TB, instances ...*Instance) Tasks {
	t.Helper()
	var tasks Tasks
	poller.UntilNil(t, "the instances share the tasks, and know who has which", func() error {
		var err error
		tasks, err = askForTasks(t, instances)
		if err != nil {
			return err
		}
		if err := tasks.checkComplete(min(1, len(instances)-1)); err != nil {
			return err
		}
		for _, i := range instances {
			if err := tasks.checkKnownTo(i); err != nil {
				return fmt.Errorf("the instance at %s: %w", i.Endpoint, err)
			}
		}
		return nil
	})
	return tasks
}

// Describe asks the coordinator about a streams group.
func Describe(client *kgo.Client, group string) (kmsg.StreamsGroupDescribeResponseGroup, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	// franz-go would send this request to any broker.
	coordinator := kadm.NewClient(client).FindGroupCoordinators(ctx, group)[group]
	if coordinator.Err != nil {
		return kmsg.StreamsGroupDescribeResponseGroup{}, coordinator.Err
	}
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}).RequestWith(ctx, client.Broker(int(coordinator.NodeID)))
	if err != nil {
		return kmsg.StreamsGroupDescribeResponseGroup{}, err
	}
	return resp.Groups[0], kerr.ErrorForCode(resp.Groups[0].ErrorCode)
}

// TasksOf returns the tasks that a coordinator describes.
func TasksOf(group kmsg.StreamsGroupDescribeResponseGroup) Tasks {
	tasks := newTasks()
	for _, m := range group.Members {
		endpoint := "no endpoint"
		if m.UserEndpoint != nil {
			endpoint = fmt.Sprint(m.UserEndpoint.Host, ":", m.UserEndpoint.Port)
		}
		for _, task := range taskNames(m.Assignment.ActiveTasks) {
			tasks.Active[task] = endpoint
		}
		tasks.addStandbys(endpoint, taskNames(m.Assignment.StandbyTasks))
	}
	return tasks
}

func taskNames(lists []kmsg.TaskIDs) []string {
	var names []string
	for _, list := range lists {
		for _, partition := range list.Partitions {
			names = append(names, fmt.Sprint(list.SubtopologyID, "_", partition))
		}
	}
	return names
}

func newTasks() Tasks { return Tasks{Active: map[string]string{}, Standby: map[string][]string{}} }

func (tasks Tasks) addStandbys(endpoint string, names []string) {
	for _, task := range names {
		tasks.Standby[task] = append(tasks.Standby[task], endpoint)
		slices.Sort(tasks.Standby[task])
	}
}

func askForTasks(t harness.TB, instances []*Instance) (Tasks, error) {
	t.Helper()
	statuses := map[string]Status{}
	for _, i := range instances {
		status := i.Status()
		if len(status.Failures) > 0 {
			t.Fatalf("the instance at %s has failed: %q", i.Endpoint, status.Failures)
		}
		statuses[i.Endpoint] = status
	}
	tasks := newTasks()
	for endpoint, status := range statuses {
		if status.State != "RUNNING" || len(status.Active) == 0 {
			return tasks, fmt.Errorf("the instances say %+v", statuses)
		}
		for _, task := range status.Active {
			if tasks.Active[task] != "" { // no fault yet: the instances were asked one after the other
				return tasks, fmt.Errorf("%s and %s have the task %s", tasks.Active[task], endpoint, task)
			}
			tasks.Active[task] = endpoint
		}
		tasks.addStandbys(endpoint, status.Standby)
	}
	return tasks, nil
}

func statefulTask(partition int) string { return fmt.Sprint("1_", partition) }

func (tasks Tasks) checkComplete(standbys int) error {
	if len(tasks.Active) != 2*Partitions || len(tasks.Standby) != standbys*Partitions {
		return fmt.Errorf("the tasks are %+v", tasks)
	}
	for partition := range Partitions {
		task := statefulTask(partition)
		if len(tasks.Standby[task]) != standbys || slices.Contains(tasks.Standby[task], tasks.Active[task]) {
			return fmt.Errorf("the standbys of %s are wrong: %+v", task, tasks)
		}
	}
	return nil
}

func (tasks Tasks) checkKnownTo(i *Instance) error {
	locations, err := i.Locate()
	if err != nil {
		return err
	}
	for _, word := range Words {
		at := locations[word]
		task := statefulTask(at.Partition)
		if at.Active != tasks.Active[task] || !slices.Equal(at.Standby, tasks.Standby[task]) {
			return fmt.Errorf("it looks for %s at %+v, but the tasks are %+v", word, at, tasks)
		}
	}
	return nil
}

// ExpectCounts makes interactive queries. It asks the first instance where each word is, and then asks there for its count.
// The instances must be settled, and the input must rest.
func ExpectCounts(t harness.TB, want map[string]int, instances ...*Instance) {
	t.Helper()
	poller.UntilNil(t, "interactive queries find the counts", func() error {
		locations, err := instances[0].Locate()
		if err != nil {
			return err
		}
		for _, word := range Words {
			owner := slices.IndexFunc(instances, func(i *Instance) bool { return i.Endpoint == locations[word].Active })
			if owner < 0 {
				return fmt.Errorf("%s is at %+v", word, locations[word])
			}
			count, err := instances[owner].Count(word)
			if err != nil {
				return err
			}
			if count != want[word] {
				return fmt.Errorf("%s has the count %d at %+v, want %d", word, count, locations[word], want[word])
			}
		}
		return nil
	})
}
