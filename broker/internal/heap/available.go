package heap

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/gracchus-mq/gracchus/internal/sys/mounts"
)

// Available returns the memory that the process may use: that of the host, or less if its cgroup has a limit.
func Available() (uint64, error) {
	high := func() (uint64, error) { return memoryHigh("/proc/self/cgroup", mounts.Read(mounts.OwnFile)) }
	return least(memlimit.FromCgroup, high, memlimit.FromSystem)
}

// least returns the least of the limits that are known. If none is, it returns the error of the last provider.
func least(providers ...memlimit.Provider) (uint64, error) {
	lowest := uint64(math.MaxUint64)
	var lastErr error
	for _, provider := range providers {
		limit, err := provider()
		if err != nil {
			lastErr = err
			continue
		}
		lowest = min(lowest, limit)
	}
	if lowest == math.MaxUint64 {
		return 0, lastErr
	}
	return lowest, nil
}

// memoryHigh returns the least memory.high of the process's cgroup (v2) and its ancestors. Above it, the kernel does not kill
// the process, but slows it down until it almost stands still. Package memlimit reads only memory.max.
//
// cgroupFile has the cgroups of the process, in the format of /proc/self/cgroup.
func memoryHigh(cgroupFile string, table mounts.Table) (uint64, error) {
	cgroups, err := os.ReadFile(cgroupFile)
	if err != nil {
		return 0, err
	}
	var providers []memlimit.Provider
	for line := range strings.Lines(string(cgroups)) {
		path, isVersion2 := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "0::")
		if !isVersion2 {
			continue
		}
		for _, dir := range cgroupDirs(path, table) {
			providers = append(providers, func() (uint64, error) { return readLimit(filepath.Join(dir, "memory.high")) })
		}
	}
	if len(providers) == 0 {
		return 0, memlimit.ErrNoCgroup
	}
	return least(providers...)
}

// cgroupDirs returns the directories of a cgroup and of its ancestors, as far as they are mounted. A container often sees only a
// part of the hierarchy.
func cgroupDirs(cgroup string, table mounts.Table) (dirs []string) {
	for _, m := range table {
		if m.Type != "cgroup2" || !mounts.Below(cgroup, m.Root) {
			continue
		}
		dir := filepath.Join(m.Point, strings.TrimPrefix(cgroup, m.Root))
		for ; dir != m.Point && mounts.Below(dir, m.Point); dir = filepath.Dir(dir) {
			dirs = append(dirs, dir)
		}
		if dir == m.Point { // otherwise the path leads out of the mount: the cgroup is outside of the process's namespace
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func readLimit(file string) (uint64, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	value := strings.TrimSpace(string(content))
	if value == "max" {
		return 0, memlimit.ErrNoLimit
	}
	return strconv.ParseUint(value, 10, 64)
}
