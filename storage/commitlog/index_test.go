package commitlog

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// evenIndex returns an index with n entries for the offsets 1001, 1003, 1005… The last entries
// are only in memory.
func evenIndex(t *testing.T, n int) (*offsetIndex, *vfstest.Faults) {
	t.Helper()
	fsys := vfstest.NewFaults(vfstest.NewMem())
	must(t, fsys.MkdirAll("t-0", 0o755))
	x := &offsetIndex{}
	x.init(&logDir{cache: NewFileCache(8), fs: fsys, path: "t-0"}, 1000, 1<<20)
	must(t, x.create())
	for i := range int64(n) {
		must(t, x.add(1001+2*i, 100*i))
	}
	return x, fsys
}

// The result of a search does not depend on where the last one ended.
func TestIndexSearchesFromAnywhere(t *testing.T) {
	race.SkipSequential(t)
	const perBlock = blockSize / offsetEntrySize
	for _, n := range []int{0, 1, 2, perBlock / 8, perBlock - 1, perBlock, perBlock + 1, 3*perBlock + 7} {
		x, _ := evenIndex(t, n)
		check := func(n int) {
			t.Helper()
			near := []int{0, 1, n / 2, n - 1, n, n + perBlock, 1 << 20}
			for range 20 {
				near = append(near, rand.IntN(n+1))
			}
			for _, near := range near {
				for k := range n + 1 { // after k entries
					if x.lastFound.Store(int32(max(0, near))); near != 1<<20 {
						x.firsts.Store(nil)
					}
					at, position, err := x.lookup(1000 + 2*int64(k))
					want, from := int64(1000), int64(0)
					if k > 0 {
						want, from = 1001+2*int64(k-1), 100*int64(k-1)
					}
					if at != want || position != from || err != nil {
						t.Fatalf("%d entries: the search for %d from entry %d found offset %d at position %d, error %v; want %d at %d", n, k, near, at, position, err, want, from)
					}
				}
			}
		}
		check(n)
		must(t, x.flush())
		check(n)
		if n > 1 {
			must(t, x.truncate(1001+2*int64(n/2)))
			check(n / 2)
		}
	}
}

// A sequential reader reads only the needed part of the index, without a binary search.
func TestIndexSearchContinues(t *testing.T) {
	race.SkipSequential(t)
	const perBlock = blockSize / offsetEntrySize
	for _, step := range []int{1, perBlock / 2} {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			n := 20 * perBlock
			x, fsys := evenIndex(t, n)
			must(t, x.flush())
			reads, searches := 0, 0
			fsys.Inject(func(c vfstest.Call) error {
				if c.Op == vfstest.OpRead {
					reads++
				}
				return nil
			})
			for k := 0; k < n; k += step {
				_, _, err := x.lookup(1001 + 2*int64(max(0, k-1))) // the batch in which a range has ended
				must(t, err)
				_, err = x.positionAtOrBefore(100 * int64(k+step))
				must(t, err)
				searches += 2
			}
			if reads == 0 || reads > searches {
				t.Errorf("%d searches made %d reads, want 1 to %d", searches, reads, searches)
			}
		})
	}
}

// A reader that jumps needs one read for a search, once the first entries of the blocks are known.
// They are forgotten with the entries.
func TestIndexSearchJumps(t *testing.T) {
	const perBlock, searches = blockSize / offsetEntrySize, 500
	n := 20 * perBlock
	x, fsys := evenIndex(t, n)
	reads, random := 0, rand.New(rand.NewPCG(1, 2))
	fsys.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpRead {
			reads++
		}
		return nil
	})
	for _, first := range []int64{1001, 500_001} {
		must(t, x.truncate(0))
		for i := range int64(n) {
			must(t, x.add(first+2*i, 100*i))
		}
		reads = 0
		for range searches {
			k := random.Int64N(int64(n))
			if _, position, err := x.lookup(first + 2*k); err != nil || position != 100*k {
				t.Fatalf("the search for entry %d found position %d, error %v", k, position, err)
			}
		}
		if most := searches + 2*n/perBlock; reads > most {
			t.Errorf("%d searches made %d reads, want at most %d", searches, reads, most)
		}
	}
}

// A search that waits for the disk holds up no append. A truncation waits for it.
func TestIndexSearchAtSlowDisk(t *testing.T) {
	const n = 3 * blockSize / offsetEntrySize
	x, fsys := evenIndex(t, n)
	reading, resume := make(chan struct{}), make(chan struct{})
	var first sync.Once
	fsys.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpRead {
			first.Do(func() {
				close(reading)
				<-resume
			})
		}
		return nil
	})
	var search sync.WaitGroup
	defer search.Wait()
	defer close(resume)
	search.Go(func() {
		if at, position, err := x.lookup(1004); at != 1003 || position != 100 || err != nil {
			t.Errorf("found offset %d at %d, error %v; want 1003 at 100", at, position, err)
		}
	})
	<-reading
	if !x.mu.TryLock() {
		t.Fatal("the search holds the lock that appends need")
	}
	x.mu.Unlock()
	must(t, x.add(1001+2*n, 100*n))
	if x.removeMu.TryLock() {
		x.removeMu.Unlock()
		t.Error("entries can be removed during the search")
	}
}
