package harness

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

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
