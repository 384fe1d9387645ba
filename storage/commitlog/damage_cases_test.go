package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file has damage that needs a rare order of events, so that random tests seldom meet it.

// The search for a new record must not stop at an old batch that claims its offset.
func TestOldHeaderOnTheWayToTheNewest(t *testing.T) {
	for name, at := range map[string]int{"base offset": inBaseOffset, "last offset": inLastOffset, "length": inLength - 1} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, 2*tailLength)
			r := newTestReplica(t, 1<<20)
			r.options.Config.IndexIntervalBytes = 1 << 20
			r.follow(h.batches[:3])
			r.flip(1, at, 0x40)
			for _, b := range h.batches[3:] {
				_, err := r.AppendAsFollower(b, math.MaxInt32)
				must(t, err)
			}
			r.AdvanceHighWatermark(h.next)
			got, _, err := r.fetch(4, 1)
			if err != nil || !slices.Equal(got, h.batches[4]) {
				t.Errorf("a read of offset 4 returns the batches %v: %v", baseOffsets(slices.Collect(batchesIn(got))), err)
			}
		})
	}
}

func TestAbortedTransactionBeyondTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 1)
		h.write(1)
		h.end(1, false)
		r := newTestReplica(t, 5000)
		r.follow(h.batches)
		start := r.stop()
		r.change(r.files(txnSuffix)[0], func(entry []byte) []byte {
			const inMarkerOffset = 19
			entry[inMarkerOffset] ^= 8
			return entry
		})
		start()
		loadedEnd := h.next
		h.write(1)
		h.end(1, true)
		r.follow(h.batches[loadedEnd:])
		if _, aborted, err := r.fetch(loadedEnd, 1000); err != nil || len(aborted) > 0 {
			t.Errorf("the committed transaction comes with the aborted ones %+v: %v", aborted, err)
		}
	})
}

func TestImpossibleEpochInTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 3)
		h.epoch++
		h.plain(1)
		r := newTestReplica(t, 5000)
		r.follow(h.batches)
		start := r.stop()
		r.change(r.files(epochsFile)[0], func([]byte) []byte { return []byte("0\n2\n1 0\n6 3\n") })
		start()
		r.Checker().DistrustEpochsAbove(h.epoch)
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering()}))
		checkHealed(t, r, h)
	})
}

func TestLaterEpochAtTheEndOfASegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 6)
		r := newTestReplica(t, 3*int32(len(h.batches[0])))
		r.follow(h.batches)
		r.Abandon()
		r.flip(2, inEpoch, 4)
		o := r.options
		o.KeptWrites = true
		r.Log = mustOpen(t, o)
		r.AdvanceHighWatermark(h.next)
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(h.content())}))
		checkHealed(t, r, h)
	})
}

// The partition has reached the wrong epoch of the last batch. Only the leader's next batch shows that it came later.
func TestNextBatchRefutesTheEpochOfTheLast(t *testing.T) {
	for name, beginsEpoch := range map[string]int32{"the batch continues an epoch": 0, "the batch begins an epoch": 1} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, 2)
			h.epoch += beginsEpoch
			h.plain(1)
			r, donor := newTestReplica(t, 5000), newTestReplica(t, 5000)
			r.follow(h.batches[:2])
			older := r.read(r.files(epochsFile)[0])
			r.follow(h.batches[2:])
			start := r.killAt(0)
			r.change(r.files(epochsFile)[0], func([]byte) []byte { return older })
			r.flip(2, inEpoch, 4)
			start()
			h.epoch++
			h.plain(1)
			h.epoch += 8
			h.plain(1)
			donor.follow(h.batches)
			r.Checker().DistrustEpochsAbove(h.epoch)
			r.follow(h.batches[3:])
			r.scrubAll()
			must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
			checkHealed(t, r, h)
		})
	}
}

// Followers cannot learn the high watermark from a leader whose list of epochs is wrong, so its repair must not wait for that.
func TestContradictionAboveTheOthersHighWatermarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 3)
		h.epoch++
		h.plain(1)
		h.plain(1)
		r := newTestReplica(t, 5000)
		r.follow(h.batches)
		start := r.stop()
		r.change(r.files(epochsFile)[0], func([]byte) []byte { return []byte("0\n1\n1 0\n") })
		start()
		r.scrubAll()
		lagging := func(int64) iter.Seq2[Offer, error] {
			return func(yield func(Offer, error) bool) { yield(Offer{}, ErrNotCommitted) }
		}
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: lagging}))
		checkHealed(t, r, h)
	})
}

