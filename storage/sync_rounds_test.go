package storage

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// heldFile is a file whose Sync waits for the test to give it a result.
type heldFile struct {
	vfs.File
	began    chan struct{}
	result   chan error
	returned chan error // what the caller has got
}

func (f *heldFile) Sync() error {
	f.began <- struct{}{}
	return <-f.result
}

func syncHeld(r *syncRounds) *heldFile {
	f := &heldFile{began: make(chan struct{}, 1), result: make(chan error), returned: make(chan error, 1)}
	go func() { f.returned <- r.sync(f) }()
	synctest.Wait()
	return f
}

func (f *heldFile) finish(t *testing.T, result error) {
	t.Helper()
	if len(f.began) != 1 || len(f.returned) != 0 {
		t.Fatalf("the sync began %d times and returned %d times, want it to be under way", len(f.began), len(f.returned))
	}
	f.result <- result
	synctest.Wait()
	if len(f.returned) == 0 {
		t.Fatal("the caller still waits after the sync of its file")
	}
	if got := <-f.returned; !errors.Is(got, result) {
		t.Errorf("the caller got %v, want %v", got, result)
	}
}

// Callers that come during a round share the next one. Each gets the result of its own file.
func TestSyncRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r syncRounds
		single, first := syncHeld(&r), syncHeld(&r)
		single.finish(t, nil)
		good, bad, slow := syncHeld(&r), syncHeld(&r), syncHeld(&r)
		if n := len(good.began) + len(bad.began) + len(slow.began); n != 0 {
			t.Errorf("%d syncs began during a round, want none", n)
		}
		first.finish(t, nil)
		bad.finish(t, vfstest.ErrInjected)
		good.finish(t, nil)

		next := syncHeld(&r)
		time.Sleep(slowRound)
		synctest.Wait()
		next.finish(t, nil)
		slow.finish(t, nil)
		if r.running || r.single {
			t.Errorf("after all syncs: running %v, single %v; want neither", r.running, r.single)
		}
	})
}

// A sync that may take long runs on its own, so that no round waits for it.
func TestOnlySmallSyncsJoinRounds(t *testing.T) {
	for _, c := range []struct {
		name    string
		written []int // before each sync
		joins   bool  // the last one
	}{
		{"0.log", []int{1, 1}, true},
		{"0.log", []int{maxSmallSync, maxSmallSync - 1}, true},
		{"0.log", []int{1, maxSmallSync}, false},
		{"0.log", []int{1}, false},
		{"0.index", []int{1, 1}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			faults := vfstest.NewFaults(vfstest.NewMem())
			s := mustOpen(t, faults, "/a")
			defer stop(t, s)
			watched := s.Directories[0].fs
			file, err := watched.OpenFile("/a/"+c.name, os.O_RDWR|os.O_CREATE, 0o644)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			writeAndSync := func(n int) {
				_, err := file.WriteAt(make([]byte, n), 0)
				if err := errors.Join(err, file.Sync()); err != nil {
					t.Error(err)
				}
			}
			last := len(c.written) - 1
			for _, n := range c.written[:last] {
				writeAndSync(n)
			}
			single, round := syncHeld(&watched.rounds), syncHeld(&watched.rounds)
			faults.Hang(func(call vfstest.Call) bool { return call.Op == vfstest.OpSync && strings.HasSuffix(call.Name, c.name) })
			go writeAndSync(c.written[last])
			synctest.Wait()
			if joined := faults.Hung() == 0; joined != c.joins {
				t.Errorf("%s after writes of %v bytes: the sync waits for a round: %v, want %v", c.name, c.written, joined, c.joins)
			}
			faults.Resume()
			single.finish(t, nil)
			round.finish(t, nil)
		})
	}
}
