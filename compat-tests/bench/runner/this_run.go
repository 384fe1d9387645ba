package runner

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// kafkaVersion is the version that scripts/fetch downloads.
const kafkaVersion = "3.9.2"

// ThisRun describes the machine and the commit that are measured.
func ThisRun(s Scale, now time.Time) results.Run {
	r := results.Run{
		Date: now.Format(time.DateOnly), Scale: s.Name, CPU: cpuModel(), Cores: runtime.NumCPU(),
		Go: strings.TrimPrefix(runtime.Version(), "go"), Java: javaVersion(), Kafka: kafkaVersion, Gracchus: commit(),
		Load: otherLoad(readLoadAverage), TCP: network.CongestionControlled(),
	}
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) == nil {
		r.MemoryGB = int((info.Totalram*uint64(info.Unit) + 1<<29) >> 30)
	}
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		r.Kernel = unix.ByteSliceToString(name.Release[:])
	}
	return r
}

func cpuModel() string {
	file, err := os.Open("/proc/cpuinfo")
	if err != nil {
		return runtime.GOARCH
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if name, value, is := strings.Cut(lines.Text(), ":"); is && strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return runtime.GOARCH
}

// otherLoad returns the load average of the last minute, or 0 if the machine is idle now. A run that has just ended
// leaves a high average, but does not disturb the next one. read returns the text of /proc/loadavg.
func otherLoad(read func() string) float64 {
	var average float64
	running := make([]float64, 21)
	for i := range running {
		time.Sleep(10 * time.Millisecond)
		if _, err := fmt.Sscanf(read(), "%f %f %f %f/", &average, new(float64), new(float64), &running[i]); err != nil {
			return 0
		}
	}
	if results.Median(running) <= 1 { // this thread counts too
		return 0
	}
	return average
}

// readLoadAverage returns "" on a system without the file.
func readLoadAverage() string {
	content, _ := os.ReadFile("/proc/loadavg")
	return string(content)
}

func javaVersion() string {
	out, _ := exec.Command("java", "-version").CombinedOutput()
	if m := regexp.MustCompile(`version "([^"]+)"`).FindSubmatch(out); m != nil {
		return string(m[1])
	}
	return "unknown"
}

// product selects the files of which the broker is built, for git.
var product = []string{"--", ".", ":!docs", ":!compat-tests", ":!scripts", ":!*.md", ":!*_test.go"}

// commit returns the last commit that changed the broker, so the parts of a long run have the same one. It adds a
// mark if the broker's files have changed since.
func commit() string {
	git := func(args ...string) (string, error) {
		out, err := exec.Command("git", slices.Concat([]string{"-C", harness.Repository()}, args, product)...).Output()
		return strings.TrimSpace(string(out)), err
	}
	head, err := git("log", "-1", "--abbrev=12", "--format=%h")
	if err != nil {
		return "unknown"
	}
	if changed, err := git("status", "--porcelain"); err != nil || changed != "" {
		return head + " with changes"
	}
	return head
}
