package harness

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Process is a server that a test started. It keeps the output, and shows it if the test fails.
// A Kafka broker counts as ended when it has stopped, although its JVM may go on (see kafkaJVM).
type Process struct {
	t    TB
	name string
	cmd  *exec.Cmd

	mu    sync.Mutex
	lines []string
	grown chan struct{} // closed and replaced when a line is added

	signaling sync.Mutex
	detached  bool // the server has ended, and another one may use its process
	signals   int  // how many were sent

	ended chan struct{} // closed when the process has ended and all output is read
	err   error         // result of the process; read it only after ended is closed
}

// keptLines, and longestLine in bytes, limit the stored output of a process.
const (
	keptLines   = 20000
	longestLine = 64 << 10
)

// StartProcess starts a command that ends with the test.
func StartProcess(t TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	return start(t, name, cmd)
}

func start(t TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	c := startChild(t, name, cmd)
	p := newProcess(t, name, cmd)
	go func() {
		defer close(p.ended)
		for line := range c.lines {
			p.add(line)
		}
		p.err = c.wait()
	}()
	return p
}

// newProcess gives a running command to a test. The caller adds the output, and closes ended.
func newProcess(t TB, name string, cmd *exec.Cmd) *Process {
	p := &Process{t: t, name: name, cmd: cmd, grown: make(chan struct{}), ended: make(chan struct{})}
	t.Cleanup(func() {
		p.Kill()
		switch {
		case os.Getenv("COMPAT_LOGS") != "":
			t.Logf("%s said:\n%s", name, p.Output())
		case t.Failed():
			t.Logf("the last lines of %s:\n%s", name, p.Tail(60))
		}
	})
	return p
}

func (p *Process) add(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.lines) < keptLines {
		p.lines = append(p.lines, line)
	}
	close(p.grown)
	p.grown = make(chan struct{})
}

// WaitFor waits for an output line that matches, and returns the submatches. It fails the test
// if the process ends first or the time is up.
func (p *Process) WaitFor(pattern string, limit time.Duration) []string {
	p.t.Helper()
	re := regexp.MustCompile(pattern)
	deadline := time.After(limit)
	seen := 0
	for {
		ended := p.Ended() // first, so that the lines are complete if it has
		p.mu.Lock()
		lines, grown := p.lines, p.grown
		p.mu.Unlock()
		for ; seen < len(lines); seen++ {
			if m := re.FindStringSubmatch(lines[seen]); m != nil {
				return m
			}
		}
		if ended {
			p.t.Fatalf("%s ended (%v) before it said %q:\n%s", p.name, p.err, pattern, p.Tail(40))
		}
		select {
		case <-grown:
		case <-p.ended:
		case <-deadline:
			p.t.Fatalf("%s did not say %q within %v:\n%s", p.name, pattern, limit, p.Tail(40))
		}
	}
}

// send sends a signal to the process, or with a negative pid to its group. The group can outlive the process.
func (p *Process) send(pid int, signal syscall.Signal) error {
	p.signaling.Lock()
	defer p.signaling.Unlock()
	if p.detached || pid > 0 && p.Ended() {
		return syscall.ESRCH
	}
	p.signals++
	return syscall.Kill(pid, signal)
}

// detach keeps all later signals away from the process. It fails if the process got another signal than the one
// that stopped the server, because that signal could reach the next server.
func (p *Process) detach() bool {
	p.signaling.Lock()
	defer p.signaling.Unlock()
	p.detached = p.signals == 1
	return p.detached
}

// Kill ends the process at once, as kill -9 does. The process may have ended before.
func (p *Process) Kill() {
	if err := p.send(-p.Pid(), syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		p.t.Errorf("kill %s: %v", p.name, err)
	}
	<-p.ended
}

// Pause stops the process with SIGSTOP until Resume.
func (p *Process) Pause() { p.tell(syscall.SIGSTOP) }

// Resume continues a paused process. The process does not know how long it was paused.
func (p *Process) Resume() { p.tell(syscall.SIGCONT) }

func (p *Process) tell(signal syscall.Signal) {
	p.t.Helper()
	if err := p.send(-p.Pid(), signal); err != nil {
		p.t.Errorf("%v to %s: %v", signal, p.name, err)
	}
}

// Signal sends SIGTERM or SIGINT to the process and waits until it has ended. It fails the test
// if that takes longer than limit.
func (p *Process) Signal(signal syscall.Signal, limit time.Duration) error {
	p.t.Helper()
	if err := p.send(p.Pid(), signal); err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	return p.Wait(fmt.Sprint("after ", signal), limit)
}

// Wait waits until the process has ended. It fails the test, with the given reason, if that
// takes longer than limit.
func (p *Process) Wait(why string, limit time.Duration) error {
	p.t.Helper()
	select {
	case <-p.ended:
		return p.err
	case <-time.After(limit):
		p.t.Errorf("%s did not end within %v %s:\n%s", p.name, limit, why, p.Tail(40))
		p.Kill()
		return p.err
	}
}

// Pid returns the process id.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Ended reports whether the process has ended.
func (p *Process) Ended() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// WasKilled reports whether kill -9 has ended the process.
func (p *Process) WasKilled() bool {
	var exit *exec.ExitError
	return p.Ended() && errors.As(p.err, &exit) && exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
}

// Output returns the output so far.
func (p *Process) Output() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.lines, "\n")
}

// Tail returns the last lines of Output.
func (p *Process) Tail(n int) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.lines[max(0, len(p.lines)-n):], "\n")
}

// Run runs a command to its end and returns the output. It fails the test if the command fails
// or the time is up.
func Run(t TB, limit time.Duration, cmd *exec.Cmd) string {
	t.Helper()
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = ownGroup()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	timer := time.AfterFunc(limit, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	err := cmd.Wait()
	if !timer.Stop() {
		t.Fatalf("%s took longer than %v:\n%s", strings.Join(cmd.Args, " "), limit, out.String())
	}
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(cmd.Args, " "), err, out.String())
	}
	return out.String()
}
