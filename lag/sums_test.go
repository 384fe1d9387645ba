package lag

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// randomChanges changes the groups and topics of a lab at random.
type randomChanges struct {
	lab   *lab
	rnd   *rand.Rand
	epoch int32 // of the coordinator
}

const (
	changedGroups     = 6
	changedTopics     = 4
	changedPartitions = 3 // of each topic
	highestOffset     = 100
)

func (c *randomChanges) group() string { return fmt.Sprint("g", c.rnd.IntN(changedGroups)) }

func (c *randomChanges) topic() string { return fmt.Sprint("t", c.rnd.IntN(changedTopics)) }

// makeOne makes one change. Half of all changes are commits.
func (c *randomChanges) makeOne() {
	others := []func(){c.deleteGroup, c.deletePartition, c.reloadCoordinator, c.hangOrResumeLeader, c.moveEnd, c.moveEnd}
	if c.rnd.IntN(2) == 0 {
		c.commit()
	} else {
		others[c.rnd.IntN(len(others))]()
	}
	synctest.Wait()
}

func (c *randomChanges) commit() {
	c.lab.commit(c.group(), c.topic(), 1+c.rnd.Int32N(changedPartitions), c.rnd.Int64N(highestOffset))
}

func (c *randomChanges) deleteGroup() {
	_ = c.lab.groups.DeleteGroup(c.group()) // it may not exist
}

func (c *randomChanges) deletePartition() {
	deleted := protocol.TopicPartition{Topic: c.topic(), Partition: c.rnd.Int32N(changedPartitions)}
	c.lab.groups.MetadataChanged(coordinator.MetadataChange{Deleted: []protocol.TopicPartition{deleted}})
}

func (c *randomChanges) reloadCoordinator() {
	c.lab.coordinate(c.epoch+1, false)
	c.lab.coordinate(c.epoch+2, true)
	c.epoch += 2
}

// hangOrResumeLeader decides whether the leader of half of the topics responds in time.
func (c *randomChanges) hangOrResumeLeader() {
	const leader = 2
	delays := []time.Duration{0, time.Hour}
	c.lab.setDelay(leader, delays[c.rnd.IntN(len(delays))])
}

func (c *randomChanges) moveEnd() { c.lab.setEnd(c.topic(), c.rnd.Int64N(highestOffset)) }

// The changes of all updates together are the sums of a report, whatever happens in between.
func TestSumsFollowTheReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		for i := range int32(changedTopics) {
			leader := 2 + i%2
			l.create(fmt.Sprint("t", i), changedPartitions, leader, highestOffset/2)
		}
		l.commit("g0", "t0", 1, 1) // before the first update
		sums := NewSums(l.Reporter)
		changes := &randomChanges{lab: l, rnd: rand.New(rand.NewPCG(1, 2)), epoch: 1}
		got := map[string]int64{}
		for step := range 400 {
			for range changes.rnd.IntN(4) {
				changes.makeOne()
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			lags, gone := sums.Update(ctx)
			cancel()
			for _, id := range gone {
				delete(got, id)
			}
			maps.Copy(got, lags)

			want, topics := l.sumsOfReport()
			if !maps.Equal(got, want) {
				t.Fatalf("step %d: the updates add up to %v, and the report to %v", step, got, want)
			}
			if len(sums.groups) != len(want) {
				t.Fatalf("step %d: %d groups are in memory, and the report has %d", step, len(sums.groups), len(want))
			}
			if len(sums.topics) != topics {
				t.Fatalf("step %d: %d topics are in memory, and the report has %d", step, len(sums.topics), topics)
			}
		}
	})
}

// report returns the lag of every group in every partition with a committed offset, sorted
// by group and partition. It sends ListOffsets requests to the other leaders. If a leader does
// not respond before ctx ends, the values for its partitions are Unknown.
// It computes all from scratch, so the sums are compared with it.
func (r *Reporter) report(ctx context.Context) []Lag {
	var offsets committed
	offsets.read(r.Groups.AllOffsets())
	endsByPartition := make(map[protocol.TopicPartition]int64, len(offsets.partitions))
	for _, p := range offsets.partitions {
		endsByPartition[p.TopicPartition] = Unknown
	}
	r.FetchEnds(ctx, endsByPartition)
	endsByIndex := make([]int64, len(offsets.partitions)) // the iterator below finds a partition's end by its index
	for i, p := range offsets.partitions {
		endsByIndex[i] = endsByPartition[p.TopicPartition]
	}
	offsets.gaps = r.Gaps(ctx, offsets.lagging(endsByIndex))
	var lags []Lag
	for _, l := range offsets.lags(endsByIndex) {
		lags = append(lags, l)
	}
	return lags
}

// sumsOfReport returns the lag of each group in a full report, and the number of topics that the groups read.
func (l *lab) sumsOfReport() (sums map[string]int64, topics int) {
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Second)
	defer cancel()
	sums, read := map[string]int64{}, map[string]bool{}
	for _, one := range l.report(ctx) {
		read[one.Topic] = true
		if _, seen := sums[one.Group]; !seen {
			sums[one.Group] = Unknown
		}
		if one.Lag != Unknown {
			sums[one.Group] = max(sums[one.Group], 0) + one.Lag
		}
	}
	return sums, len(read)
}

// Groups that rest cost an update nothing, also if they commit the same offsets again.
func TestSumsSkipRestingGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.create("rests", 2, 2, 10)
		l.create("busy", 2, 2, 10)
		commitAll := func() {
			for i := range 1000 {
				l.commit(fmt.Sprint("g", i), "rests", 2, 3)
			}
		}
		commitAll()
		l.commit("reader", "busy", 2, 3)
		sums := NewSums(l.Reporter)
		sums.Update(t.Context())
		first := &sums.groups["g7"].offsets[0]
		commitAll()
		l.commit("g1", "rests", 2, 4)
		l.setEnd("busy", 11)
		lags, _ := sums.Update(t.Context())
		want := map[string]int64{
			"g1":     2 * (10 - 4), // it has committed other offsets in both partitions
			"reader": 2 * (11 - 3), // both of its partitions have grown
		}
		if !maps.Equal(lags, want) {
			t.Errorf("the changed lags are %v, want %v", lags, want)
		}
		if first != &sums.groups["g7"].offsets[0] {
			t.Error("the update has read the offsets of a resting group again")
		}
		if n := testing.AllocsPerRun(5, func() { sums.Update(t.Context()) }); n > 100 {
			t.Errorf("an update without changes makes %.0f allocations", n)
		}
	})
}
