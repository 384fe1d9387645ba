package web

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

var processStart = time.Now()

// WriteProcess writes the metrics of this process and of Go's runtime. They are the same as those of Prometheus' Go library,
// which a test checks. That library is not used, because it would add 2 MB to the memory of an idle broker.
func WriteProcess(w *metrics.Writer) {
	writeRuntime(w)
	writeProcess(w)
}

// goFamilies lists the metrics of Go's runtime. The value of each is the sum of the samples that its field "of" names.
var goFamilies = []struct {
	name string
	kind metrics.Kind
	help string
	of   []string // names in package runtime/metrics
}{
	{"go_goroutines", metrics.GaugeKind, "Goroutines that exist now.", []string{"/sched/goroutines:goroutines"}},
	{
		"go_sched_gomaxprocs_threads",
		metrics.GaugeKind,
		"Threads that can run Go code at the same time (GOMAXPROCS).",
		[]string{"/sched/gomaxprocs:threads"},
	},
	{
		"go_gc_gogc_percent",
		metrics.GaugeKind,
		"GOGC: how much the heap may grow until the next garbage collection, in percent.",
		[]string{"/gc/gogc:percent"},
	},
	{"go_gc_gomemlimit_bytes", metrics.GaugeKind, "GOMEMLIMIT: the memory that Go tries not to exceed.", []string{"/gc/gomemlimit:bytes"}},
	{"go_memstats_alloc_bytes", metrics.GaugeKind, "Memory of objects in the heap.", []string{"/memory/classes/heap/objects:bytes"}},
	{
		"go_memstats_alloc_bytes_total",
		metrics.CounterKind,
		"Memory of all objects so far, with those that are gone.",
		[]string{"/gc/heap/allocs:bytes"},
	},
	{"go_memstats_sys_bytes", metrics.GaugeKind, "Memory that Go has from the system.", []string{"/memory/classes/total:bytes"}},
	{
		"go_memstats_mallocs_total",
		metrics.CounterKind,
		"Objects that were allocated so far.",
		[]string{"/gc/heap/allocs:objects", "/gc/heap/tiny/allocs:objects"},
	},
	{
		"go_memstats_frees_total",
		metrics.CounterKind,
		"Objects that were freed so far.",
		[]string{"/gc/heap/frees:objects", "/gc/heap/tiny/allocs:objects"},
	},
	{
		"go_memstats_heap_alloc_bytes",
		metrics.GaugeKind,
		"The same as go_memstats_alloc_bytes.",
		[]string{"/memory/classes/heap/objects:bytes"},
	},
	{
		"go_memstats_heap_sys_bytes",
		metrics.GaugeKind,
		"Memory for the heap, used or not.",
		[]string{
			"/memory/classes/heap/objects:bytes",
			"/memory/classes/heap/unused:bytes",
			"/memory/classes/heap/released:bytes",
			"/memory/classes/heap/free:bytes",
		},
	},
	{
		"go_memstats_heap_idle_bytes",
		metrics.GaugeKind,
		"Memory for the heap that has no objects.",
		[]string{"/memory/classes/heap/released:bytes", "/memory/classes/heap/free:bytes"},
	},
	{
		"go_memstats_heap_inuse_bytes",
		metrics.GaugeKind,
		"Memory for the heap that has objects.",
		[]string{"/memory/classes/heap/objects:bytes", "/memory/classes/heap/unused:bytes"},
	},
	{
		"go_memstats_heap_released_bytes",
		metrics.GaugeKind,
		"Memory of the heap that went back to the system.",
		[]string{"/memory/classes/heap/released:bytes"},
	},
	{"go_memstats_heap_objects", metrics.GaugeKind, "Objects in the heap.", []string{"/gc/heap/objects:objects"}},
	{
		"go_memstats_stack_inuse_bytes",
		metrics.GaugeKind,
		"Memory of the stacks of goroutines.",
		[]string{"/memory/classes/heap/stacks:bytes"},
	},
	{
		"go_memstats_stack_sys_bytes",
		metrics.GaugeKind,
		"Memory of all stacks, with those of threads.",
		[]string{"/memory/classes/heap/stacks:bytes", "/memory/classes/os-stacks:bytes"},
	},
	{
		"go_memstats_mspan_inuse_bytes",
		metrics.GaugeKind,
		"Memory that Go uses to manage parts of the heap.",
		[]string{"/memory/classes/metadata/mspan/inuse:bytes"},
	},
	{
		"go_memstats_mspan_sys_bytes",
		metrics.GaugeKind,
		"Memory that Go has reserved to manage parts of the heap.",
		[]string{"/memory/classes/metadata/mspan/inuse:bytes", "/memory/classes/metadata/mspan/free:bytes"},
	},
	{
		"go_memstats_mcache_inuse_bytes",
		metrics.GaugeKind,
		"Memory for the caches of the allocator.",
		[]string{"/memory/classes/metadata/mcache/inuse:bytes"},
	},
	{
		"go_memstats_mcache_sys_bytes",
		metrics.GaugeKind,
		"Memory that Go has reserved for the caches of the allocator.",
		[]string{"/memory/classes/metadata/mcache/inuse:bytes", "/memory/classes/metadata/mcache/free:bytes"},
	},
	{"go_memstats_buck_hash_sys_bytes", metrics.GaugeKind, "Memory for profiles.", []string{"/memory/classes/profiling/buckets:bytes"}},
	{
		"go_memstats_gc_sys_bytes",
		metrics.GaugeKind,
		"Memory for the work of the garbage collector.",
		[]string{"/memory/classes/metadata/other:bytes"},
	},
	{"go_memstats_other_sys_bytes", metrics.GaugeKind, "Other memory of Go's runtime.", []string{"/memory/classes/other:bytes"}},
	{
		"go_memstats_next_gc_bytes",
		metrics.GaugeKind,
		"Size of the heap at which the next garbage collection begins.",
		[]string{"/gc/heap/goal:bytes"},
	},
}

