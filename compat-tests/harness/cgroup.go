package harness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// ownCgroup returns the directory of the test's cgroup for a controller, such as "memory", and whether that is of cgroup v1.
func ownCgroup(t TB, controller string) (dir string, version1 bool) {
	t.Helper()
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	// A line looks like "1:cpu,cpuacct:/path" in version 1, and like "0::/path" in version 2.
	if line := regexp.MustCompile(`:` + controller + `(?:,\w+)?:(.*)`).FindSubmatch(own); line != nil {
		return filepath.Join("/sys/fs/cgroup", controller, string(line[1])), true
	}
	_, path, _ := strings.Cut(string(own), "0::")
	return filepath.Join("/sys/fs/cgroup", strings.TrimSpace(path)), false
}

func writeCgroup(dir, file string, value any) error {
	return os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, value), 0o600)
}

// MemoryCgroup creates a cgroup below that of the test, with a limit of memory and without swap, as a container has. It returns
// the directory, for Options.Cgroup. The cgroup is removed when the test ends, after the brokers that were started later.
//
// An error means that the machine allows no such cgroup. Version 2 allows it only if the test runs in the root cgroup, because no other
// cgroup can have both processes and children with limits of memory.
func MemoryCgroup(t TB, bytes int) (dir string, err error) {
	t.Helper()
	parent, version1 := ownCgroup(t, "memory")
	dir, err = os.MkdirTemp(parent, "gracchus-test-")
	if err != nil {
		return "", err
	}
	t.Cleanup(func() {
		if err := os.Remove(dir); err != nil {
			t.Errorf("remove the cgroup: %v", err)
		}
	})
	if version1 {
		err = errors.Join(writeCgroup(dir, "memory.limit_in_bytes", bytes), writeCgroup(dir, "memory.swappiness", 0))
	} else {
		err = limitMemoryV2(dir, bytes)
	}
	if err != nil {
		return "", err
	}
	return dir, nil
}

func limitMemoryV2(dir string, bytes int) error {
	if err := writeCgroup(filepath.Dir(dir), "cgroup.subtree_control", "+memory"); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, "memory.swap.max")); err == nil { // a kernel without swap lacks the file
		if err := writeCgroup(dir, "memory.swap.max", 0); err != nil {
			return err
		}
	}
	return writeCgroup(dir, "memory.max", bytes)
}

// LimitCPU lets a process use only a percentage of one core until the test ends, as the limit of a container does. The
// new cgroup lies below that of the test. If the machine allows none, the test is skipped.
func LimitCPU(t TB, p *Process, percent int) {
	t.Helper()
	parent, version1 := ownCgroup(t, "cpu")
	quota := "cpu.max"
	if version1 {
		quota = "cpu.cfs_quota_us"
	}
	dir, err := os.MkdirTemp(parent, "gracchus-test-")
	if err == nil {
		t.Cleanup(func() {
			_ = writeCgroup(parent, "cgroup.procs", p.Pid()) // it may have ended
			os.Remove(dir)
		})
		if !version1 { // only a threaded cgroup can have a limit below one with processes
			err = errors.Join(writeCgroup(dir, "cgroup.type", "threaded"), writeCgroup(parent, "cgroup.subtree_control", "+cpu"))
		}
		err = errors.Join(err, writeCgroup(dir, quota, percent*1000), writeCgroup(dir, "cgroup.procs", p.Pid())) // microseconds in 100 ms
	}
	if err != nil {
		t.Skipf("a CPU quota, for want of a cgroup: %v", err)
	}
}
