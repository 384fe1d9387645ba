package heap

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/gracchus-mq/gracchus/internal/sys/mounts"
)

func TestMemoryHigh(t *testing.T) {
	const none = 0
	for name, c := range map[string]struct {
		cgroups string
		root    string            // the cgroup that is mounted
		high    map[string]string // memory.high by the directory below the mount
		want    uint64
	}{
		"its own":              {"0::/a/b\n", "/", map[string]string{"a": "max\n", "a/b": "4096\n"}, 4096},
		"that of an ancestor":  {"0::/a/b/c\n", "/", map[string]string{"a": "4096\n", "a/b": "max\n", "a/b/c": "8192\n"}, 4096},
		"in a namespace":       {"0::/\n", "/", map[string]string{".": "4096\n"}, 4096},
		"a part is mounted":    {"0::/pod/a\n", "/pod", map[string]string{".": "8192\n", "a": "4096\n", "pod/a": "1\n"}, 4096},
		"beside version 1":     {"4:memory:/x\n0::/a\n", "/", map[string]string{"a": "4096\n", "x": "1\n"}, 4096},
		"no limit":             {"0::/a\n", "/", map[string]string{"a": "max\n"}, none},
		"no memory controller": {"0::/a\n", "/", nil, none},
		"that of a sibling":    {"0::/a\n", "/", map[string]string{"b": "4096\n", "a/child": "4096\n"}, none},
		"another is mounted":   {"0::/pod2\n", "/pod", map[string]string{".": "4096\n"}, none},
		"outside of the mount": {"0::/../a\n", "/", map[string]string{".": "4096\n", "../a": "4096\n"}, none},
		"only version 1":       {"4:memory:/a\n", "/", map[string]string{"a": "4096\n"}, none},
	} {
		dir := t.TempDir()
		point, cgroupFile := filepath.Join(dir, "mount"), filepath.Join(dir, "cgroup")
		writeFile(t, cgroupFile, c.cgroups)
		for cgroup, value := range c.high {
			writeFile(t, filepath.Join(point, cgroup, "memory.high"), value)
		}
		table := mounts.Table{{Point: dir, Root: "/", Type: "tmpfs"}, {Point: point, Root: c.root, Type: "cgroup2"}}
		got, err := memoryHigh(cgroupFile, table)
		if got != c.want || (err != nil) != (c.want == none) {
			t.Errorf("%s: %d with the error %v, want %d", name, got, err, c.want)
		}
	}
}

func writeFile(t *testing.T, file, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTheLeastKnownLimitCounts(t *testing.T) {
	errUnknown := errors.New("unknown")
	unknown := func() (uint64, error) { return 0, errUnknown }
	if got, err := least(memlimit.Limit(8), unknown, memlimit.Limit(4), memlimit.Limit(6)); got != 4 || err != nil {
		t.Errorf("the limit is %d with the error %v, want 4", got, err)
	}
	if _, err := least(unknown, unknown); !errors.Is(err, errUnknown) {
		t.Errorf("without a known limit, the error is %v", err)
	}
}
