package reader

import (
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/replica"
)

// These tests have a budget that could hold all they read. The peak shows how many new pages the loads have taken.
const largeBudget, smallWorkingBytes = 1024 * mib, 3 * mib

// withLargeBudget scales the working memory down, so that the tests need not read much.
func withLargeBudget(t *testing.T, format remoteconfig.Objects, test func(*world)) {
	bubble(t, format, largeBudget, func(w *world) {
		w.reader.cache.workingBytes = smallWorkingBytes
		test(w)
	})
}

// consumeSlowly reads a log in fetches of 256 KiB, with a pause after each.
func (w *world) consumeSlowly(log replica.RemoteLog, c content, pause time.Duration) {
	const batchesInFetch = 16
	for offset := int64(0); offset < c.end(); offset += batchesInFetch {
		w.mustConsume(log, c, offset, offset+batchesInFetch)
		time.Sleep(pause)
	}
}

func TestLoadsReuseConsumedPages(t *testing.T) {
	for _, tt := range []struct {
		name              string
		partitions        int
		batches           int
		storeDelay, pause time.Duration
	}{
		{"one consumer", 1, 2048, 0, time.Millisecond},
		{"one consumer and a slow store", 1, 2048, delay, delay / 2},
		{"many consumers and a slow store", 4, 512, delay, 2 * delay},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withLargeBudget(t, plain, func(w *world) {
				w.Bucket.Set(tt.storeDelay, nil)
				c := newContent(tt.batches, 16*kib)
				var all sync.WaitGroup
				for p := range tt.partitions {
					log := w.upload(p, c, 256)
					all.Go(func() { w.consumeSlowly(log, c, tt.pause) })
				}
				all.Wait()
				w.wantPeak(2 * smallWorkingBytes)
			})
		})
	}
}

// Each chunk needs its own request, so only a long read-ahead hides the store's delay.
func TestReadAheadGrowsForASlowStore(t *testing.T) {
	withLargeBudget(t, remoteconfig.Objects{Compress: true, ChunkBytes: 128 * kib}, func(w *world) {
		c := newContent(2048, 16*kib)
		w.mustConsume(w.upload(0, c, c.end()), c, 0, c.end())
		// Loads that fit into the working memory would need more than 50 requests.
		if requests := w.Bucket.Requests.Load(); requests > 10 {
			w.Errorf("32 MiB took %d requests, want at most 10", requests)
		}
	})
}

func TestConsumerBehindAnotherSharesItsBatches(t *testing.T) {
	for _, tt := range []struct {
		name       string
		behind     time.Duration
		downloaded float64 // the most bytes for each byte of the log
	}{
		{"together", 0, 1.01},
		{"within the working memory", 3 * delay, 1.01},
		{"beyond it", 32 * delay, 1.35}, // the first quarter of the log is gone when the second consumer begins
	} {
		t.Run(tt.name, func(t *testing.T) {
			withLargeBudget(t, plain, func(w *world) {
				c := newContent(2048, 16*kib)
				log := w.upload(0, c, c.end())
				var both sync.WaitGroup
				both.Go(func() { w.consumeSlowly(log, c, delay) })
				time.Sleep(tt.behind)
				both.Go(func() { w.consumeSlowly(log, c, delay+time.Millisecond) })
				both.Wait()
				if got := float64(w.Bucket.Bytes.Load()) / float64(len(c.data)); got > tt.downloaded {
					w.Errorf("%.2f bytes were downloaded for each one, want at most %v", got, tt.downloaded)
				}
			})
		})
	}
}
