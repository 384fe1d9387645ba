package heap

import (
	"errors"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const mib = 1 << 20

func TestLimit(t *testing.T) {
	percent, limit := debug.SetGCPercent(100), debug.SetMemoryLimit(-1)
	defer func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	}()
	t.Setenv("GOGC", "50") // or the heaps of these cases would follow each other's rules
	size := func(memory memlimit.Provider) (gotLimit int64, said string) {
		var log strings.Builder
		debug.SetMemoryLimit(math.MaxInt64)
		Limit(slog.New(slog.NewTextHandler(&log, nil)), memory)
		return debug.SetMemoryLimit(-1), log.String()
	}
	if l, said := size(func() (uint64, error) { return 0, errors.New("no such file") }); l != math.MaxInt64 || !strings.Contains(said, "GOMEMLIMIT") {
		t.Errorf("unknown memory: limit %d, log line %q; want no limit and a hint at GOMEMLIMIT", l, said)
	}
	if l, said := size(memlimit.Limit(1 << 30)); l != 768*mib || said != "" {
		t.Errorf("1 GiB of memory: limit %d, log line %q; want 768 MiB and none", l, said)
	}
	if l, said := size(memlimit.Limit(128 * mib)); l != sizing.SmallestHeapBytes || said != "" {
		t.Errorf("128 MiB of memory: limit %d, log line %q; want the smallest heap and none", l, said)
	}
	if l, said := size(memlimit.Limit(64 * mib)); l != 48*mib || !strings.Contains(said, "at least 128 MiB") {
		t.Errorf("64 MiB of memory: limit %d, log line %q; want 48 MiB and a warning", l, said)
	}
	for _, name := range []string{"GOMEMLIMIT", "AUTOMEMLIMIT"} {
		t.Setenv(name, "")
		if l, said := size(memlimit.Limit(1 << 30)); l != 768*mib || said != "" {
			t.Errorf("an empty %s: limit %d, log line %q; want 768 MiB and none", name, l, said)
		}
	}
	if p := debug.SetGCPercent(100); p != 100 {
		t.Errorf("GOGC was changed to %d, although the environment sets it", p)
	}
	t.Setenv("GOMEMLIMIT", "off")
	if l, _ := size(memlimit.Limit(1 << 30)); l != math.MaxInt64 {
		t.Errorf("GOMEMLIMIT=off: limit %d, want none", l)
	}
	if _, said := size(memlimit.Limit(128 * mib)); !strings.Contains(said, "remove GOMEMLIMIT") {
		t.Errorf("GOMEMLIMIT=off with 128 MiB of memory: log line %q, want a warning", said)
	}
	t.Setenv("GOGC", "")
	if l, _ := size(memlimit.Limit(1 << 30)); l != math.MaxInt64 {
		t.Errorf("only GOMEMLIMIT=off: limit %d, want none", l)
	}
}

func TestRoom(t *testing.T) {
	h := &sizer{minGarbage: 12 * mib}
	for _, c := range []struct{ live, want int64 }{{1, 4}, {8, 32}, {16, 32}, {30, 42}, {1000, 1333}} {
		if got := h.heapGoal(c.live*mib) / mib; got != c.want {
			t.Errorf("of %d MiB that live: %d MiB, want %d", c.live, got, c.want)
		}
	}
}

func TestCollected(t *testing.T) {
	const usual = minHeapGoal / mib
	now := time.Unix(1, 0)
	h := &sizer{max: 1000 * mib, minGarbage: 12 * mib}
	for i, c := range []struct {
		after          time.Duration
		live, overhead int64 // MiB
		percent        int
		limit          int64
	}{
		{0, 5, 3, 300, usual + 3},
		{1, 50, 3, 33, 59},                    // for a moment: room to breathe
		{growDelay - 1, 6, 3, 300, usual + 3}, // and no longer
		{1, 50, 3, 33, 59},
		{1, 50, 30, 33, 86}, // what is no heap is at once allowed for
		{growDelay, 50, 3, 33, 69},
		{1, 60, 3, 33, 69},
		{growDelay, 60, 3, 33, 83},
		{1, 16, 3, 100, usual + 3},
		{1, 300, 0, 33, 306},
		{growDelay, 300, 0, 33, 400},
		{1, 450, 0, 33, 550}, // a large heap that grows on has more room
		{1, 16, 3, 100, usual + 3},
		{1, 900, 0, 33, 906},
		{growDelay, 900, 0, 33, 1000}, // what there is
	} {
		now = now.Add(c.after)
		percent, limit := h.usualSettings(memory{live: c.live * mib, overhead: c.overhead * mib}, now)
		if percent != c.percent || limit/mib != c.limit {
			t.Errorf("step %d: %d %% and %d MiB, want %d and %d", i, percent, limit/mib, c.percent, c.limit)
		}
	}
}

