package diagnose

import "testing"

func TestLetterLoops(t *testing.T) {
	queue := func(name string, topics ...string) Queue {
		q := Queue{Name: name, DeadLetterTopic: "dlq." + name}
		for _, topic := range topics {
			q.Partitions = append(q.Partitions, QueuePartition{Topic: topic})
		}
		return q
	}
	wantProblems(t, "chain", Queues([]Queue{queue("a", "jobs"), queue("b", "dlq.a"), queue("c", "dlq.a", "dlq.b")}))
	wantProblems(t, "own", Queues([]Queue{queue("a", "dlq.a", "jobs")}), "warning queue-dead-letter-loop [a] Queue a reads its own dead letter topic dlq.a")
	wantProblems(t, "three", Queues([]Queue{queue("before", "jobs"), queue("a", "dlq.before", "dlq.c"), queue("b", "dlq.a"), queue("c", "dlq.b"), queue("after", "dlq.c")}),
		"warning queue-dead-letter-loop [a b c] Dead letters go round in a loop of queues: a writes to dlq.a, which b reads; b writes to dlq.b, which c reads; c writes to dlq.c, which a reads.")
}
