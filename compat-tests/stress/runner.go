package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// testTimeout ends a run that hangs, with the stacks of its goroutines. scripts/test has the same limit for a package.
const testTimeout = 40 * time.Minute

// A runner builds test binaries, and runs single tests in them.
type runner struct {
	root     string
	work     string // has the binaries, and the temporary files of the runs
	passes   io.Writer
	failures io.Writer

	binaries sync.Map   // of each folder, a function that builds its binary once
	printing sync.Mutex // keeps the text of a failure in one piece
}

// repeat runs tests until the schedule has no more, or ctx ends.
func (r *runner) repeat(ctx context.Context, s *schedule, workers int) {
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for ctx.Err() == nil {
				h := s.next()
				if h == nil {
					return
				}
				result := r.run(ctx, h.test)
				if result.outcome == passed {
					fmt.Fprintln(r.passes, h.test)
				}
				if s.record(h, result.outcome, result.took) {
					r.printFailure(h.test, result.output)
				}
			}
		})
	}
	wg.Wait()
}

type result struct {
	outcome outcome
	took    time.Duration // without the time to build the binary
	output  []byte
}

func (r *runner) run(ctx context.Context, t test) result {
	binary, err := r.binary(ctx, t.folder)
	if ctx.Err() != nil {
		return result{outcome: unfinished}
	}
	if err != nil {
		return result{outcome: failed, output: []byte(err.Error())}
	}
	if binary == "" {
		return result{outcome: skipped}
	}
	began := time.Now()
	output, err := r.command(ctx, t.folder, binary, "-test.v", "-test.paniconexit0", "-test.timeout="+testTimeout.String(), "-test.run=^"+t.name+"$")
	res := result{took: time.Since(began), output: output}
	// A test may have reported a failure before the time limit ended it.
	hasReportedFailure := bytes.Contains(output, []byte("--- FAIL: "+t.name))
	switch {
	case err != nil && ctx.Err() != nil && !hasReportedFailure:
		res.outcome = unfinished
	case err != nil:
		res.outcome = failed
		res.output = fmt.Appendln(output, err)
	case bytes.Contains(output, []byte("--- PASS: "+t.name+" ")):
		res.outcome = passed
	default:
		res.outcome = skipped
	}
	return res
}

// binary returns the test binary of a folder, or "" if build constraints exclude all of its test files.
func (r *runner) binary(ctx context.Context, folder string) (string, error) {
	build, _ := r.binaries.LoadOrStore(folder, sync.OnceValues(func() (string, error) {
		binary := filepath.Join(r.work, strings.ReplaceAll(folder, "/", "+")+".test")
		if output, err := r.command(ctx, folder, "go", "test", "-c", "-vet=off", "-o", binary); err != nil {
			return "", fmt.Errorf("%sgo test -c: %w", output, err)
		}
		if _, err := os.Stat(binary); os.IsNotExist(err) {
			return "", nil
		}
		return binary, nil
	}))
	return build.(func() (string, error))()
}

// command runs a program in a folder of the repository. If ctx ends, it kills the program and its children. Their
// temporary files are below r.work, because a killed test cannot remove them.
func (r *runner) command(ctx context.Context, folder, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = filepath.Join(r.root, folder)
	cmd.Env = append(cmd.Environ(), "TMPDIR="+r.work)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second // a child in another process group may keep the output open
	return cmd.CombinedOutput()
}

func (r *runner) printFailure(t test, output []byte) {
	r.printing.Lock()
	defer r.printing.Unlock()
	fmt.Fprintf(r.failures, "\nFAILED: %s\n", t)
	for line := range strings.Lines(string(output)) {
		fmt.Fprintf(r.failures, "    %s\n", strings.TrimSuffix(line, "\n"))
	}
	fmt.Fprintf(r.failures, "  Repeat it with: STRESS_TESTS='^%s$' scripts/test stress\n", t)
}
