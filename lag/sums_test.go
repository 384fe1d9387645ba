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

// The changes of all updates together are the sums of a report, whatever happens in between.
func TestSumsFollowTheReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, r := newLab(t), rand.New(rand.NewPCG(1, 2))
		for i := range int32(4) {
			l.create(fmt.Sprint("t", i), 3, 2+i%2, 50)
		}
		l.commit("g0", "t0", 1, 1) // before the first update
		sums, got, epoch := NewSums(l.Reporter), map[string]int64{}, int32(1)
		for step := range 400 {
			for range r.IntN(4) {
				id, topic := fmt.Sprint("g", r.IntN(6)), fmt.Sprint("t", r.IntN(4))
				switch r.IntN(12) {
				case 0:
					_ = l.Groups.DeleteGroup(id) // it may not exist
				case 1:
					l.Groups.MetadataChanged(coordinator.MetadataChange{Deleted: []protocol.TopicPartition{{Topic: topic, Partition: r.Int32N(3)}}})
				case 2:
					l.coordinate(epoch+1, false)
					l.coordinate(epoch+2, true)
					epoch += 2
				case 3:
					l.setDelay(2, time.Duration(r.IntN(2))*time.Hour)
				case 4, 5:
					l.setEnd(topic, r.Int64N(100))
				default:
					l.commit(id, topic, 1+r.Int32N(3), r.Int64N(100))
				}
				synctest.Wait()
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			lags, gone := sums.Update(ctx)
			cancel()
			for _, id := range gone {
				delete(got, id)
			}
			maps.Copy(got, lags)
			want, topics := l.sumsOfReport()
			if !maps.Equal(got, want) || len(sums.groups) != len(want) || len(sums.topics) != topics {
				t.Fatalf("step %d: sums %v with %d groups and %d topics in memory, want %v with %d topics", step, got, len(sums.groups), len(sums.topics), want, topics)
			}
		}
	})
}

func (l *lab) sumsOfReport() (sums map[string]int64, topics int) {
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Second)
	defer cancel()
	sums, read := map[string]int64{}, map[string]bool{}
	for _, one := range l.Report(ctx) {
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
		if want := map[string]int64{"g1": 12, "reader": 16}; !maps.Equal(lags, want) || first != &sums.groups["g7"].offsets[0] {
			t.Errorf("changed lags %v, want %v, without reading the other groups", lags, want)
		}
		if n := testing.AllocsPerRun(5, func() { sums.Update(t.Context()) }); n > 100 {
			t.Errorf("an update without changes makes %.0f allocations", n)
		}
	})
}