func writeRuntime(w *metrics.Writer) {
	for _, f := range goFamilies {
		samples := make([]runtimemetrics.Sample, len(f.of))
		for i, name := range f.of {
			samples[i].Name = name
		}
		runtimemetrics.Read(samples)
		sum := 0.0
		for _, s := range samples {
			sum += float64(s.Value.Uint64())
		}
		w.Family(f.name, f.kind, f.help)
		w.Float(sum)
	}
	threads, _ := runtime.ThreadCreateProfile(nil) // with nil, it only counts
	w.Gauge("go_threads", "Threads that were started.", int64(threads))
	w.Gauge("go_info", "The version of Go.", 1, "version", runtime.Version())

	// With five elements, ReadGCStats fills in the quantiles 0, 0.25, 0.5, 0.75 and 1. Element i is the quantile i/4.
	pauses := debug.GCStats{PauseQuantiles: make([]time.Duration, 5)}
	debug.ReadGCStats(&pauses)
	const name = "go_gc_duration_seconds"
	w.Family(name, metrics.SummaryKind, "Times for which garbage collection has stopped all goroutines.")
	for i, pause := range pauses.PauseQuantiles {
		w.Float(pause.Seconds(), "quantile", strconv.FormatFloat(float64(i)/4, 'g', -1, 64))
	}
	fmt.Fprintf(w, "%s_sum %v\n%s_count %d\n", name, pauses.PauseTotal.Seconds(), name, pauses.NumGC)
	last := 0.0
	if !pauses.LastGC.IsZero() {
		last = float64(pauses.LastGC.UnixNano()) / 1e9
	}
	w.Family("go_memstats_last_gc_time_seconds", metrics.GaugeKind, "When the last garbage collection ended, in seconds since 1970.")
	w.Float(last)
}

// writeProcess writes the metrics of the process. It leaves out those that this system does not provide.
func writeProcess(w *metrics.Writer) {
	write := func(name string, kind metrics.Kind, help string, value float64) {
		w.Family(name, kind, help)
		w.Float(value)
	}
	if used, err := sysmon.ProcessorTime(); err == nil {
		write("process_cpu_seconds_total", metrics.CounterKind, "Processor time of this process.", used.Seconds())
	}
	write("process_start_time_seconds", metrics.GaugeKind, "When this process started, in seconds since 1970.",
		float64(processStart.UnixMilli())/1e3)
	if open, err := OpenFiles(); err == nil {
		write("process_open_fds", metrics.GaugeKind, "Open files and connections.", float64(open))
	}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err == nil {
		write("process_max_fds", metrics.GaugeKind, "How many files and connections can be open.", float64(limit.Cur))
	}
	if err := syscall.Getrlimit(syscall.RLIMIT_AS, &limit); err == nil {
		write("process_virtual_memory_max_bytes", metrics.GaugeKind, "Limit of virtual memory.", float64(limit.Cur))
	}
	// statm begins with the virtual and the resident size, in pages.
	if pages := numbers("/proc/self/statm", ""); len(pages) > 1 {
		size := float64(os.Getpagesize())
		write("process_virtual_memory_bytes", metrics.GaugeKind, "Virtual memory.", pages[0]*size)
		write("process_resident_memory_bytes", metrics.GaugeKind, "Resident memory of this process.", pages[1]*size)
	}
	// These are the columns of the received and the sent bytes in the line "IpExt:"; see the kernel's snmp4_ipextstats_list.
	const inOctets, outOctets = 6, 7
	if network := numbers("/proc/self/net/netstat", "IpExt: "); len(network) > outOctets {
		write("process_network_receive_bytes_total", metrics.CounterKind, "Bytes that this machine, or this container, has received.",
			network[inOctets])
		write("process_network_transmit_bytes_total", metrics.CounterKind, "Bytes that this machine, or this container, has sent.",
			network[outOctets])
	}
}

// OpenFiles returns the number of files that this process has open.
func OpenFiles() (int, error) {
	// Since Linux 6.2, the size of this directory is the number of open files. That is much faster than listing thousands of them.
	if info, err := os.Stat("/proc/self/fd"); err == nil && info.Size() > 0 {
		return int(info.Size()), nil
	}
	dir, err := os.Open("/dev/fd")
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	return len(names) - 1, err // dir itself does not count
}

// numbers looks in a file for the first line that consists of the prefix and of numbers, and returns those numbers. It returns
// nil if the file cannot be read or has no such line.
func numbers(path, prefix string) []float64 {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	for line := range bytes.Lines(text) {
		fields, found := strings.CutPrefix(string(line), prefix)
		if !found {
			continue
		}
		var all []float64
		for field := range strings.FieldsSeq(fields) {
			n, err := strconv.ParseFloat(field, 64)
			if err != nil {
				all = nil // not only numbers: in netstat, a line with the names of the columns comes first, with the same prefix
				break
			}
			all = append(all, n)
		}
		if len(all) > 0 {
			return all
		}
	}
	return nil
}
