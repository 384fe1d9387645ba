package storage

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestProgress(t *testing.T) {
	var p writeMonitor
	const timeout = 30 * time.Second
	now := time.Now()
	expect := func(after time.Duration, changed, hangs, stalled bool) {
		t.Helper()
		now = now.Add(after)
		if p.update(now, timeout) != changed || p.hanging.Load() != hangs || p.stalled.Load() != stalled {
			t.Errorf("hangs %v, stalled %v; want %v, %v", p.hanging.Load(), p.stalled.Load(), hangs, stalled)
		}
	}
	expect(0, false, false, false)
	expect(time.Hour, false, false, false) // nothing is to be written
	begun := p.begin()
	expect(slowWrite, false, false, false) // it may have begun a moment ago
	expect(slowWrite-1, false, false, false)
	expect(1, false, true, false)
	other := p.begin()
	p.end(other)
	expect(0, false, false, false) // it is slow, and does not hang
	expect(timeout-1, false, true, false)
	expect(1, true, true, true)
	p.end(begun)
	expect(recoveryTime-1, false, false, true)
	expect(1, true, false, false)
}

// The tests of disks that hang use real time. They cannot use a synctest bubble: a goroutine that waits for a mutex
// stops the bubble's clock.

// A disk that hangs delays only its own writes. After a while other brokers should lead, until
// it responds again.
func TestHungDirectoryDelaysOnlyItself(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for five seconds")
	}
	faults := vfstest.NewFaults(vfstest.NewMem())
	defer faults.Resume()
	type stall struct {
		dir        string
		stalled    bool
		partitions []protocol.TopicPartition
	}
	stalls := make(chan stall, 10)
	cfg := kafkaIntervals("/a", "/b")
	cfg.StallTimeout = 2 * time.Second
	s := started(t, cfg, faults, func(s *Store) {
		s.Monitor.OnStall(func(dir string, stalled bool, partitions []protocol.TopicPartition) {
			slices.SortFunc(partitions, protocol.TopicPartition.Compare)
			stalls <- stall{dir, stalled, partitions}
		})
	})
	defer stop(t, s)
	defer faults.Resume()
	var logs []*commitlog.Log
	for i := range int32(4) { // 0 and 2 in /a
		log := mustCreate(t, s, tp("t", i))
		fill(t, log, 2)
		logs = append(logs, log)
	}

	faults.Hang(vfstest.HangChanges("/a"))
	hung := make(chan error, 1)
	go func() { hung <- appendOne(logs[0]) }()
	poll.Until(t, "one write hangs", func() bool { return faults.Hung() > 0 })

	others := make(chan struct{}) // what does not need /a
	go func() {
		defer close(others)
		if err := appendOne(logs[1]); err != nil {
			t.Errorf("append to the other directory: %v", err)
		}
		// Requests for several partitions can still use the offsets of the log that hangs.
		logs[0].AdvanceHighWatermark(1)
		logs[0].Metadata.EndOffsetForEpoch(0)
		if logs[0].HighWatermark() != 1 || logs[0].Metadata.TopicID().IsZero() {
			t.Errorf("the log that hangs has high watermark %d and topic id %v, want 1 and its id", logs[0].HighWatermark(), logs[0].Metadata.TopicID())
		}
		poll.Until(t, "it is known", logs[0].Disk().Hangs)
		if log, err := s.Create(tp("new", 0), protocol.TopicID{1}, smallTopic(), true); err != nil || log.Dir() != "/b/new-0" {
			t.Errorf("creation of a new partition: error %v, want it in /b", err)
		}
		if err := s.Delete(tp("new", 0)); err != nil {
			t.Errorf("delete: %v", err)
		}
		for _, info := range s.Dirs() {
			if info.Err != nil || len(info.Partitions) != 2 {
				t.Errorf("directory %+v, want no error and two partitions", info)
			}
		}
		want := []protocol.TopicPartition{tp("t", 0), tp("t", 2)}
		if got := <-stalls; got.dir != "/a" || !got.stalled || !slices.Equal(got.partitions, want) || !logs[0].Disk().Stalled() || logs[1].Disk().Hangs() {
			t.Errorf("reported %+v, want /a as stalled with %v", got, want)
		}
	}()
	select {
	case <-others:
	case <-time.After(time.Minute):
		t.Fatal("other calls wait for the directory that hangs")
	}
	if len(hung) != 0 {
		t.Errorf("the append to the hanging disk returned %v", <-hung)
	}

	faults.Resume()
	if err := <-hung; err != nil {
		t.Errorf("append after the disk responds again: %v", err)
	}
	if got := <-stalls; got.dir != "/a" || got.stalled || logs[0].Disk().Stalled() {
		t.Errorf("reported %+v, want /a as working again", got)
	}
	if err := appendOne(logs[2]); err != nil {
		t.Error(err)
	}
}

