package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// The positions of the last bytes of a batch's fields.
const (
	inBaseOffset = 7
	inLength     = 11
	inEpoch      = 15
	inLastOffset = 26
	inRecords    = record.HeaderSize + 3
)

// Any file is damaged at any moment. Readers get the right records or an error, and the repair restores the log.
func TestAnyDamageIsNoticedAndRepaired(t *testing.T) {
	from, n := seeds.Walk(t, 1, 600)
	for seed := from; seed < from+n; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { damageAndRepair(t, rand.New(rand.NewPCG(seed, 100))) })
		})
	}
}

func damageAndRepair(t *testing.T, rnd *rand.Rand) {
	isCompacted := rnd.IntN(3) == 0
	h := randomScript(t, rnd, isCompacted)
	victim, donor := newTestReplica(t, 900), newTestReplica(t, 1300)
	victim.options.Config.Compact = isCompacted
	donor.options.Config.Compact = isCompacted
	donor.follow(h.batches)
	victim.follow(h.batches)

	if isCompacted { // a recovery builds the index from the batches, so it cannot confirm the offsets beside a hole
		must(t, victim.Flusher.Checkpoint())
	}
	start := func() {}
	switch rnd.IntN(3) {
	case 0:
		start = victim.stop()
	case 1:
		start = victim.kill()
	}
	t.Log(damageAtRandom(victim, rnd))
	start()
	victim.Checker().DistrustEpochsAbove(h.epoch)

	kept, err := victim.consume(int32(1 + rnd.IntN(1000)))
	if err != nil && !errors.Is(err, ErrDamaged) || len(kept) > len(h.kept) || !sameRecords(kept, h.kept[:len(kept)]) {
		t.Fatalf("a consumer got %v and %v, want the beginning of %v", baseOffsets(kept), err, baseOffsets(h.kept))
	}
	if victim.EndOffset() > h.next || victim.EndOffset() < h.next && victim.LostBelow() == 0 {
		t.Fatalf("the log ends at %d instead of %d, and has lost records below %d", victim.EndOffset(), h.next, victim.LostBelow())
	}
	// A recovery has built later transaction indexes without the damaged batches. A read finds one of them at a time.
	for range len(victim.files(txnSuffix)) + 1 {
		victim.scrubAll()
		_, _ = victim.consume(1000) // only to check these indexes
		if !victim.Damaged() {
			break
		}
		must(t, victim.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
	}
	if last := victim.EndOffset() - 1; last >= 0 && victim.Metadata.EpochAt(last) != donor.Metadata.EpochAt(last) {
		must(t, victim.TruncateTo(last)) // a follower does that when its leader reports the divergence
	}
	victim.catchUp(h.batches)
	checkHealed(t, victim, h)
	victim.kill()()
	checkHealed(t, victim, h)
}

// sameRecords ignores the leader epochs. After a crash, nothing in a log contradicts a later epoch in its last batch.
func sameRecords(a, b []record.Batch) bool {
	return slices.EqualFunc(a, b, func(a, b record.Batch) bool {
		return a.BaseOffset() == b.BaseOffset() && bytes.Equal(a[inEpoch+1:], b[inEpoch+1:])
	})
}

func checkHealed(t *testing.T, r *testReplica, h *script) {
	t.Helper()
	r.scrubAll()
	if kept, err := r.consume(400); err != nil || !sameBatches(kept, h.kept) {
		t.Fatalf("a consumer got %v and %v, want %v; reports: %+v", baseOffsets(kept), err, baseOffsets(h.kept), r.reports)
	}
	withRecords := slices.DeleteFunc(slices.Collect(batchesIn(r.content())), func(b record.Batch) bool { return b.Count() == 0 })
	if r.Damaged() || !sameBatches(withRecords, h.batches) || r.LastStableOffset() != h.next {
		t.Fatalf("the log has %v, the damage %+v, and is stable below %d; want %v",
			baseOffsets(withRecords), r.Damage(), r.LastStableOffset(), baseOffsets(h.batches))
	}
	for _, b := range h.batches {
		offset, _, epoch, err := r.Reader.OffsetForTimestamp(b.BaseTimestamp(), h.next)
		if err != nil || offset != b.BaseOffset() || epoch != b.LeaderEpoch() || r.Metadata.EpochAt(offset) != epoch {
			t.Fatalf("the search for the time of offset %d finds offset %d in epoch %d: %v", b.BaseOffset(), offset, epoch, err)
		}
	}
}

// damageAtRandom flips a bit, zeroes some bytes, or cuts a file, and says what it did.
func damageAtRandom(r *testReplica, rnd *rand.Rand) string {
	suffixes := []string{logSuffix, logSuffix, logSuffix, indexSuffix, timeSuffix, txnSuffix, snapshotSuffix, epochsFile}
	paths := slices.DeleteFunc(r.files(suffixes[rnd.IntN(len(suffixes))]), func(path string) bool { return isBlank(r.read(path)) })
	if len(paths) == 0 {
		return damageAtRandom(r, rnd)
	}
	path := paths[max(rnd.IntN(len(paths)), rnd.IntN(len(paths)))]
	data := r.read(path)
	at := rnd.IntN(len(bytes.TrimRight(data, "\x00")))
	if batches := slices.Collect(batchesIn(data)); len(batches) > 0 && rnd.IntN(3) > 0 {
		at = len(slices.Concat(batches[:rnd.IntN(len(batches))]...)) + []int{0, 6, inBaseOffset, inLength, inEpoch, inEpoch + 1}[rnd.IntN(6)]
	}
	what := "flipped a bit of"
	switch rnd.IntN(5) {
	case 0:
		what = "cut"
		data = data[:at]
	case 1:
		what = "zeroed"
		clear(data[at:min(at+128, len(data))])
	default:
		data[at] ^= 1 << rnd.IntN(8)
	}
	r.change(path, func([]byte) []byte { return data })
	return fmt.Sprintf("%s %s at %d", what, path, at)
}

func inBubble(t *testing.T, name string, f func(t *testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}

func TestThreeDamagedReplicasHealEachOther(t *testing.T) {
	for _, isCompacted := range []bool{false, true} {
		inBubble(t, fmt.Sprint("compacted=", isCompacted), func(t *testing.T) {
			h := plainScript(t, 30)
			var all []*testReplica
			for i := range 3 {
				r := newTestReplica(t, int32(700+200*i))
				r.options.Config.Compact = isCompacted
				r.follow(h.batches)
				for _, offset := range []int64{10, 11, 12} { // each offset is intact on one replica only
					if offset != int64(10+i) {
						r.flip(offset, inRecords, 1)
					}
				}
				r.scrubAll()
				all = append(all, r)
			}
			for i, r := range all {
				must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(slices.Delete(slices.Clone(all), i, i+1)...)}))
				checkHealed(t, r, h)
				if saved := slices.Concat(r.aside...); len(saved) != 2*len(h.batches[10]) {
					t.Errorf("replica %d has set %d bytes aside, want its two damaged batches", i, len(saved))
				}
			}
		})
	}
}

