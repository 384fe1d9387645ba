package replica

import (
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/journal"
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

func syncsJournal(c vfstest.Call) bool {
	return c.Op == vfstest.OpSync && strings.HasSuffix(c.Name, journal.FileName)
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

// Many partitions are synced together, and the power fails at some operation. In every other run a sync
// has failed before. Each acknowledged record must survive.
func TestPowerLossWithManySyncedPartitions(t *testing.T) {
	const count, records = 12, 6
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			rng, mem := rand.New(rand.NewPCG(seed, 0)), vfstest.NewMem()
			w := newWorldOn(t, mem, "/data")
			partitions := w.syncedPartitions(count)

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
			left, syncsLeft := rng.IntN(2*count*records), 1+rng.IntN(records)
			w.faults.Inject(func(c vfstest.Call) error {
				if left--; left < 0 {
					losePower()
				}
				if syncsJournal(c) {
					syncsLeft--
				}
				if seed%2 == 1 && syncsJournal(c) && syncsLeft == 0 {
					return vfstest.ErrInjected
				}
				return nil
			})
			var producers sync.WaitGroup
			for i := range count {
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
			producers.Wait()
			w.faults.Inject(nil)
			losePower()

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
		w.faults.Hang(syncsJournal)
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
