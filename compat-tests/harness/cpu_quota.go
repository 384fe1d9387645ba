package harness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// LimitCPU lets a process use only a percentage of one core until the test ends, as the limit of a container does. The
// new cgroup lies below that of the test. If the machine allows none, the test is skipped.
func LimitCPU(t TB, p *Process, percent int) {
	t.Helper()
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	write := func(dir, file string, value any) error {
		return os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, value), 0o600)
	}
	_, path, _ := strings.Cut(string(own), "0::")
	parent, quota := "/sys/fs/cgroup"+strings.TrimSpace(path), "cpu.max"
	version1 := regexp.MustCompile(`:cpu(?:,cpuacct)?:(.*)`).FindSubmatch(own)
	if version1 != nil {
		parent, quota = "/sys/fs/cgroup/cpu"+string(version1[1]), "cpu.cfs_quota_us"
	}
	dir, err := os.MkdirTemp(parent, "gracchus-test-")
	if err == nil {
		t.Cleanup(func() {
			_ = write(parent, "cgroup.procs", p.Pid()) // it may have ended
			os.Remove(dir)
		})
		if version1 == nil { // only a threaded cgroup can have a limit below one with processes
			err = errors.Join(write(dir, "cgroup.type", "threaded"), write(parent, "cgroup.subtree_control", "+cpu"))
		}
		err = errors.Join(err, write(dir, quota, percent*1000), write(dir, "cgroup.procs", p.Pid())) // microseconds in 100 ms
	}
	if err != nil {
		t.Skipf("a CPU quota, for want of a cgroup: %v", err)
	}
}
