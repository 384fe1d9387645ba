package compat

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const cleanShutdown = ".kafka_cleanshutdown"

// When a terminal is closed, the shell and the kernel may each send a SIGHUP. The first one
// stops the broker cleanly. The second one must not interrupt this.
func TestTerminalCloses(t *testing.T) {
	// Under nohup, the broker would inherit that SIGHUP is ignored. It does not inherit a handler.
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, syscall.SIGHUP)
	b := harness.StartGracchus(t, harness.Options{})
	signal.Stop(handled)
	if err := syscall.Kill(b.Pid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	b.WaitFor("msg=stopping", 20*time.Second)
	if err := b.Signal(syscall.SIGHUP, 20*time.Second); err != nil {
		t.Errorf("it ended with %v", err)
	}
	if _, err := os.Stat(filepath.Join(b.Options.Dirs[0], cleanShutdown)); err != nil {
		t.Error(err)
	}
}

func TestNohup(t *testing.T) {
	p := harness.StartProcess(t, "gracchus", exec.Command("nohup", startArgs(t, filepath.Join(t.TempDir(), "data"))...))
	b := &harness.Broker{Process: p, Addr: p.WaitFor(`ready.*PLAINTEXT://([^\s",]+)`, time.Minute)[1]}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?m)^SigIgn:\s.*[13579bdf]$`).Match(status) { // SIGHUP is the lowest bit
		t.Errorf("the broker does not ignore SIGHUP:\n%s", status)
	}
	if err := syscall.Kill(p.Pid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	createTopic(t, b, "still-here", 1, nil)
	b.StopCleanly(t)
}

// The broker keeps running when the reader of its log ends. It logs again when there is a new
// reader.
func TestLogReaderEnds(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, "log")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	reader := openLog(t, pipe)
	data := filepath.Join(dir, "data")
	args := startArgs(t, data)
	cmd := exec.Command(args[0], append(args[1:], "--log-level", "debug")...)
	out, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	out.Close()
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	t.Cleanup(func() { cmd.Process.Kill() })

	b := &harness.Broker{Addr: reader.waitFor(`ready.*PLAINTEXT://([^\s",]+)`)}
	reader.file.Close()
	createTopic(t, b, "unheard", 1, nil) // this writes a log line

	reader = openLog(t, pipe)
	createTopic(t, b, "heard", 1, nil)
	reader.waitFor("(heard)")
	reader.file.Close()

	cmd.Process.Signal(syscall.SIGTERM)
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("it ended with %v", err)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("the broker did not end after SIGTERM")
	}
	if _, err := os.Stat(filepath.Join(data, cleanShutdown)); err != nil {
		t.Error(err)
	}
}

// startArgs returns a command that starts a separate broker with this directory.
func startArgs(t *testing.T, dir string) []string {
	return []string{harness.Binary(t), "start", "--override", "listeners=PLAINTEXT://127.0.0.1:0", "--override", "log.dirs=" + dir}
}

type logReader struct {
	t     *testing.T
	file  *os.File
	lines *bufio.Scanner
}

// openLog opens a named pipe for reading. It does not wait for a writer.
func openLog(t *testing.T, pipe string) *logReader {
	t.Helper()
	file, err := os.OpenFile(pipe, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return &logReader{t, file, bufio.NewScanner(file)}
}

// waitFor reads until a line matches, and returns its first submatch.
func (r *logReader) waitFor(pattern string) string {
	r.t.Helper()
	re := regexp.MustCompile(pattern)
	r.file.SetReadDeadline(time.Now().Add(time.Minute))
	var seen strings.Builder
	for r.lines.Scan() {
		if m := re.FindStringSubmatch(r.lines.Text()); m != nil {
			return m[1]
		}
		fmt.Fprintln(&seen, r.lines.Text())
	}
	r.t.Fatalf("the log ended with error %v before a line matched %q:\n%s", r.lines.Err(), pattern, seen.String())
	return ""
}