// The last batch is not committed, and the leader has others there. The follower must keep it until it truncates.
func TestContradictionInADivergingEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, leaders := plainScript(t, 2), plainScript(t, 2)
		own.epoch = 2
		own.plain(3)
		leaders.epoch = 3
		leaders.plain(2)
		leaders.plain(2)
		r, donor := newTestReplica(t, 5000), newTestReplica(t, 5000)
		donor.follow(leaders.batches)
		r.follow(own.batches[:2])
		_, err := r.AppendAsFollower(own.batches[2], math.MaxInt32)
		must(t, err)
		start := r.stop()
		r.change(r.files(epochsFile)[0], func([]byte) []byte { return []byte("0\n1\n1 0\n") })
		start()
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
		if r.Damaged() || r.EndOffset() != own.next || r.Metadata.EpochAt(2) == leaders.epoch {
			t.Errorf("the log ends at %d in epoch %d, with the damage %+v", r.EndOffset(), r.Metadata.EpochAt(2), r.Damage())
		}
	})
}

// An older list lacks two epochs. Another replica confirms the first, and nobody else has the only batch of the second.
func TestLastBatchKeepsItsEpochIfTheListIsRefuted(t *testing.T) {
	for name, segmentBytes := range map[string]int32{"one segment": 5000, "a segment for each batch": 100} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, 2)
			first := h.epoch
			h.epoch++
			h.plain(1)
			r, donor := newTestReplica(t, segmentBytes), newTestReplica(t, 5000)
			donor.follow(h.batches)
			h.epoch++
			h.plain(1)
			r.follow(h.batches)
			start := r.stop()
			r.change(r.files(epochsFile)[0], func([]byte) []byte { return fmt.Appendf(nil, "0\n1\n%d 0\n", first) })
			start()
			must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
			if !bytes.Equal(r.content(), h.content()) || r.Metadata.EpochAt(h.next-1) != h.epoch {
				t.Errorf("the last batch has epoch %d in the list, want %d, or the log has changed", r.Metadata.EpochAt(h.next-1), h.epoch)
			}
		})
	}
}

// Only the list of a compacted log is wrong. The other replica is not in sync, and has nothing to say about the holes.
func TestOlderListAndHolesBesideTheBatches(t *testing.T) {
	for name, donorEnd := range map[string]int{"the donor ends before a batch": 3, "after a batch": 5, "in a later epoch": 8} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, 1)
			first := h.epoch
			for _, batches := range []int{5, 3} {
				h.epoch++
				for range batches {
					h.plain(1)
				}
			}
			donor := slices.Concat(h.batches[:donorEnd]...)
			h.batches = []record.Batch{h.batches[0], h.batches[4], h.batches[7], h.batches[8]}
			r := newTestReplica(t, 5000)
			r.options.Config.Compact = true
			r.follow(h.batches)
			start := r.stop()
			r.change(r.files(epochsFile)[0], func([]byte) []byte { return fmt.Appendf(nil, "0\n1\n%d 0\n", first) })
			start()
			r.scrubAll()
			must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(donor)}))
			r.scrubAll()
			for _, b := range h.batches {
				if !bytes.Contains(r.content(), b) || r.Metadata.EpochAt(b.BaseOffset()) != b.LeaderEpoch() || r.Damaged() {
					t.Errorf("offset %d has changed or has another epoch in the list, or there is damage: %+v", b.BaseOffset(), r.Damage())
				}
			}
		})
	}
}

// An older segment brings back records that a truncation had removed, and one of them is damaged. No repair can replace it. So
// the list must show where the log diverges.
func TestOlderSegmentWithADamagedDivergingEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		older, leaders := plainScript(t, 2), plainScript(t, 2)
		fork := older.next
		for range 3 {
			older.plain(1)
		}
		leaders.epoch += 2
		leaders.plain(4)
		r, donor := newTestReplica(t, 5000), newTestReplica(t, 5000)
		donor.follow(leaders.batches)
		r.follow(leaders.batches)
		start := r.stop()
		r.change(r.files(logSuffix)[0], func([]byte) []byte { return older.content() })
		r.flip(fork+1, inRecords, 1)
		start()
		if err := r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}); !errors.Is(err, ErrUnrepairable) {
			t.Fatalf("the repair returns %v", err)
		}
		if epoch, err := r.Metadata.EpochAt(fork), r.Checker().VerifyEpochs(fork); epoch != older.epoch || err != nil {
			t.Fatalf("the list has epoch %d, want %d; its check returns %v", epoch, older.epoch, err)
		}
		must(t, r.TruncateTo(fork))
		r.catchUp(leaders.batches)
		checkHealed(t, r, leaders)
	})
}

