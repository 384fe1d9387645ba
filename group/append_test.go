package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Commits that wait share one append. They are answered when it is acknowledged.
func TestCommitsShareAnAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		log.Hold(true)
		first := l.commit(commitOf(g, 1, 1))
		synctest.Wait()
		var others []<-chan struct{}
		for i := range int64(10) {
			others = append(others, l.commit(commitOf(g, 2+i)))
		}
		synctest.Wait()
		if isDone(first) || log.Held() != 1 {
			t.Fatalf("%d appends are in progress, the first commit has its response: %v; want 1 and false", log.Held(), isDone(first))
		}
		l.expect(g, "")
		if got, _ := l.c.FetchOffsets(nil, g, []protocol.TopicPartition{{Topic: "t"}}); !got[0].Unstable || got[0].Offset != -1 {
			t.Errorf("fetched %+v, want an unstable offset", got)
		}
		log.Acknowledge(nil, true)
		synctest.Wait()
		l.expect(g, "t-0=1? t-1=1")
		if !isDone(first) || isDone(others[0]) {
			t.Errorf("after the first append the first commit is done %v, the next one %v; want true and false", isDone(first), isDone(others[0]))
		}
		log.Acknowledge(nil, false)
		synctest.Wait()
		for _, done := range others {
			if !isDone(done) {
				t.Error("a commit has no response after its append")
			}
		}
		l.expect(g, "t-0=11 t-1=1")
		if got := batchSizes(log, 1); !slices.Equal(got, []int32{2, 10}) {
			t.Errorf("batches of %v records, want [2 10]", got)
		}
	})
}

// Writes that do not fit into a batch go into the next one. A write that is too large alone is
// compressed, and refused if it is still too large.
func TestBatchesHaveALimit(t *testing.T) {
	defer pools.Empty()
	synctest.Test(t, func(t *testing.T) {
		log := coordinatortest.New()
		log.MaxBatch = 500
		l := newLab(t, log)
		defer l.stop()
		l.leads(1, 5)
		synctest.Wait()
		g := groupIn(1)
		log.Hold(true)
		l.commit(commitOf(g, 1))
		synctest.Wait()
		var all []<-chan struct{}
		for i := range int64(10) {
			all = append(all, l.commit(commitOf(g, 2+i)))
		}
		large := commitOf(g, 99)
		large.Offsets[0].Metadata = strings.Repeat("x", 1000)
		all = append(all, l.commit(large))
		log.Acknowledge(nil, false)
		synctest.Wait()
		for _, done := range all {
			if !isDone(done) {
				t.Error("a commit has no response after its append")
			}
		}
		is(t, "a large commit", large.Offsets[0].Err, nil)
		l.expect(g, "t-0=99")
		sizes := batchSizes(log, 1)
		if len(sizes) < 4 || slices.Max(sizes) > 9 {
			t.Errorf("batches of %v records, want at least 4 of at most 9", sizes)
		}
		if b := log.Batches(1); b[len(b)-1].Codec() != record.Zstd || b[0].Codec() != record.None {
			t.Errorf("the codecs are %v for the large batch and %v for a small one, want zstd and none", b[len(b)-1].Codec(), b[0].Codec())
		}
		log.MaxBatch = 70
		<-l.commit(large)
		is(t, "too large a commit", large.Offsets[0].Err, kerr.InvalidCommitOffsetSize)
		// Another coordinator reads them all.
		l.follows(1, 6)
		l.leads(1, 7)
		synctest.Wait()
		l.expect(g, "t-0=99")
	})
}

// A commit fails if its append is not acknowledged in time. A later acknowledgement changes
// nothing.
func TestCommitTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		log.Hold(true)
		c, next := commitOf(g, 1), commitOf(g, 2)
		began := time.Now()
		done := l.commit(c)
		synctest.Wait()
		nextDone := l.commit(next)
		<-done
		is(t, "commit", c.Offsets[0].Err, kerr.RequestTimedOut)
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("the commit timed out after %v, want 5s", took)
		}
		synctest.Wait()
		log.Acknowledge(nil, false) // both
		<-nextDone
		is(t, "commit", next.Offsets[0].Err, nil)
		is(t, "commit", c.Offsets[0].Err, kerr.RequestTimedOut)
		l.expect(g, "t-0=2")
	})
}

// If the log refuses a commit, the client gets an error and the old offset stays.
func TestCommitRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		<-l.commit(commitOf(g, 1))
		log.Refuse(fmt.Errorf("wrapped: %w", kerr.NotEnoughReplicas))
		c := commitOf(g, 2)
		<-l.commit(c)
		is(t, "commit", c.Offsets[0].Err, kerr.CoordinatorNotAvailable)
		l.expect(g, "t-0=1")
	})
}
