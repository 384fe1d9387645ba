package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// Helpers of the tests of damage. These run in a bubble of synctest, so that records stop being the newest without a real wait.

// testReplica is a log on a disk of its own.
type testReplica struct {
	*Log
	t       *testing.T
	disk    *vfstest.Mem
	options Options
	reports []replicastatus.Damage
	aside   [][]byte
}

func newTestReplica(t *testing.T, segmentBytes int32) *testReplica {
	r := &testReplica{t: t, disk: vfstest.NewMem()}
	r.options = testOptions(r.disk)
	r.options.Config.SegmentBytes = segmentBytes
	r.options.OnDamage = func(d replicastatus.Damage) { r.reports = append(r.reports, d) }
	r.options.Aside = r
	r.Log = mustOpen(t, r.options)
	return r
}

func (r *testReplica) Begin() error               { return nil }
func (r *testReplica) Move(Removed, string) error { return nil }

func (r *testReplica) Copy(batches Removed, from vfs.File, position int64) error {
	saved := make([]byte, batches.Bytes)
	r.aside = append(r.aside, saved)
	return readFull(from, saved, position)
}

// follow appends batches one by one, commits them, and lets them grow old.
func (r *testReplica) follow(batches []record.Batch) {
	for _, b := range batches {
		_, err := r.AppendAsFollower(b, math.MaxInt32)
		must(r.t, err)
	}
	r.AdvanceHighWatermark(r.EndOffset())
	time.Sleep(newestFor)
}

// stop stops the log cleanly, and returns a function that starts it again.
func (r *testReplica) stop() (start func()) {
	must(r.t, r.Close(r.t.Context()))
	o := r.options
	o.Clean, o.RecoveryPoint, o.HighWatermark = true, r.EndOffset(), r.HighWatermark()
	return func() { r.Log = mustOpen(r.t, o) }
}

// kill is stop for kill -9.
func (r *testReplica) kill() (start func()) { return r.killAt(r.Flusher.RecoveryPoint()) }

// killAt is kill with a chosen recovery point. With 0, the start recovers all segments.
func (r *testReplica) killAt(recoveryPoint int64) (start func()) {
	r.Abandon()
	o := r.options
	o.KeptWrites, o.RecoveryPoint, o.HighWatermark = true, recoveryPoint, r.HighWatermark()
	return func() { r.Log = mustOpen(r.t, o) }
}

// files returns the paths of the log's files with a suffix.
func (r *testReplica) files(suffix string) (paths []string) {
	for _, name := range dirNames(r.t, r.disk, r.options.Dir) {
		if strings.HasSuffix(name, suffix) {
			paths = append(paths, filepath.Join(r.options.Dir, name))
		}
	}
	return paths
}

func (r *testReplica) read(path string) []byte {
	data, err := vfs.ReadFile(r.disk, path, 1<<30)
	must(r.t, err)
	return data
}

// change rewrites a file in place.
func (r *testReplica) change(path string, f func([]byte) []byte) {
	must(r.t, vfs.WriteFile(r.disk, path, f(r.read(path)), false))
}

// flip flips a bit of the byte number at in the batch that has an offset.
func (r *testReplica) flip(offset int64, at int, bit byte) {
	for _, path := range r.files(logSuffix) {
		data := r.read(path)
		for b := range batchesIn(data) {
			if b.BaseOffset() <= offset && offset <= b.LastOffset() {
				b[at] ^= bit
				r.change(path, func([]byte) []byte { return data })
				return
			}
		}
	}
	r.t.Fatalf("no batch has offset %d", offset)
}

// content returns the bytes of all segments.
func (r *testReplica) content() (all []byte) {
	for _, path := range r.files(logSuffix) {
		all = append(all, r.read(path)...)
	}
	return all
}

func (r *testReplica) scrubAll() {
	for step := (ScrubStep{}); !step.Done; {
		var err error
		step, err = r.Checker().Scrub(step.Next, 700)
		must(r.t, err)
	}
}

// catchUp replicates what a truncation at the start has removed.
func (r *testReplica) catchUp(all []record.Batch) {
	r.follow(slices.DeleteFunc(slices.Clone(all), func(b record.Batch) bool { return b.BaseOffset() < r.EndOffset() }))
}

// consume reads the log as far as it can, like a read_committed consumer. It returns the batches that the consumer would keep.
func (r *testReplica) consume(maxBytes int32) (kept []record.Batch, err error) {
	for from := r.StartOffset(); from < r.LastStableOffset(); {
		batches, aborted, err := r.fetch(from, maxBytes)
		if err != nil || len(batches) == 0 {
			return kept, err
		}
		for b := range batchesIn(batches) {
			from = b.NextOffset()
			isAborted := slices.ContainsFunc(aborted, func(t AbortedTxn) bool {
				return t.ProducerID == b.ProducerID() && t.FirstOffset <= b.BaseOffset() && b.BaseOffset() <= t.LastOffset
			})
			if !b.IsControl() && b.Count() > 0 && !isAborted {
				kept = append(kept, b)
			}
		}
	}
	return kept, nil
}