// Compaction could explain the early end of this segment. Only its time index knows better, and the recovery builds that anew.
func TestRecoveryNoticesACutSegmentOfACompactedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 20)
		r, donor := newTestReplica(t, 500), newTestReplica(t, 5000)
		r.options.Config.Compact = true
		r.stop()()
		donor.follow(h.batches)
		r.follow(h.batches)
		start := r.killAt(0)
		r.change(r.files(logSuffix)[1], func(data []byte) []byte { return slices.Collect(batchesIn(data))[0] })
		start()
		if !r.Damaged() {
			t.Fatal("the recovery has found no damage")
		}
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
		checkHealed(t, r, h)
	})
}

// The recovery of an early segment must not hide the last one from its own recovery.
func TestDamagedIndexAndDamagedEndAfterACleanStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 20)
		r := newTestReplica(t, 500)
		r.follow(h.batches)
		start := r.stop()
		must(t, r.disk.Remove(r.files(indexSuffix)[0]))
		r.flip(h.next-1, inLength-1, 1)
		start()
		r.catchUp(h.batches)
		checkHealed(t, r, h)
	})
}

// The marker lies behind damage, and the transaction index has lost its entry.
func TestAbortedRecordsStayHiddenIfTheirMarkerCannotBeReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 0)
		h.write(7)
		h.plain(1)
		h.plain(1)
		h.end(7, false)
		r, donor := newTestReplica(t, 5000), newTestReplica(t, 5000)
		donor.follow(h.batches)
		r.follow(h.batches)
		start := r.stop()
		r.change(r.files(txnSuffix)[0], func([]byte) []byte { return nil })
		r.flip(1, inRecords, 1)
		start()
		if kept, err := r.consume(1000); len(kept) > 0 || !errors.Is(err, ErrDamaged) {
			t.Fatalf("a consumer gets %v and %v", baseOffsets(kept), err)
		}
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
		checkHealed(t, r, h)
	})
}

// The start collects the epochs from the batches, and so misses the beginning of the second one.
func TestEpochBeginsInDamageAndTheListIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 2)
		h.epoch++
		for range 12 {
			h.plain(1)
		}
		r, donor := newTestReplica(t, 500), newTestReplica(t, 5000)
		donor.follow(h.batches)
		r.follow(h.batches)
		start := r.stop()
		r.change(r.files(epochsFile)[0], func([]byte) []byte { return []byte("?") })
		r.change(r.files(logSuffix)[0], func(data []byte) []byte { return data[:len(h.batches[0])+len(h.batches[1])] })
		start()
		r.scrubAll()
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
		checkHealed(t, r, h)
	})
}

// A power failure can take the list of a young log. The start then collects the epochs from the batches, and one of them is wrong.
func TestLaterEpochInABatchAndTheListIsLost(t *testing.T) {
	for offset := range int64(5) {
		inBubble(t, fmt.Sprint("offset ", offset), func(t *testing.T) {
			h := plainScript(t, 3)
			h.epoch++
			for range 3 {
				h.plain(1)
			}
			r, donor := newTestReplica(t, 5000), newTestReplica(t, 5000)
			donor.follow(h.batches)
			r.follow(h.batches)
			start := r.killAt(0)
			must(t, r.disk.Remove(r.files(epochsFile)[0]))
			r.flip(offset, inEpoch, 0x40)
			start()
			must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
			checkHealed(t, r, h)
		})
	}
}