// A broker that does not check what it sends must not bring its damage here.
func TestRepairRefusesWrongOffers(t *testing.T) {
	for name, at := range map[string]int{"records": inRecords, "leader epoch": inEpoch, "base offset": inBaseOffset} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, 12)
			r := newTestReplica(t, 5000)
			r.follow(h.batches)
			r.flip(4, inRecords, 1)
			r.scrubAll()
			wrong := h.content()
			wrong[len(slices.Concat(h.batches[:4]...))+at] ^= 2
			must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(wrong, h.content())}))
			checkHealed(t, r, h)
		})
	}
}

// Each replica of a compacted log is consistent in itself, but a mixture of two would bring a deleted record back.
func TestCompactedLogIsFetchedAsAWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 30)
		r := newTestReplica(t, 700)
		r.options.Config.Compact = true
		r.follow(h.batches)
		const deleted, tombstone = 2, 20
		r.flip(tombstone, inRecords, 1)
		r.scrubAll()
		h.batches = slices.Delete(slices.Delete(h.batches, tombstone, tombstone+1), deleted, deleted+1)
		h.kept = h.batches
		r.Compactor.ResetCleanedOffset(10)
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(h.content())}))
		checkHealed(t, r, h)
		if cleaned := r.Compactor.CleanedOffset(); cleaned != notCleaned {
			t.Errorf("the repaired log counts as compacted below %d", cleaned)
		}
	})
}

func anyOffsets(_, _ int64) bool { return true }

func TestSilenceIsNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestReplica(t, 5000)
		r.follow(plainScript(t, 12).batches)
		r.flip(4, inRecords, 1)
		r.scrubAll()
		err := r.Repair(t.Context(), RepairOptions{
			Replicas: func(int64) iter.Seq2[Offer, error] {
				return func(yield func(Offer, error) bool) { yield(Offer{}, ErrReplicaAbsent) }
			},
			MayGiveUp: anyOffsets,
			GiveUp:    func(from, _ int64) error { return fmt.Errorf("offset %d is given up", from) },
		})
		if _, readErr := r.consume(1000); !errors.Is(err, ErrReplicaAbsent) || !errors.Is(readErr, kerr.KafkaStorageError) {
			t.Errorf("the repair returns %v, and a read %v; want both to wait", err, readErr)
		}
	})
}

// Only the batches that no replica has are given up. Transactions keep their outcome, even if their markers are among them.
func TestSkipGivesUpExactlyTheLostBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 2)
		h.write(1)
		h.write(2)
		h.plain(3)      // 4 to 6
		h.end(1, true)  // 7
		h.end(2, false) // 8
		h.plain(1)      // 9
		h.write(1)
		h.write(2)
		h.end(1, false)
		h.end(2, true)
		r, other := newTestReplica(t, 5000), newTestReplica(t, 5000)
		r.follow(h.batches)
		other.follow(h.batches)
		for _, offset := range []int64{4, 7, 8, 9} {
			r.flip(offset, inRecords, 1)
			if offset != 9 {
				other.flip(offset, inRecords, 1)
			}
		}
		r.scrubAll()
		err := r.Repair(t.Context(), RepairOptions{Replicas: donating(other)})
		if _, readErr := r.consume(1000); !errors.Is(err, ErrUnrepairable) || !errors.Is(readErr, kerr.CorruptMessage) {
			t.Fatalf("the repair returns %v, and a read %v; want both to fail for good", err, readErr)
		}

		var lost []offsetRange
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(other), MayGiveUp: anyOffsets, GiveUp: func(from, to int64) error {
			lost = append(lost, offsetRange{from, to})
			return nil
		}}))
		must(t, other.Repair(t.Context(), RepairOptions{Replicas: donating(r)}))
		want := []int64{0, 1, 2, 9, 11}
		for _, healed := range []*testReplica{r, other} {
			healed.kill()()
			if kept, err := healed.consume(1000); err != nil || !slices.Equal(baseOffsets(kept), want) || healed.LastStableOffset() != h.next {
				t.Errorf("a consumer gets %v and %v below %d, want %v", baseOffsets(kept), err, healed.LastStableOffset(), want)
			}
		}
		last := r.reports[len(r.reports)-1]
		if !slices.Equal(lost, []offsetRange{{4, 9}}) || last.State != replicastatus.DamageSkipped || !bytes.Equal(r.content(), other.content()) {
			t.Errorf("%v are lost with the report %+v; want offsets 4 to 8, and equal logs", lost, last)
		}
	})
}

// Without another replica, damage outside of the batches still heals, and so does a leader epoch.
func TestSingleReplicaHealsWhatItCan(t *testing.T) {
	flipLast := func(suffix string, fromEnd int) func(*testReplica) {
		return func(r *testReplica) {
			r.change(r.files(suffix)[0], func(data []byte) []byte {
				data[len(data)-fromEnd] ^= 1
				return data
			})
		}
	}
	for name, damage := range map[string]func(*testReplica){
		"offset index": flipLast(indexSuffix, 1),
		"time index":   flipLast(timeSuffix, 5),
		"txn index":    flipLast(txnSuffix, 25),
		"list of epochs": func(r *testReplica) {
			r.change(r.files(epochsFile)[0], func([]byte) []byte { return []byte("0\n1\n1 0\n") })
		},
		"epoch of batch": func(r *testReplica) { r.flip(5, inEpoch, 4) },
	} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, 3)
			h.write(2)
			h.end(2, false)
			for range 20 {
				h.epoch = 1 + int32(h.next/12)
				h.plain(1)
			}
			r := newTestReplica(t, 900)
			r.follow(h.batches)
			start := r.stop()
			damage(r)
			start()
			if r.scrubAll(); !r.Damaged() {
				t.Fatal("the damage is not found")
			}
			must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating()}))
			checkHealed(t, r, h)
		})
	}
}

