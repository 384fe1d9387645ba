package sysmon

import (
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const (
	// nap must be shorter than 10 ms. After that time the thread interrupts the goroutine, which costs
	// more.
	nap = 8 * time.Millisecond
	// recountAfter is how often the number of processors is read again at most.
	recountAfter = time.Minute
)

// napWhileBusy naps until there were few calls in one period.
func (m *monitor) napWhileBusy(period time.Duration) {
	defer m.napping.Store(false)
	length := syscall.NsecToTimespec(int64(nap))
	var use usage
	use.since(time.Now())
	for {
		before := m.calls.Load()
		if processors.spare(use.since(time.Now())) {
			for range period / nap {
				sleep(&length)
				yield() // otherwise the thread preempts this goroutine after 10 ms
			}
		} else {
			time.Sleep(period)
		}
		if m.calls.Load()-before <= uint64(manyCalls*period/manyWithin)/2 {
			processors.spare(busy)
			return
		}
	}
}

// sleep sleeps without telling the scheduler. Otherwise the thread would take the processor away as soon
// as all others are used, and would then look around every 20 µs for a while. Garbage collection does
// not have to wait: the signal with which the runtime stops a goroutine ends the sleep early.
func sleep(length *syscall.Timespec) {
	_, _, _ = syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(length)), 0, 0)
}

// yield lets other goroutines of this processor run. Unlike runtime.Gosched, it does not wake another
// thread to look for work. This took most of the time of a nap.
//
//go:linkname yield runtime.goyield
func yield()

// usage measures how many processors the process uses.
type usage struct {
	at  time.Time
	cpu time.Duration
}

// since returns the mean number of processors in use since the last call.
func (u *usage) since(now time.Time) float64 {
	cpu, err := ProcessorTime()
	if err != nil {
		return busy
	}
	last := *u
	*u = usage{at: now, cpu: cpu}
	return float64(u.cpu-last.cpu) / float64(now.Sub(last.at))
}

// busy is more than all processors.
const busy = 1e9

// processors is the number of processors that Go uses. While the goroutine naps, it is one more than
// usual. Otherwise the other goroutines would have one less, and the thread would take the processor
// away all the time. While they use nearly all processors, the thread is awake anyway. Another one
// would only make goroutines move between threads.
var processors reservation

// Processors returns how many processors Go uses for everything but the goroutine that naps.
func Processors() int {
	n := runtime.GOMAXPROCS(0)
	if processors.extra.Load() {
		n--
	}
	return n
}

type reservation struct {
	counted time.Time
	usual   int
	extra   atomic.Bool
}

// spare adds a processor if this many are in use, and takes it away if more are. It reports whether
// there is one. Only one goroutine may call it at a time.
func (r *reservation) spare(inUse float64) bool {
	if r.counted.IsZero() || time.Since(r.counted) > recountAfter && os.Getenv("GOMAXPROCS") == "" {
		if !r.counted.IsZero() {
			// The processor limit of the container may have changed. Go no longer follows it by
			// itself once GOMAXPROCS was called.
			runtime.SetDefaultGOMAXPROCS()
		}
		r.counted, r.usual = time.Now(), runtime.GOMAXPROCS(0)
		r.extra.Store(false)
	}
	if want := inUse < 0.6*float64(r.usual); want != r.extra.Load() {
		r.extra.Store(want)
		n := r.usual
		if want {
			n++
		}
		runtime.GOMAXPROCS(n)
	}
	return r.extra.Load()
}
