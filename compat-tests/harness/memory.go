package harness

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// HeapShare returns the value of AUTOMEMLIMIT with which a broker has the heap of a host with this much memory, or of this host
// if it has less. The variable sets the heap's part of the memory. GOMEMLIMIT would also end the broker's tuning of the collector.
func HeapShare(t TB, memoryBytes int) string {
	t.Helper()
	const usualShare = 0.75
	return fmt.Sprint(usualShare * min(float64(memoryBytes)/float64(availableMemory(t)), 1))
}

// availableMemory returns the memory of the container or the machine, in bytes.
func availableMemory(t TB) uint64 {
	t.Helper()
	var machine syscall.Sysinfo_t
	if err := syscall.Sysinfo(&machine); err != nil {
		t.Fatal(err)
	}
	total := machine.Totalram * uint64(machine.Unit)
	text, _ := os.ReadFile("/sys/fs/cgroup/memory.max") // only containers have it
	limit, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return total
	}
	return min(total, limit)
}

// Memory calls MemoryOf for this process.
func (p *Process) Memory(line string) int {
	p.t.Helper()
	bytes, err := MemoryOf(p.Pid(), line)
	if err != nil {
		p.t.Fatal(err)
	}
	return bytes
}

// OwnMemory calls OwnMemoryOf for this process.
func (p *Process) OwnMemory(line string) int {
	p.t.Helper()
	bytes, err := OwnMemoryOf(p.Pid(), line)
	if err != nil {
		p.t.Fatal(err)
	}
	return bytes
}

// OwnMemoryOf returns VmRSS or VmHWM in bytes without the pages of files. These are mainly the
// program itself, and are in the page cache anyway. Linux counts mapped files of a tmpfs apart, as RssShmem.
func OwnMemoryOf(pid int, line string) (int, error) {
	all, err := MemoryOf(pid, line)
	if err != nil {
		return 0, err
	}
	files, err := MemoryOf(pid, "RssFile")
	if err != nil {
		return 0, err
	}
	onTmpfs, err := MemoryOf(pid, "RssShmem")
	return all - files - onTmpfs, err
}

// MemoryOf returns a line of /proc/PID/status in bytes. VmRSS is the current resident memory,
// and VmHWM is its peak.
func MemoryOf(pid int, line string) (int, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for l := range strings.Lines(string(status)) {
		if rest, ok := strings.CutPrefix(l, line+":"); ok {
			kib, err := strconv.Atoi(strings.Fields(rest)[0])
			return kib << 10, err
		}
	}
	return 0, fmt.Errorf("no %s in\n%s", line, status)
}
