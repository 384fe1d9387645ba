package runner

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
)

// KeepCompilerThreads is the option without which a JVM ends idle compiler threads, so that compilerTime misses them.
const KeepCompilerThreads = "-XX:-UseDynamicNumberOfCompilerThreads"

// With 10,000 partitions, Kafka can run out of its default heap. The benchmark would then measure its garbage collector.
const (
	SingleHeapGiB  = 6
	ClusterHeapGiB = 4 // for each of three brokers
)

// JavaOptions returns the options of a measured Kafka. The JVM touches a large heap at its start, so that
// no turn pays for the page faults.
func JavaOptions(heapGiB int) string {
	if heapGiB == 0 {
		return KeepCompilerThreads
	}
	return fmt.Sprintf("%s -Xms%[2]dg -Xmx%[2]dg -XX:+AlwaysPreTouch", KeepCompilerThreads, heapGiB)
}

// jvmTime is the processor time that a JVM has used since its start.
type jvmTime struct{ all, compilers time.Duration }

// shareSince returns the compilers' percentage of the processor time since an earlier reading.
func (t jvmTime) shareSince(before jvmTime) float64 {
	return 100 * float64(t.compilers-before.compilers) / float64(max(1, t.all-before.all))
}

func (c Cluster) jvmTimes() (times []jvmTime, err error) {
	times = make([]jvmTime, len(c))
	for i, pid := range c.Pids() {
		if times[i].all, err = process.CPUTime(pid); err != nil {
			return nil, err
		}
		if times[i].compilers, err = compilerTime(pid); err != nil {
			return nil, err
		}
	}
	return times, nil
}

// compilerTime returns the processor time of a JVM's compiler threads. It fails if it finds none, because the JVM
// would then always look warm.
func compilerTime(pid int) (sum time.Duration, err error) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
	for _, thread := range threads {
		name, _ := os.ReadFile(filepath.Join(thread, "comm")) // other threads may end meanwhile
		if !bytes.Contains(name, []byte(" CompilerThre")) {   // the kernel cuts the name
			continue
		}
		stat, err := os.ReadFile(filepath.Join(thread, "schedstat"))
		if err != nil {
			return 0, err
		}
		var ran time.Duration
		if _, err := fmt.Sscan(string(stat), &ran); err != nil {
			return 0, fmt.Errorf("read the processor time of %s: %w", thread, err)
		}
		sum += ran
	}
	if sum == 0 {
		return 0, fmt.Errorf("process %d has no compiler threads; run the peers on a HotSpot JVM such as OpenJDK", pid)
	}
	return sum, nil
}