// A start loads thousands of logs. The limit does not hold it up, and then fits what it has loaded.
func TestStart(t *testing.T) {
	h, now := &sizer{max: 1000 * mib, minGarbage: 12 * mib, starting: true}, time.Unix(1, 0)
	if percent, _ := h.usualSettings(memory{live: 5 * mib}, now); percent != 300 {
		t.Errorf("a small heap may grow by %d %%, want 300", percent)
	}
	if percent, limit := h.usualSettings(memory{live: 60 * mib}, now); percent != 33 || limit != h.max {
		t.Errorf("during the start: %d %% and %d MiB, want 33 and 1000", percent, limit/mib)
	}
	h.starting = false
	if percent, limit := h.usualSettings(memory{live: 60 * mib}, now); percent != 33 || limit != 80*mib {
		t.Errorf("after the start: %d %% and %d MiB, want 33 and 80", percent, limit/mib)
	}
}

// Gaps between live objects must not trigger more collections, because a collection cannot free
// them.
func TestMemoryUse(t *testing.T) {
	runtime.GC()
	before := memoryUse()
	if before.live == 0 || before.overhead == 0 || before.overhead > 1<<30 {
		t.Errorf("memory use %+v, want live memory and a plausible overhead", before)
	}
	const size = 1 << 10
	kept := make([]*[size]byte, 64*mib/size)
	for i := range kept {
		kept[i] = new([size]byte)
	}
	for i := range kept {
		if i%8 > 0 {
			kept[i] = nil
		}
	}
	runtime.GC()
	after := memoryUse()
	if lives, gaps := after.live-before.live, after.overhead-before.overhead; lives > 16*mib || gaps < 32*mib {
		t.Errorf("one KiB in eight of 64 MiB is live: %d MiB are counted as live and %d MiB as overhead", lives/mib, gaps/mib)
	}
	runtime.KeepAlive(kept)
}

func TestAfterCollection(t *testing.T) {
	called := make(chan struct{}, 100)
	afterCollection(func() {
		select {
		case called <- struct{}{}:
		default:
		}
	})
	for range 3 {
		for len(called) > 0 {
			<-called
		}
		runtime.GC()
		select {
		case <-called:
		case <-time.After(2 * time.Minute):
			t.Fatal("the function was not called after a garbage collection")
		}
	}
}

// The broker lowers GOMAXPROCS while it runs. If that ended the calls, the memory limit would stay as it is, and the
// collector would run without end once the heap has grown.
func TestAfterCollectionWhileProcessorsChange(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	var calls atomic.Int64
	afterCollection(func() { calls.Add(1) })
	var garbage [1 << 10][]byte
	var allocating sync.WaitGroup
	for range 300 {
		runtime.GOMAXPROCS(8)
		for part := range slices.Chunk(garbage[:], len(garbage)/4) {
			allocating.Go(func() {
				for i := range 4 * len(part) {
					part[i%len(part)] = make([]byte, 64<<(i%6))
				}
			})
		}
		allocating.Wait()
		runtime.GOMAXPROCS(1)
		runtime.GC()
	}
	before := calls.Load()
	poll.Until(t, "two more calls follow the collections", func() bool {
		runtime.GC()
		return calls.Load() >= before+2
	})
}