func TestMissingSegmentIsRepaired(t *testing.T) {
	for name, stop := range map[string]func(*testReplica) func(){"clean stop": (*testReplica).stop, "kill": (*testReplica).kill} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, 40)
			r := newTestReplica(t, 700)
			r.follow(h.batches)
			start := stop(r)
			must(t, r.disk.Remove(r.files(logSuffix)[2]))
			start()
			if kept, err := r.consume(1000); !errors.Is(err, ErrDamaged) {
				t.Fatalf("a consumer gets %v and %v, want an error at the missing segment", baseOffsets(kept), err)
			}
			must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(h.content())}))
			checkHealed(t, r, h)
		})
	}
}

// A zeroed sector can end inside a base offset. That batch has the right checksum, and must not move to another offset.
func TestZeroedBaseOffsetIsNotServed(t *testing.T) {
	for _, isCompacted := range []bool{false, true} {
		inBubble(t, fmt.Sprint("compacted=", isCompacted), func(t *testing.T) {
			h := &script{t: t, epoch: 1}
			h.plain(1)
			h.plain(256)
			builder := record.NewBuilder()
			for size := 0; (len(h.content())+builder.Size())%sectorSize != sectorSize-inBaseOffset; size++ {
				builder.Reset()
				builder.Append(h.now(), nil, make([]byte, size))
			}
			padding, err := builder.Build()
			must(t, err)
			h.add(padding)
			end := len(h.content()) + inBaseOffset // all but the last byte of offset 258
			h.plain(1)
			h.plain(1)
			r := newTestReplica(t, 50_000)
			r.options.Config.Compact = isCompacted
			r.follow(h.batches)
			r.change(r.files(logSuffix)[0], func(data []byte) []byte {
				clear(data[len(h.batches[0]):end])
				return data
			})
			if r.scrubAll(); len(r.Damage()) != 1 || r.Damage()[0].From != 1 || r.Damage()[0].To != 259 {
				t.Errorf("the damage is %+v, want the offsets 1 to 258", r.Damage())
			}
		})
	}
}

// A replica outside of the ISR confirms a batch against an older list of epochs.
func TestBatchKeepsAnEpochThatAnotherReplicaConfirms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 3)
		h.epoch++
		h.plain(1)
		r := newTestReplica(t, 5000)
		r.follow(h.batches)
		start := r.stop()
		r.change(r.files(epochsFile)[0], func([]byte) []byte { return []byte("0\n1\n1 0\n") })
		start()
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(h.content())}))
		checkHealed(t, r, h)
	})
}

func TestOnlyBatchWithAnImpossibleEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 1)
		r, donor := newTestReplica(t, 5000), newTestReplica(t, 5000)
		r.follow(h.batches)
		donor.follow(h.batches)
		start := r.kill()
		r.flip(0, inEpoch, 0x80)
		start()
		r.Checker().DistrustEpochsAbove(h.epoch)
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
		checkHealed(t, r, h)
	})
}

// The empty batch at the end of a compacted segment must not get its epoch from the list that is being repaired.
func TestWrongEpochBeginsInAHole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 8)
		h.epoch++
		h.plain(1)
		r, donor := newTestReplica(t, 4*int32(len(h.batches[0]))), newTestReplica(t, 5000)
		r.options.Config.Compact = true
		donor.options.Config.Compact = true
		r.follow(h.batches)
		h.batches = slices.Delete(h.batches, 1, 4)
		h.kept = h.batches
		donor.follow(h.batches)
		start := r.stop()
		r.change(r.files(epochsFile)[0], func([]byte) []byte { return []byte("0\n2\n1 0\n2 2\n") })
		start()
		r.scrubAll()
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
		checkHealed(t, r, h)
	})
}

// A record can contain a whole batch. The search for the end of damage must not take it for the next one.
func TestBatchInsideDamagedRecordIsNotServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 2)
		inner := batchOf(t, 1, 5)
		inner.SetBaseOffset(2)
		inner.SetLeaderEpoch(1)
		builder := record.NewBuilder()
		builder.Append(h.now(), nil, inner)
		outer, err := builder.Build()
		must(t, err)
		h.add(outer)
		h.plain(1)
		r := newTestReplica(t, 5000)
		r.follow(h.batches)
		r.flip(2, inLength, 1)
		if r.scrubAll(); len(r.Damage()) != 1 || r.Damage()[0].From != 2 || r.Damage()[0].To != 3 {
			t.Errorf("the damage is %+v, want offset 2", r.Damage())
		}
	})
}

