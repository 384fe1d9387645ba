package harness

import (
	"bufio"
	"os"
	"os/exec"
	"syscall"
)

// child is a running command with its output. It belongs to no test.
type child struct {
	cmd    *exec.Cmd
	pipe   *os.File
	output *bufio.Reader
}

// ownGroup lets a command run in its own process group, so a kill also ends the processes that
// it started. The kernel kills the command if the test process ends without cleaning up, for
// example after Ctrl-C or at go test's time limit.
func ownGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

func startChild(t TB, name string, cmd *exec.Cmd) *child {
	t.Helper()
	cmd.SysProcAttr = ownGroup()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer write.Close()
	cmd.Stdout, cmd.Stderr = write, write
	if err := cmd.Start(); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return &child{cmd, read, bufio.NewReaderSize(read, longestLine)}
}

// lines yields the beginning of each line that the command prints from now on. A command blocks if nobody reads them.
func (c *child) lines(yield func(string) bool) {
	for {
		line, more, err := c.output.ReadLine()
		if err != nil || !yield(string(line)) {
			return
		}
		for more && err == nil {
			_, more, err = c.output.ReadLine()
		}
	}
}

func (c *child) wait() error {
	defer c.pipe.Close()
	return c.cmd.Wait()
}
