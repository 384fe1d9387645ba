package commitlog

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"
)

// TestModelTiered is TestModel for a tiered log: as it is, while it is transferred to another directory, and on a
// full disk. Its segments are uploaded and leave the disk, and it starts again after a remote segment as a new
// follower does. It must keep the epochs, producers and transactions of its remote records.
func TestModelTiered(t *testing.T) {
	eachSeed(t, 90, func(t *testing.T, seed uint64) {
		m := newModel(t, seed)
		cfg := m.o.Config
		cfg.RemoteStorage, cfg.LocalRetentionMS, cfg.LocalRetentionBytes, cfg.Compact = true, -1, -1, false
		m.o.HasStartOffset, m.scarce = true, seed%3 == 1
		m.tier = &modelTier{model: m}
		if seed%3 == 2 {
			m.beginTransfers()
		}
		for m.tier.remoteSteps == 0 {
			m.run(150)
		}
	})
}

// savedStart returns a log's entry in the checkpoint after OnTruncate. An ordinary log needs only a lower one.
func (m *model) savedStart(before int64, l *Log) int64 {
	if m.tier != nil {
		return l.StartOffset()
	}
	return min(before, l.StartOffset())
}

// modelTier is the remote storage of a model's log.
type modelTier struct {
	*model
	segments    []*modelSegment
	remoteSteps int // steps after which some records were only here
}

type modelSegment struct {
	*SealedFiles
	shared int64 // it has the log's records below this offset
}

func (r *modelTier) step() {
	r.noteTruncation()
	switch n := r.rng.IntN(100); {
	case n < 25:
		r.hw = r.log.AdvanceHighWatermark(r.end)
		r.upload()
	case n < 33:
		r.dropUploaded()
	case n < 36:
		if err := r.log.Tier.RollIfOlder(0, time.Now()); !r.noRoom(err) {
			r.ok(err)
		}
		r.note("roll")
	case n < 39:
		r.startAt()
	case n < 40 && r.start < r.local():
		r.ok(r.log.TruncateTo(r.local() - 1))
		r.note("truncate below the local start")
		r.emptied()
	}
	r.noteTruncation()
	r.check()
}

func (r *modelTier) noteTruncation() {
	for _, s := range r.segments {
		s.shared = min(s.shared, r.end)
	}
}

// firstLocalOnly returns the first offset of the log that remote storage lacks.
func (r *modelTier) firstLocalOnly() int64 {
	for at := r.start; ; {
		i := slices.IndexFunc(r.segments, func(s *modelSegment) bool { return s.Base <= at && at < s.shared })
		if i < 0 {
			return at
		}
		at = r.segments[i].shared
	}
}

func (r *modelTier) upload() {
	f, err := r.log.Tier.Open(r.firstLocalOnly())
	if r.noRoom(err) {
		return
	}
	if r.ok(err); f != nil {
		defer f.Release()
		r.note("upload %d–%d", f.Base, f.Next-1)
		got, err := io.ReadAll(f.Log)
		r.ok(err)
		var want []byte
		for _, b := range r.batchesFrom(f.Base) {
			if b.base < f.Next {
				want = append(want, b.raw...)
			}
		}
		if !bytes.Equal(got, want) || f.Next > r.log.LastStableOffset() || checkSegment(r.t, f.Base, got, f.OffsetIndex, f.TimeIndex) != f.Next {
			r.fatalf("the segment has %d bytes, want %d, below the last stable offset %d", len(got), len(want), r.log.LastStableOffset())
		}
		r.segments, r.synced = append(r.segments, &modelSegment{f, f.Next}), max(r.synced, f.Next)
	}
	uploaded := r.firstLocalOnly() - 1
	r.log.Tier.SetUploaded(uploaded, r.log.Metadata.EpochAt(uploaded))
}

// dropUploaded applies a local retention that keeps nothing.
func (r *modelTier) dropUploaded() {
	cfg := *r.o.Config
	cfg.LocalRetentionBytes = 0
	r.log.SetConfig(&cfg)
	defer r.log.SetConfig(r.o.Config)
	n, err := r.log.Retention.DeleteExpired(time.Now())
	if r.note("drop %d uploaded segments", n); !r.noRoom(err) {
		r.ok(err)
	}
}

func (r *modelTier) startAt() {
	if len(r.segments) == 0 {
		return
	}
	s := r.segments[len(r.segments)-1]
	if s.shared < s.Next || s.Next <= r.maxStart || s.Next > r.firstLocalOnly() {
		return
	}
	err := r.log.StartAt(s.Next, r.start, s.Epochs, s.Snapshot)
	if r.note("start after %d", s.Next-1); r.noRoom(err) {
		r.emptied()
		return
	}
	r.ok(err)
	r.cut(s.Next)
	r.hw, r.synced = s.Next, s.Next
	r.epoch++
}

// emptied notes that the log begins and ends at its start offset.
func (r *modelTier) emptied() {
	r.batches = nil
	r.cut(r.start)
	r.epoch++
}

func (r *modelTier) check() {
	local := r.local()
	if localOnly := r.firstLocalOnly(); local > localOnly {
		r.fatalf("the offsets %d to %d are neither local nor remote", localOnly, local-1)
	}
	if r.start > r.maxStart {
		r.fatalf("the start offset has risen from %d to %d", r.maxStart, r.start)
	}
	if r.start == local {
		return
	}
	r.remoteSteps++
	for _, offset := range []int64{r.start, local - 1} {
		if _, err := r.log.Reader.Read(offset, 1, r.end, true); !errors.Is(err, ErrRemote) {
			r.fatalf("a read at %d: error %v, want ErrRemote", offset, err)
		}
	}
}
