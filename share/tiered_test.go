package share

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/tiering/reader/readertest"
)

const storeDelay = 20 * time.Millisecond

func withTier(t *testing.T, test func(f *fixture, w *worker)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixtureOn(t, readertest.New(t, remoteconfig.Objects{}))
		f.tier.Bucket.Set(storeDelay, nil)
		w := f.worker()
		w.limits.MaxWait = 5 * time.Second
		test(f, w)
	})
}

// offload moves all records of partition 0 to tiered storage.
func (f *fixture) offload() {
	f.Helper()
	log := f.log()
	f.must(log.Tier.RollIfOlder(time.Second, time.Now().Add(time.Minute)))
	if f.tier.Offload(f, f.partition(jobs0).TopicPartition(), log); log.LocalStartOffset() != log.EndOffset() {
		f.Fatalf("the local log begins at %d", log.LocalStartOffset())
	}
}

func (f *fixture) failStore() { f.tier.Bucket.Set(storeDelay, readertest.Fail(bucket.ErrNotFound)) }

func TestOutageOfTheStoreCostsNoRecordAndNoDelivery(t *testing.T) {
	withTier(t, func(f *fixture, w *worker) {
		f.set(func(r *queue.Rules) { r.DeadLetterTopic, r.CopyRecord, r.DeliveryLimit = "dlq.jobs", true, 3 })
		f.produce(1, 2)
		f.offload()
		f.failStore()
		for range 10 {
			w.fetch("")
		}
		f.wantStoredStart(0)
		f.tier.Bucket.Set(storeDelay, nil)
		began := time.Now()
		if w.fetch("0-2×1"); time.Since(began) >= w.limits.MaxWait {
			f.Error("the download has not woken the fetch")
		}

		time.Sleep(20 * time.Second) // the records leave the memory
		f.failStore()
		w.fetch("", ack(0, 2, queue.Accept, queue.Release, queue.Reject))
		f.wantLetters()
		f.tier.Bucket.Set(storeDelay, nil)
		w.fetch("1-1×2")
		w.ack("", ack(1, 1, queue.Accept))
		time.Sleep(maxLetterPause)
		f.wantLetters("v1 topic=jobs partition=0 offset=2")
		f.wantStoredStart(3)
	})
}

func TestTieredRecordsKeepTheOrderOfKeys(t *testing.T) {
	withTier(t, func(f *fixture, w *worker) {
		f.set(func(r *queue.Rules) { r.OrderByKey, r.Prefetch = true, 0 })
		w.fetch("")
		for _, key := range []string{"a", "a", "b", "b"} {
			f.appendKeys(record.None, 10_000, key)
		}
		f.offload()
		if jobs := f.m.Peek(f.Context(), "g", &sharestatus.JobsQuery{Topic: "jobs", Limit: 10, Keys: true}); len(jobs.Keys) != 2 {
			f.Errorf("the peek has found %+v", jobs)
		}
		w.fetch("0-0×1 2-2×1")
		w.fetch("3-3×1", ack(2, 2, queue.Accept))
		w.fetch("1-1×1", ack(0, 0, queue.Accept))
	})
}

func TestTieredAbortedRecordsAreSkipped(t *testing.T) {
	withTier(t, func(f *fixture, w *worker) {
		f.set(func(r *queue.Rules) { r.ReadCommitted = true })
		for producer := range int64(2) { // each fills a segment
			f.appendTo(jobs0, f.build(record.NewBuilder().SetProducer(producer, 0, 0).SetTransactional(true), 2, 20_000))
		}
		f.appendAsFollower(f.marker(4, 0, false), f.marker(5, 1, true))
		f.offload()
		w.fetch("2-3×1")
	})
}

func TestResetByTimeWaitsForTheStore(t *testing.T) {
	withTier(t, func(f *fixture, w *worker) {
		f.set(func(r *queue.Rules) {
			r.OffsetReset.Earliest, r.OffsetReset.ByDuration, r.OffsetReset.Duration = false, true, time.Minute
		})
		f.produce(2)
		time.Sleep(time.Minute + time.Second)
		f.produce(3)
		f.offload()
		f.failStore()
		<-w.begin()
		f.wantStoredStart(-1)
		f.tier.Bucket.Set(storeDelay, nil)
		time.Sleep(10 * time.Second)
		w.fetch("2-4×1")
	})
}
