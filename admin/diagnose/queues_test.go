package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

func wantProblems(t *testing.T, name string, problems []Problem, want ...string) {
	t.Helper()
	checkLevels(t, problems)
	if len(problems) != len(want) {
		t.Errorf("%s: got %+v, want %q", name, problems, want)
		return
	}
	for i, p := range problems {
		if got := fmt.Sprintf("%s %s %v %s", p.Level, p.Check, p.Affected, p.What); !strings.HasPrefix(got, want[i]) || p.Do == "" {
			t.Errorf("%s: got %q, want %q", name, got, want[i])
		}
	}
}

func TestQueues(t *testing.T) {
	partitions := func(lag int64, blocked *sharestatus.Blocked) []QueuePartition {
		return []QueuePartition{{Topic: "jobs", Lag: Unknown}, {Topic: "jobs", Partition: 1, Lag: lag, Report: &sharestatus.Partition{Blocked: blocked}}}
	}
	blocked := partitions(2, &sharestatus.Blocked{Letters: 2, Error: "Too few replicas."})
	for name, test := range map[string]struct {
		queue Queue
		want  []string
	}{
		"busy":       {queue: Queue{Workers: 1, Partitions: partitions(9, nil)}},
		"idle":       {queue: Queue{Partitions: partitions(0, nil)}},
		"no workers": {Queue{Partitions: partitions(9, nil)}, []string{"warning queue-without-workers [q] 1 queue has no workers, and 9 records wait"}},
		"blocked":    {Queue{Workers: 1, Partitions: blocked}, []string{"failure queue-blocked [jobs-1] The brokers cannot write 2 dead letters of queue q: Too few replicas."}},
		"missing":    {Queue{DeadLetterTopicMissing: true}, []string{"warning queue-dead-letter-topic [] The dead letter topic dlq.q of queue q does not exist"}},
		"disabled": {Queue{Workers: 1, DeadLetterTopicDisabled: true, Partitions: blocked},
			[]string{"failure queue-dead-letter-topic [jobs-1] The dead letter topic dlq.q of queue q does not allow dead letters, so 2 dead letters wait."}},
	} {
		test.queue.Name, test.queue.DeadLetterTopic = "q", "dlq.q"
		wantProblems(t, name, Queues([]Queue{test.queue}), test.want...)
	}
}

func TestQueueState(t *testing.T) {
	all, one := []int32{1, 2, 3}, []int32{1}
	for name, test := range map[string]struct {
		brokers   int
		partition Partition
		want      []string
	}{
		"in sync":     {3, Partition{Replicas: all, ISR: all}, nil},
		"moving":      {3, Partition{Replicas: all, ISR: all[:2], Adding: all[2:]}, nil},
		"one broker":  {1, Partition{Replicas: one, ISR: one}, nil},
		"one replica": {3, Partition{Replicas: one, ISR: one}, []string{"warning queue-state [__share_group_state-0] 1 partition of __share_group_state has only one replica"}},
		"behind":      {2, Partition{Replicas: all, ISR: all[:2]}, []string{"warning queue-state [__share_group_state-0] 1 partition of __share_group_state has replicas that are not in sync"}},
		"stopped":     {1, Partition{Replicas: all, ISR: one}, []string{"failure queue-state"}},
	} {
		test.partition.Topic, test.partition.MinISR = shareStateTopic, 2
		wantProblems(t, name, QueueState(test.brokers, slices.Values([]Partition{test.partition, {Topic: "other", Leader: -1}})), test.want...)
	}
}