func (r *testReplica) fetch(from int64, maxBytes int32) ([]byte, []AbortedTxn, error) {
	read, err := r.Reader.Read(from, maxBytes, r.LastStableOffset(), true)
	if err != nil {
		return nil, nil, err
	}
	defer read.Release()
	aborted, err := r.Reader.AbortedTransactions(from, r.Reader.UpperBound(read))
	if err != nil {
		return nil, nil, err
	}
	batches, err := read.AppendTo(nil)
	return batches, aborted, err
}

func batchesIn(data []byte) iter.Seq[record.Batch] {
	return func(yield func(record.Batch) bool) {
		for b, rest, err := record.Next(data); err == nil && yield(b); {
			b, rest, err = record.Next(rest)
		}
	}
}

// donating returns replicas that answer as brokers do.
func donating(donors ...*testReplica) Replicas {
	return func(offset int64) iter.Seq2[Offer, error] {
		return func(yield func(Offer, error) bool) {
			for i, donor := range donors {
				offer := Offer{Broker: int32(i + 1), InSync: true}
				read, err := donor.Reader.Read(min(offset, donor.EndOffset()), 500, donor.HighWatermark(), true)
				if err == nil {
					offer.Batches, err = read.AppendTo(nil)
					read.Release()
				}
				if errors.Is(err, ErrDamaged) {
					err = nil
				}
				if !yield(offer, err) {
					return
				}
			}
		}
	}
}

// offering returns replicas that have these bytes, and send them without a check.
func offering(contents ...[]byte) Replicas {
	return func(offset int64) iter.Seq2[Offer, error] {
		return func(yield func(Offer, error) bool) {
			for i, rest := range contents {
				for b := range batchesIn(rest) {
					if b.LastOffset() >= offset {
						break
					}
					rest = rest[len(b):]
				}
				if !yield(Offer{Broker: int32(i + 1), Batches: rest}, nil) {
					return
				}
			}
		}
	}
}

// script builds the batches of a partition, and knows which ones consumers keep.
type script struct {
	t       *testing.T
	batches []record.Batch
	kept    []record.Batch
	epoch   int32
	next    int64
	open    map[int64][]record.Batch // by producer id
}

func (h *script) add(b record.Batch) record.Batch {
	b.SetBaseOffset(h.next)
	b.SetLeaderEpoch(h.epoch)
	h.next = b.NextOffset()
	h.batches = append(h.batches, b)
	return b
}

func (h *script) now() int64 { return 1000 + 10*h.next }

// plain adds a batch with n records.
func (h *script) plain(n int) { h.kept = append(h.kept, h.add(batchOf(h.t, n, h.now()))) }

// write adds a batch to a producer's transaction.
func (h *script) write(producer int64) {
	builder := record.NewBuilder().SetProducer(producer, 0, int32(h.next)).SetTransactional(true)
	builder.Append(h.now(), nil, fmt.Appendf(nil, "of %d", producer))
	b, err := builder.Build()
	must(h.t, err)
	if h.open == nil {
		h.open = map[int64][]record.Batch{}
	}
	h.open[producer] = append(h.open[producer], h.add(b))
}

func (h *script) end(producer int64, commit bool) {
	h.add(record.EndTxnMarker(producer, 0, 0, commit, h.now()))
	if commit {
		h.kept = append(h.kept, h.open[producer]...)
		slices.SortFunc(h.kept, func(a, b record.Batch) int { return int(a.BaseOffset() - b.BaseOffset()) })
	}
	delete(h.open, producer)
}

// randomScript has several leader epochs, and transactions that overlap. withHoles leaves out offsets, as compaction does.
func randomScript(t *testing.T, rnd *rand.Rand, withHoles bool) *script {
	h := &script{t: t, epoch: 1}
	for range 60 {
		producer := int64(1 + rnd.IntN(3))
		switch n := rnd.IntN(12); {
		case n == 0:
			h.epoch += int32(1 + rnd.IntN(2))
		case n == 1 && withHoles:
			h.next += int64(1 + rnd.IntN(20))
		case n < 5:
			h.write(producer)
		case n < 8 && len(h.open[producer]) > 0:
			h.end(producer, rnd.IntN(2) == 0)
		default:
			h.plain(1 + rnd.IntN(4))
		}
	}
	for producer := range int64(4) {
		if len(h.open[producer]) > 0 {
			h.end(producer, rnd.IntN(2) == 0)
		}
	}
	h.plain(1)
	return h
}

func plainScript(t *testing.T, batches int) *script {
	h := &script{t: t, epoch: 1}
	for range batches {
		h.plain(1)
	}
	return h
}

func (h *script) content() []byte { return slices.Concat(h.batches...) }

func sameBatches(a, b []record.Batch) bool {
	return slices.EqualFunc(a, b, func(a, b record.Batch) bool { return bytes.Equal(a, b) })
}

func baseOffsets(batches []record.Batch) (offsets []int64) {
	for _, b := range batches {
		offsets = append(offsets, b.BaseOffset())
	}
	return offsets
}
