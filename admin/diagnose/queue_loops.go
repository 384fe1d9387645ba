package diagnose

import (
	"fmt"
	"slices"
	"strings"
)

// LetterLoops finds the queues whose dead letters come back to them, directly or through other queues. The result has one
// problem for each loop, which names the first maxAffected queues of the loop.
func LetterLoops(queues []Queue) (problems []Problem) {
	readers := map[string][]*Queue{}
	for i := range queues {
		for _, topic := range queues[i].Topics() {
			readers[topic] = append(readers[topic], &queues[i])
		}
	}
	reported := map[*Queue]bool{} // so that a loop is not reported again for each of its queues
	for i := range queues {
		if reported[&queues[i]] {
			continue
		}
		loop := shortestLoop(&queues[i], readers)
		if loop == nil {
			continue
		}
		p := Problem{
			Level: Warning,
			Check: CheckQueueDeadLetterLoop,
			Total: len(loop),
			Do: "Name another dead letter topic with gracchus group config GROUP --dead-letter-topic, " +
				"or stop reading that topic and remove it with gracchus group delete-offsets.",
		}
		var steps []string
		for j, q := range loop {
			reported[q] = true
			if j < maxAffected {
				p.Affected = append(p.Affected, q.Name)
				next := loop[(j+1)%len(loop)] // the first queue follows the last
				steps = append(steps, fmt.Sprintf("%s writes to %s, which %s reads", q.Name, q.DeadLetterTopic, next.Name))
			}
		}
		if len(loop) == 1 {
			p.What = fmt.Sprintf("Queue %s reads its own dead letter topic %s, so its workers get the records that it has given up.",
				loop[0].Name, loop[0].DeadLetterTopic)
		} else {
			p.What = "Dead letters go round in a loop of queues: " + strings.Join(steps, "; ") + "."
		}
		problems = append(problems, p)
	}
	return problems
}

// shortestLoop searches breadth first for the shortest chain of queues through which the dead letters of first come back to
// it. The result begins with first, or is nil. readers has the queues that read each topic.
func shortestLoop(first *Queue, readers map[string][]*Queue) (loop []*Queue) {
	from := map[*Queue]*Queue{} // from[q] is the queue before q in the chain: q reads its dead letters
	pending := []*Queue{first}
	for len(pending) > 0 {
		current := pending[0]
		pending = pending[1:]
		for _, reader := range readers[current.DeadLetterTopic] {
			if reader == first { // the loop is closed: walk back to first, which has no entry in from
				for q := current; q != nil; q = from[q] {
					loop = append(loop, q)
				}
				slices.Reverse(loop)
				return loop
			}
			if from[reader] == nil {
				from[reader] = current
				pending = append(pending, reader)
			}
		}
	}
	return nil
}