// The power fails at each step of a repair.
func TestRepairSurvivesPowerLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := randomScript(t, rand.New(rand.NewPCG(1, 1)), false)
		r := newTestReplica(t, 2000)
		r.follow(h.batches)
		start := r.stop()
		r.flip(h.batches[len(h.batches)-3].BaseOffset(), inRecords, 1)
		start()
		r.scrubAll()
		rnd := rand.New(rand.NewPCG(2, 2))
		var crashed []*vfstest.Mem
		watched := vfstest.NewFaults(r.disk)
		r.options.FS = watched
		r.kill()()
		r.scrubAll()
		watched.Inject(func(vfstest.Call) error {
			crashed = append(crashed, r.disk.Crash(rnd))
			return nil
		})
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(h.content())}))
		if len(crashed) < 20 {
			t.Fatalf("only %d crash points", len(crashed))
		}
		for _, disk := range crashed {
			after := &testReplica{t: t, disk: disk, options: r.options}
			after.options.FS = disk
			after.options.RecoveryPoint, after.options.HighWatermark = h.next, h.next
			after.Log = mustOpen(t, after.options)
			after.scrubAll()
			must(t, after.Repair(t.Context(), RepairOptions{Replicas: offering(h.content())}))
			after.catchUp(h.batches)
			checkHealed(t, after, h)
		}
	})
}

func TestUploadAndMoveStopAtDamage(t *testing.T) {
	for name, at := range map[string]int{"records": inRecords, "leader epoch": inEpoch, "base offset": inBaseOffset} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, 30)
			r, target := newTestReplica(t, 900), newTestReplica(t, 900)
			r.follow(h.batches)
			r.flip(4, at, 2)
			files, err := r.Tier.Open(0)
			must(t, err)
			defer files.Release()
			if err := files.Verify(func() {}); !errors.Is(err, ErrDamaged) {
				t.Errorf("the check of an upload returns %v", err)
			}
			move, err := r.BeginTransfer(target.Log)
			must(t, err)
			transferAll := func() error {
				for {
					if _, done, err := move.Next(1000); done || err != nil {
						return err
					}
				}
			}
			if err := transferAll(); !errors.Is(err, ErrDamaged) || target.EndOffset() != 4 {
				t.Errorf("the move ends at %d with %v, want it to stop at 4", target.EndOffset(), err)
			}
			must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(h.content())}))
			must(t, transferAll())
			checkHealed(t, target, h)
		})
	}
}

// After a power failure, damage ends the log as a torn write does. Committed records that follow it are kept for the operator.
func TestCommittedRecordsAfterATornBatchAreSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 8)
		r := newTestReplica(t, 5000)
		r.follow(h.batches)
		r.Abandon()
		r.flip(3, inRecords, 1)
		r.options.HighWatermark = h.next
		r.Log = mustOpen(t, r.options)
		if saved := slices.Concat(r.aside...); r.EndOffset() != 3 || len(r.reports) > 0 || !bytes.HasSuffix(saved, slices.Concat(h.batches[4:]...)) {
			t.Errorf("the log ends at %d, %d bytes are set aside, and the reports are %+v", r.EndOffset(), len(saved), r.reports)
		}
	})
}

// A sector that the disk cannot read is damage like any other.
func TestUnreadableSectorIsRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 200)
		r := newTestReplica(t, 100_000)
		r.options.FS = badSector{r.disk}
		r.kill()()
		r.follow(h.batches)
		r.scrubAll()
		if found := r.Damage(); len(found) != 1 || found[0].From < 40 || found[0].To > 150 {
			t.Fatalf("the damage is %+v, want that of one block", found)
		}
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(h.content())}))
		if r.Damaged() || !bytes.Equal(r.content(), h.content()) {
			t.Errorf("the log differs after its repair, and has the damage %+v", r.Damage())
		}
	})
}

// badSector cannot read the second block of any file from the disk.
type badSector struct{ vfs.FS }

func (b badSector) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := b.FS.OpenFile(name, flag, perm)
	if err == nil && flag&vfs.Uncached != 0 {
		f = badSectorFile{f}
	}
	return f, err
}

type badSectorFile struct{ vfs.File }

func (f badSectorFile) ReadAt(p []byte, off int64) (int, error) {
	if off < 2*blockSize && off+int64(len(p)) > blockSize {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, off)
}
