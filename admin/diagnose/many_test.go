package diagnose

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// afterOutage returns partitions on 200 brokers, of which only those from 100 on run.
func afterOutage(partitions int) (running []int32, all iter.Seq[Partition]) {
	for id := range int32(100) {
		running = append(running, 100+id)
	}
	return running, func(yield func(Partition) bool) {
		random := rand.New(rand.NewPCG(1, 2))
		for i := range partitions {
			first := random.Int32N(200)
			p := Partition{Topic: "t", ID: int32(i), Leader: -1, MinISR: 2}
			p.Replicas = []int32{first, (first + 1 + random.Int32N(99)) % 200, (first + 100 + random.Int32N(99)) % 200}
			p.ISR = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id < 100 })
			if len(p.ISR) == 0 {
				p.ISR = p.Replicas
			} else {
				p.Leader = p.ISR[0]
			}
			if !yield(p) {
				return
			}
		}
	}
}

func TestManySetsOfBrokersAreFewProblems(t *testing.T) {
	running, partitions := afterOutage(5000)
	offline := 0
	for p := range partitions {
		if p.Leader < 0 {
			offline++
		}
	}
	problems := Partitions(running, partitions)
	for _, p := range problems {
		if p.Check == CheckOfflinePartitions {
			offline -= p.Total
		}
	}
	merged := slices.ContainsFunc(problems, func(p Problem) bool { return strings.HasPrefix(p.Do, "Start the brokers 0, 1, 2, ") })
	if len(problems) != 100+2*(maxBrokerSets+1) || offline != 0 || !merged {
		t.Errorf("%d problems leave out %d offline partitions", len(problems), offline)
	}
	shown, omitted := Shorten(problems)
	if len(shown) != len(problems)-50 || len(omitted) != 1 || !strings.Contains(omitted[0], "50 more problems") {
		t.Errorf("%d problems are shown, and %q", len(shown), omitted)
	}
}

func TestManyWaitsAreFewProblems(t *testing.T) {
	var waits []replicastatus.Wait
	for i := range int32(maxBrokerSets + 2) {
		waits = append(waits, replicastatus.Wait{Topic: "t", Partition: i, For: []int32{i, 99}})
	}
	problems := Waits(waits)
	if len(problems) != maxBrokerSets+1 || !strings.HasPrefix(problems[maxBrokerSets].What, "2 partitions wait for brokers 10, 11, 99 ") {
		t.Errorf("%+v", problems)
	}
}

func BenchmarkPartitionsAfterOutage(b *testing.B) {
	for _, n := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			running, partitions := afterOutage(n)
			b.ReportAllocs()
			for b.Loop() {
				b.ReportMetric(float64(len(Partitions(running, partitions))), "problems")
			}
		})
	}
}