// A stop ends within a bounded time, returns an error for the directory that hangs, and closes
// the others cleanly.
func TestStopDoesNotWaitForHungDirectory(t *testing.T) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	defer faults.Resume() // end the operations that still hang
	s := started(t, kafkaIntervals("/a", "/b"), faults)
	s.stopStallTimeout = 100 * time.Millisecond
	for i := range int32(2) {
		fill(t, mustCreate(t, s, tp("t", i)), 2)
	}
	faults.Hang(vfstest.HangChanges("/a"))
	stopped := make(chan error, 1)
	go func() { stopped <- s.Stop(context.Background()) }()
	select {
	case err := <-stopped:
		if err == nil || !strings.Contains(err.Error(), "/a completes no write") || strings.Contains(err.Error(), "/b") {
			t.Errorf("Stop returned %v, want an error that names only /a", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("Stop waits for a disk that hangs")
	}
	if exists(t, faults, "/a/"+cleanShutdownFile) || !exists(t, faults, "/b/"+cleanShutdownFile) {
		t.Errorf("clean-shutdown markers: /a %v, /b %v; want only /b", exists(t, faults, "/a/"+cleanShutdownFile), exists(t, faults, "/b/"+cleanShutdownFile))
	}
}

// Records that wait for a disk take memory that all clients share.
func TestWaitingRecordsAreBounded(t *testing.T) {
	d := newDirectory("/a", vfstest.NewMem(), 0, nil, nil)
	if err := d.BeginAppend(2 * defaultAppendBytes); err != nil {
		t.Errorf("one that is large, alone: %v", err)
	}
	waited := make(chan error)
	go func() { waited <- d.BeginAppend(1) }()
	select {
	case err := <-waited:
		t.Errorf("an append above the limit did not wait, error %v", err)
	case <-time.After(4 * appendRetryDelay):
	}
	d.EndAppend(2 * defaultAppendBytes)
	if err := <-waited; err != nil {
		t.Error(err)
	}
	if err := d.BeginAppend(defaultAppendBytes - 1); err != nil {
		t.Error(err)
	}
	d.writes.hanging.Store(true)
	if err := d.BeginAppend(1); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("an append above the limit of a disk that hangs: error %v, want KafkaStorageError", err)
	}
	d.EndAppend(1)
	if err := d.BeginAppend(1); err != nil {
		t.Error(err)
	}
}

// No more than maxPendingWrites operations wait for a disk, and each of the others gets its turn.
func TestPendingWritesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writes = 3*maxPendingWrites + 1
		s := mustOpen(t, vfstest.NewMem(), "/a")
		defer stop(t, s)
		p := &s.Directories[0].writes
		_, before := p.slots.count()
		for range writes {
			go func() {
				w := p.begin()
				time.Sleep(time.Millisecond)
				p.end(w)
			}()
		}
		for round, want := range []int64{maxPendingWrites, maxPendingWrites, maxPendingWrites, 1, 0} {
			synctest.Wait()
			if pending, _ := p.slots.count(); pending != want {
				t.Errorf("round %d has %d pending writes, want %d", round, pending, want)
			}
			time.Sleep(time.Millisecond)
		}
		_, ended := p.slots.count()
		if usage := s.Budgets()[0]; ended-before != writes || usage.Full < writes-maxPendingWrites {
			t.Errorf("%d writes have ended, and the budget is %+v; want %d, most of them after a wait", ended-before, usage, writes)
		}
	})
}
