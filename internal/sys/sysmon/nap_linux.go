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
	// napDuration is the length of one sleep. It is below 10 ms, after which the monitoring thread would preempt the goroutine. A
	// preemption costs more than a yield.
	napDuration = 8 * time.Millisecond
	// recountAfter is the shortest time between two checks of how many processors the process may use.
	recountAfter = time.Minute
)

// napWhileBusy naps until a whole period passes with few system calls.
func (c *napControl) napWhileBusy(period time.Duration) {
	defer c.napping.Store(false)
	length := syscall.NsecToTimespec(int64(napDuration))
	// Napping starts at a rate of burstCalls system calls in burstDuration. It ends only at half that rate, because a start is expensive.
	callsToStart := uint64(burstCalls * period / burstDuration)
	callsToEnd := callsToStart / 2
	var meter usage
	meter.sample(time.Now()) // starts the measurement; the first pass below measures only an instant, and later ones a period
	for {
		callsBefore := c.calls.Load()
		processorsInUse := meter.sample(time.Now())
		hasExtra := extraProcessor.adjust(processorsInUse) // raises GOMAXPROCS by one for the naps, unless the processors are busy anyway
		if hasExtra {
			for range period / napDuration {
				sleep(&length)
				yield() // otherwise the monitoring thread preempts this goroutine after 10 ms
			}
		} else {
			time.Sleep(period) // the busy processors keep the monitoring thread awake, so no nap is needed
		}
		if c.calls.Load()-callsBefore <= callsToEnd {
			extraProcessor.remove()
			return
		}
	}
}

// sleep sleeps in a raw system call. During an ordinary one, the monitoring thread would take this goroutine's processor
// away as soon as all other processors are in use. That thread would then wake every 20 µs for a while. The sleep does not delay
// garbage collection: the runtime stops a goroutine with a signal, and that signal ends the sleep early.
func sleep(length *syscall.Timespec) {
	_, _, _ = syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(length)), 0, 0)
}

// yield lets other goroutines of this processor run. Unlike runtime.Gosched, it does not wake another thread to look for work,
// which would cost more than the rest of a nap.
//
//go:linkname yield runtime.goyield
func yield()

// overloaded is an impossibly high number of processors in use. It stands in for a measurement that has failed.
const overloaded = 1e9

// usage measures how many processors the process uses.
type usage struct {
	at  time.Time     // of the last sample
	cpu time.Duration // the processor time that the process had used by then
}

// sample takes a new sample, and returns the mean number of processors in use since the previous one.
func (u *usage) sample(now time.Time) float64 {
	cpu, err := ProcessorTime()
	if err != nil {
		return overloaded // without a measurement, add no extra processor
	}
	last := *u
	*u = usage{at: now, cpu: cpu}
	return float64(u.cpu-last.cpu) / float64(now.Sub(last.at))
}

// extraProcessor is the processor that is added to GOMAXPROCS during naps. Without it, the other goroutines would have one
// processor less. It is not added under a high load: the monitoring thread is then awake anyway, and an extra processor would only
// make goroutines move between threads.
var extraProcessor reservation

// Processors returns how many processors Go uses for everything but the goroutine that naps.
func Processors() int {
	n := runtime.GOMAXPROCS(0)
	if extraProcessor.isAdded.Load() {
		n--
	}
	return n
}

// reservation tracks whether GOMAXPROCS is one above its usual value.
type reservation struct {
	countedAt time.Time // when the field usual was last set
	usual     int       // GOMAXPROCS without the extra processor
	isAdded   atomic.Bool
}

func (r *reservation) remove() {
	r.recountIfDue()
	r.setAdded(false)
}

// adjust adds the extra processor if inUse is below 60 % of the usual number, and otherwise removes it. It reports whether the
// extra processor exists now. Only one goroutine may call it at a time.
func (r *reservation) adjust(inUse float64) bool {
	r.recountIfDue()
	hasRoom := inUse < 0.6*float64(r.usual)
	r.setAdded(hasRoom)
	return hasRoom
}

// recountIfDue reads the usual number at the first call, and again from time to time, unless the environment fixes it.
// A recount drops the extra processor.
func (r *reservation) recountIfDue() {
	mayHaveChanged := time.Since(r.countedAt) > recountAfter && os.Getenv("GOMAXPROCS") == ""
	if r.countedAt.IsZero() || mayHaveChanged {
		if !r.countedAt.IsZero() {
			// The processor limit of the container may have changed. Go no longer follows it by
			// itself once GOMAXPROCS was called.
			runtime.SetDefaultGOMAXPROCS()
			applyProcessorLimit()
		}
		r.countedAt = time.Now()
		r.usual = runtime.GOMAXPROCS(0)
		r.isAdded.Store(false)
	}
}

func (r *reservation) setAdded(want bool) {
	if want == r.isAdded.Load() {
		return
	}
	r.isAdded.Store(want)
	n := r.usual
	if want {
		n++
	}
	runtime.GOMAXPROCS(n)
}
