// Package process reads the processor time and the memory of processes. It also lets the benchmark start itself as a server or
// client.
package process

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
)

// CPUTime returns the processor time that a process has used, in user and system mode. It
// includes all threads, also ended ones. /proc/PID/stat shows the same sum in hundredths of a
// second. This one is exact to the nanosecond.
func CPUTime(pid int) (time.Duration, error) {
	const schedulerClock = 2 // a clock id for a pid has this format, see clock_getcpuclockid(3)
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid)<<3|schedulerClock, &t); err != nil {
		return 0, fmt.Errorf("processor time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// Spent returns the processor time that processes use together while a function runs.
func Spent(pids []int, do func() error) (time.Duration, error) {
	before, err := cpuTimes(pids)
	if err != nil {
		return 0, err
	}
	if err := do(); err != nil {
		return 0, err
	}
	after, err := cpuTimes(pids)
	return after - before, err
}

func cpuTimes(pids []int) (sum time.Duration, err error) {
	for _, pid := range pids {
		t, err := CPUTime(pid)
		if err != nil {
			return 0, err
		}
		sum += t
	}
	return sum, nil
}

// CPUTimesAndEnded is cpuTimes plus the time of all child processes that have ended. So it also grows across a restart.
func CPUTimesAndEnded(pids []int) (time.Duration, error) {
	var ended unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_CHILDREN, &ended); err != nil {
		return 0, err
	}
	sum, err := cpuTimes(pids)
	return sum + time.Duration(ended.Utime.Nano()+ended.Stime.Nano()), err
}

// Memory is the resident memory of a process in bytes: the current value, its part
// without the pages of files such as the program, and the peak since the start.
type Memory struct{ Resident, Anonymous, Peak int64 }

func MemoryOf(pid int) (Memory, error) {
	file, err := os.Open(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return Memory{}, err
	}
	defer file.Close()
	var m Memory
	for lines := bufio.NewScanner(file); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), ":")
		field := map[string]*int64{"VmRSS": &m.Resident, "RssAnon": &m.Anonymous, "VmHWM": &m.Peak}[name]
		if field == nil {
			continue
		}
		kib, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
		if err != nil {
			return Memory{}, fmt.Errorf("%s of process %d is %q", name, pid, value)
		}
		*field = kib << 10
	}
	return m, nil
}

// SwitchesOf returns the context switches of the threads that still run in a process.
func SwitchesOf(pid int) (sum int64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	for _, status := range threads {
		sum += sumOfFields(status, "voluntary_ctxt_switches", "nonvoluntary_ctxt_switches")
	}
	return sum
}

// sumOfFields adds the numbers in the lines "name: number" of a file. It is 0 if the file is missing.
func sumOfFields(file string, names ...string) (sum int64) {
	content, _ := os.ReadFile(file)
	for line := range strings.Lines(string(content)) {
		if name, value, _ := strings.Cut(line, ":"); slices.Contains(names, name) {
			n, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
			sum += n
		}
	}
	return sum
}

// IdleFor measures the processor time of processes while the benchmark does nothing.
func IdleFor(d time.Duration, pids ...int) (results.Values, error) {
	cpu, err := Spent(pids, func() error {
		time.Sleep(d)
		return nil
	})
	return results.Values{results.CPUPerMinute: MSPerMinute(cpu, d)}, err
}

// MSPerMinute returns the value results.CPUPerMinute for the processor time that was used in a period.
func MSPerMinute(cpu, period time.Duration) float64 { return float64(cpu) / float64(period) * 60e3 }