// Stacks that a collection has shrunk can grow again without causing the next one.
func TestRoomForStacks(t *testing.T) {
	h := &sizer{max: 1000 * mib, minGarbage: 12 * mib}
	use := memory{live: 60 * mib, overhead: 50 * mib, stacks: 40 * mib}
	if _, limit := h.usualSettings(use, time.Unix(1, 0)); limit < h.heapGoal(use.live)+use.overhead+use.stacks {
		t.Errorf("the limit is %d MiB, want room for garbage and for stacks of twice the size", limit/mib)
	}
	if now := memoryUse(); now.stacks <= 0 || now.stacks > now.overhead {
		t.Errorf("this process has %d bytes of stacks in an overhead of %d", now.stacks, now.overhead)
	}
}

// A burst of new connections gets no room for their stacks, because garbage would fill it.
func TestRoomForStacksFollowsLate(t *testing.T) {
	h, begin := &sizer{max: 1000 * mib, minGarbage: 12 * mib}, time.Unix(1, 0)
	h.usualSettings(memory{live: mib, overhead: 50 * mib, stacks: mib}, begin)
	burst := memory{live: mib, overhead: 50 * mib, stacks: 40 * mib}
	_, first := h.usualSettings(burst, begin)
	_, later := h.usualSettings(burst, begin.Add(growDelay))
	if want := int64(stackGrowthFactor * 39 * mib); later-first != want {
		t.Errorf("the limit is %d MiB at first and %d MiB later, want a difference of %d", first/mib, later/mib, want/mib)
	}
}

// While a small heap grows, it gets no more room for garbage. A large one does.
func TestLastingSizeOfAGrowingHeap(t *testing.T) {
	var l dampedSize
	now := time.Now()
	for i, step := range []struct{ needed, want int64 }{{32, 32}, {40, 32}, {50, 32}, {60, 32}, {60, 60}, {70, 60}, {200, 200}} {
		if got := l.follow(step.needed<<20, now.Add(time.Duration(i)*growDelay)) >> 20; got != step.want {
			t.Errorf("step %d: %d MiB, want %d", i, got, step.want)
		}
	}
}

// The creation of 10,000 partitions adds about 2 MiB to the live heap between two collections.
func TestGrowingHeapHasTheSameLimitAtAnySpeed(t *testing.T) {
	for _, between := range []time.Duration{growDelay / 100, growDelay / 3, growDelay, 10 * growDelay} {
		h, now := &sizer{max: 1000 * mib, minGarbage: 12 * mib}, time.Unix(1, 0)
		var limit int64
		for live := int64(4 * mib); live <= 44*mib; live += 2 * mib {
			now = now.Add(between)
			_, limit = h.usualSettings(memory{live: live}, now)
		}
		if want := int64(44*mib + minHeadroom); limit != want {
			t.Errorf("with %v between collections, the limit is %d MiB, want %d", between, limit/mib, want/mib)
		}
	}
}

// The live heap of a busy broker goes up and down. That is not growth.
func TestUnsteadyHeapGetsRoom(t *testing.T) {
	l, now := dampedSize{size: 32 * mib}, time.Unix(1, 0)
	for i := range int64(20) {
		l.follow((50+i%2*5)*mib, now.Add(time.Duration(i)*growDelay/10))
	}
	if l.size < 50*mib {
		t.Errorf("after two seconds of 50 to 55 MiB, the lasting size is %d MiB", l.size/mib)
	}
}

func TestManyCoresCollectLessOften(t *testing.T) {
	for _, c := range []struct {
		heap  int64
		cores int
		want  int64 // collections while 10 GiB are allocated beside 100 MiB of live data
	}{{768 * mib, 2, 307}, {768 * mib, 64, 307}, {192 << 30, 2, 307}, {192 << 30, 64, 34}} {
		h := &sizer{max: c.heap, minGarbage: sizing.Of(c.heap, c.cores).GarbageBytes()}
		percent, limit := h.usualSettings(memory{live: 100 * mib}, time.Unix(1, 0))
		garbage := min(int64(percent)*mib, limit-100*mib)
		if got := 10 << 30 / garbage; got < c.want || got > c.want+5 {
			t.Errorf("a heap of %d bytes and %d cores: %d collections, want about %d", c.heap, c.cores, got, c.want)
		}
	}
}
