package replica

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// syncedPartitions starts w with n partitions that have flush.messages=1 and one synced record.
func (w *world) syncedPartitions(n int) (partitions []*Partition) {
	w.configure("t", flushEach)
	for i := range int32(n) {
		p := w.leads(protocol.TopicPartition{Topic: "t", Partition: i}, 5)
		mustAppend(w.t, p, produce, batch(w.t, 1, 1))
		partitions = append(partitions, p)
	}
	w.start()
	synctest.Wait()
	return partitions
}

// syncsSegment reports whether c syncs a segment of partition i.
func syncsSegment(c vfstest.Call, i int) bool {
	return c.Op == vfstest.OpSync && strings.Contains(c.Name, fmt.Sprintf("/t-%d/", i)) && strings.HasSuffix(c.Name, ".log")
}

// produceAndWait returns the end of the appended record when a client would get its response.
func produceAndWait(p *Partition, req AppendRequest, records []byte) (end int64, err error) {
	r, err := p.Append(records, req)
	if err != nil || req.Acks != AcksAll {
		return r.LastOffset + 1, err
	}
	result := make(chan error, 1)
	if _, done := p.Committer.NotifyAt(r.LastOffset+1, r.LeaderEpoch, func(err error) { result <- err }); !done {
		err = <-result
	}
	return r.LastOffset + 1, err
}

// Many partitions are synced together, and the power fails at some operation. In every other run the sync
// of one file has failed before. Each acknowledged record must survive.
func TestPowerLossWithManySyncedPartitions(t *testing.T) {
	const count, records = 12, 6
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			rng, mem := rand.New(rand.NewPCG(seed, 0)), vfstest.NewMem()
			w := newWorldOn(t, mem, "/data")
			partitions := w.syncedPartitions(count)
			// While this sync hangs, all others go through rounds.
			w.faults.Hang(func(c vfstest.Call) bool { return syncsSegment(c, 0) })
			mustAppend(t, partitions[0], produceAll(), batch(t, 1, 1))
			synctest.Wait()

			var acknowledged [count]atomic.Int64
			var promised [count]int64
			var image *vfstest.Mem
			losePower := func() {
				if image == nil {
					for i := range promised {
						promised[i] = acknowledged[i].Load()
					}
					image = mem.Crash(rng)
				}
			}
			left, failing := rng.IntN(2*count*records), 1+rng.IntN(count-1)
			ended, end := context.WithCancel(t.Context()) // by the failure, or by the last response
			w.faults.Inject(func(c vfstest.Call) error {
				if left--; left < 0 {
					losePower()
				}
				if seed%2 == 1 && syncsSegment(c, failing) {
					end()
					return vfstest.ErrInjected
				}
				return nil
			})
			var producers sync.WaitGroup
			for i := 1; i < count; i++ {
				producers.Go(func() {
					for range records {
						upTo, err := produceAndWait(partitions[i], []AppendRequest{produce, produceAll()}[i%2], batch(t, 1, 1))
						if err != nil {
							if seed%2 == 0 {
								t.Errorf("seed %d: %v", seed, err)
							}
							return
						}
						acknowledged[i].Store(upTo)
					}
				})
			}
			go func() {
				producers.Wait()
				end()
			}()
			<-ended.Done()
			w.faults.Resume()
			producers.Wait()
			w.faults.Inject(nil)
			losePower()
			if upTo := acknowledged[failing].Load(); seed%2 == 1 && upTo != 0 {
				t.Errorf("seed %d: partition %d acknowledged up to %d, although its sync failed", seed, failing, upTo)
			}

			after := newWorldOn(t, image, "/data")
			for i, p := range partitions {
				if log, ok := after.store.Log(p.tp); !ok || log.EndOffset() < promised[i] {
					t.Errorf("seed %d: %v lacks records below %d, which were acknowledged", seed, p.tp, promised[i])
				}
			}
		})
	}
}

// The fsync that is under way does not cover later appends. One more covers them all.
func TestAppendsDuringFsyncShareTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		p := w.syncedPartitions(1)[0]
		syncs := w.countSyncs()
		w.faults.Hang(func(c vfstest.Call) bool { return syncsSegment(c, 0) })
		for range 10 {
			mustAppend(t, p, produceAll(), batch(t, 1, 1))
			synctest.Wait()
		}
		w.faults.Resume()
		synctest.Wait()
		if log, _ := p.Log(); syncs.Load() != 2 || log.HighWatermark() != 11 {
			t.Errorf("high watermark %d after %d fsyncs, want 11 after 2", log.HighWatermark(), syncs.Load())
		}
	})
}

// Syncs that wait for the disk leave room for appends.
func TestSyncStreamsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.configure("t", flushEach)
		w.start()
		var partitions []*Partition
		for i := range int32(maxSyncStreams + 5) {
			p := w.leads(protocol.TopicPartition{Topic: "t", Partition: i}, 5)
			partitions = append(partitions, p)
		}
		w.faults.Hang(func(c vfstest.Call) bool { return c.Op == vfstest.OpSync && strings.HasSuffix(c.Name, ".log") })
		for _, p := range partitions {
			mustAppend(t, p, produceAll(), batch(t, 1, 1))
			synctest.Wait()
		}
		if n := w.faults.Hung(); n != maxSyncStreams {
			t.Errorf("%d fsyncs are under way, want %d", n, maxSyncStreams)
		}
		w.faults.Resume()
		synctest.Wait()
		for _, p := range partitions {
			if log, _ := p.Log(); log.HighWatermark() != 1 {
				t.Errorf("%v has high watermark %d, want 1", p.tp, log.HighWatermark())
			}
		}
	})
}
