package programs

import (
	"os/exec"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// The programs of this file pay for each offset of a gap. So the guess for a quiet partition must be small.

// TestSpark takes 10,000 offsets in each batch. It must pass the gap within 100 batches.
func TestSpark(t *testing.T) {
	s := startSite(t)
	folder := t.TempDir()
	s.checkReader(func() *harness.Process {
		program := s.start("Spark", folder, s.python("pyspark", "spark/batches.py", harness.Fetch(t, "spark-kafka")))
		said := program.WaitFor(`^(done after \d+ batches|batch 100)$`, s.limit)[1]
		if said == "batch 100" {
			t.Fatalf("Spark is still in the gap after 100 batches. The log ends at offset %d.", s.end(input))
		}
		t.Log("Spark is", said)
		s.require("run Spark", program.Wait("after its last batch", s.limit))
		return program
	})
}

// TestFaust makes a list of the gap's offsets when it commits. It must commit the end of the log with 512 MiB of memory.
func TestFaust(t *testing.T) {
	s := startSite(t)
	folder := t.TempDir()
	s.checkReader(func() *harness.Process {
		const limited = `ulimit -d $((512 * 1024)) && exec "$@"`
		args := append([]string{"-c", limited, "bash"}, s.python("faust", "faust/reader.py").Args...)
		program := s.start("Faust", folder, exec.Command("bash", args...))
		s.awaitCommit(program, "reader")
		t.Logf("Faust has used %d MiB", program.Memory("VmHWM")>>20)
		s.stop(program)
		return program
	})
}

// awaitCommit waits until the group of a program has committed the end of the input.
func (s *site) awaitCommit(program *harness.Process, group string) {
	s.t.Helper()
	admin, end := kadm.NewClient(s.client()), s.end(input)
	poll.Within(s.limit).Every(100*time.Millisecond).Until(s.t, "the program commits the end of the log", func() bool {
		if program.Ended() {
			s.t.Fatalf("the program has ended before it committed offset %d", end)
		}
		offsets, err := admin.FetchOffsets(s.context(), group)
		return err == nil && offsets[input][0].At == end
	})
}

// checkReader runs a program before and after a loss of records. Each run reads to the end, and goes on where the last one has ended.
func (s *site) checkReader(run func() *harness.Process) {
	old, fresh := numbered("old", 100), numbered("new", 100)
	s.write(old...)
	s.expectRecords(run(), old)
	s.loseSyncedRecords()
	s.write(fresh...)
	s.requireGap(input, 100)
	s.expectRecords(run(), fresh)
}

var gotRecord = regexp.MustCompile(`(?m)^got (.*)$`)

func (s *site) expectRecords(program *harness.Process, want []string) {
	s.t.Helper()
	var got []string
	for _, match := range gotRecord.FindAllStringSubmatch(program.Output(), -1) {
		got = append(got, match[1])
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("the program has got %v, want %v", got, want)
	}
}