// A power failure takes the last batches of a segment, and the batch before them has a higher base offset. It may then end exactly at
// the high watermark, or where the next segment begins.
func TestHigherBaseOffsetBeforeALostEnd(t *testing.T) {
	for name, batches := range map[string]struct{ all, inFirstSegment int }{
		"at the high watermark":   {7, 7},
		"at the next segment":     {8, 7},
		"before the next segment": {9, 8},
	} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, batches.all)
			size := len(h.batches[0])
			r := newTestReplica(t, int32(batches.inFirstSegment*size))
			r.follow(h.batches)
			r.Abandon()
			r.change(r.files(logSuffix)[0], func(data []byte) []byte { return data[:3*size] })
			r.flip(2, inBaseOffset, 4) // the batch now ends at 7
			o := r.options
			o.HighWatermark = h.next
			r.Log = mustOpen(t, o)
			r.catchUp(h.batches)
			checkHealed(t, r, h)
		})
	}
}

// The recovery reads only the headers below the recovery point. One of them lets the last batch reach past that point.
func TestLastBatchReachesPastTheRecoveryPoint(t *testing.T) {
	for name, at := range map[string]int{"base offset": inBaseOffset, "last offset": inLastOffset} {
		inBubble(t, name, func(t *testing.T) {
			h := plainScript(t, 2)
			h.plain(3)
			r := newTestReplica(t, 5000)
			r.follow(h.batches)
			r.stop()()
			start := r.kill()
			r.flip(2, at, 1)
			start()
			if r.EndOffset() > h.next {
				t.Fatalf("the log ends at %d instead of %d", r.EndOffset(), h.next)
			}
			r.catchUp(h.batches)
			checkHealed(t, r, h)
		})
	}
}

// The log is durable already, so no later sync writes the corrected list.
func TestImpossibleEpochStaysRepairedAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 3)
		r := newTestReplica(t, 5000)
		r.options.Config.Compact = true
		r.follow(h.batches)
		must(t, r.Flusher.Checkpoint())
		start := r.kill()
		must(t, r.disk.Remove(r.files(indexSuffix)[0])) // so the recovery reads the batches
		r.flip(2, inEpoch, 0x40)
		start()
		r.Checker().DistrustEpochsAbove(h.epoch)
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: offering(h.content())}))
		r.kill()()
		checkHealed(t, r, h)
	})
}

func TestScrubberFindsATimeEntryInAHoleBetweenItsSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestReplica(t, 5000)
		r.options.Config.Compact = true
		r.follow(slices.Delete(plainScript(t, 20).batches, 1, 10))
		start := r.stop()
		r.change(r.files(timeSuffix)[0], func(entries []byte) []byte {
			entries[timeEntrySize-1] = 5 // the first entry's offset
			entries[7]--                 // its timestamp
			return entries
		})
		start()
		for step := (ScrubStep{}); !step.Done; {
			var err error
			step, err = r.Checker().Scrub(step.Next, 1)
			must(t, err)
		}
		if !r.Damaged() {
			t.Error("the scrubber has found no damage")
		}
	})
}

func TestScrubberFindsTwoTimeEntriesForOneOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestReplica(t, 5000)
		r.follow(plainScript(t, 20).batches)
		start := r.stop()
		r.change(r.files(timeSuffix)[0], func(entries []byte) []byte {
			const inOffset = 8
			copy(entries[timeEntrySize+inOffset:], entries[inOffset:timeEntrySize])
			return entries
		})
		start()
		r.scrubAll()
		if !r.Damaged() {
			t.Error("the scrubber has found no damage")
		}
	})
}

// The recovery builds the indexes anew. The segment then looks like an empty one that Kafka's cleaner has left.
func TestEmptiedSegmentIsRepairedAfterARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := plainScript(t, 20)
		r, donor := newTestReplica(t, 500), newTestReplica(t, 5000)
		donor.follow(h.batches)
		r.follow(h.batches)
		start := r.killAt(0)
		r.change(r.files(logSuffix)[1], func([]byte) []byte { return nil })
		start()
		must(t, r.Repair(t.Context(), RepairOptions{Replicas: donating(donor)}))
		checkHealed(t, r, h)
	})
}

// The text ended with "g". One flipped bit has made that a "c", which stands for the same two bits as "Q".
func TestFlipInTheLastCharacterOfATopicID(t *testing.T) {
	id := protocol.TopicID{6: 0x40, 8: 0x80, 15: 2}
	stored := id
	stored[15] = 1
	if IsOtherTopic(stored, id) {
		t.Errorf("%v counts as another topic than %v", stored, id)
	}
}
