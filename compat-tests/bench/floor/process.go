package floor

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

type Process struct {
	cmd       *exec.Cmd
	stdin     io.Closer
	addr      string
	File      string // the file that it writes
	KafkaAddr string // address for Kafka clients
}

func Start(dir string) (*Process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	f := &Process{File: filepath.Join(dir, "floor")}
	f.cmd = exec.Command(self, Command, f.File)
	f.cmd.Stderr = os.Stderr
	f.cmd.Env = append(os.Environ(), "GODEBUG=asyncpreemptoff=1")
	if f.stdin, err = f.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	stdout, err := f.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := f.cmd.Start(); err != nil {
		return nil, err
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		return nil, fmt.Errorf("the floor did not start: %w", err)
	}
	_, err = fmt.Sscan(line, &f.addr, &f.KafkaAddr)
	return f, err
}

func (f *Process) Pid() int { return f.cmd.Process.Pid }

func (f *Process) Stop() {
	f.stdin.Close()
	_ = f.cmd.Wait()
	_ = os.Remove(f.File)
}

func (f *Process) dial(conversation string) (net.Conn, error) {
	conn, err := net.Dial("tcp", f.addr)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(timeout.Load))
	if _, err := fmt.Fprintln(conn, conversation); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// floorInFlight is the number of requests in flight of an idempotent producer.
const floorInFlight = 5

// Empty truncates the file that the floor has written. This is not measured, just like the
// deletion of a broker's topic.
func (f *Process) Empty() error { return os.Truncate(f.File, 0) }

// Write sends n frames of a size and waits for their responses.
func (f *Process) Write(n, size int64) error {
	conn, err := f.dial("write")
	if err != nil {
		return err
	}
	return SendFrames(conn, n, size)
}

// SendFrames has the conversation "write", and closes the connection.
func SendFrames(conn net.Conn, n, size int64) error {
	defer conn.Close()
	frame := make([]byte, 4+size)
	binary.BigEndian.PutUint32(frame, uint32(size))
	for _, v := range payload.Make(1<<10, 64) {
		for at := 4 + len(v); at < len(frame); at += 64 * len(v) {
			copy(frame[at:], v)
		}
	}
	window := make(chan struct{}, floorInFlight)
	read := make(chan error, 1)
	go func() {
		response := make([]byte, 4+floorResponse)
		for range n {
			if _, err := io.ReadFull(conn, response); err != nil {
				conn.Close() // ends the writer
				read <- err
				return
			}
			<-window
		}
		read <- nil
	}()
	for range n {
		select {
		case window <- struct{}{}:
		case err := <-read:
			return err
		}
		if _, err := conn.Write(frame); err != nil {
			return err
		}
	}
	return <-read
}

// Serve makes the floor serve a partition from the folder of the broker that wrote it.
func (f *Process) Serve(topic, folder string) error {
	_, err := f.Ask(fmt.Sprintf("serve %s %s", topic, folder))
	return err
}

// Relay makes the floor serve an empty partition that clients can produce to.
func (f *Process) Relay(topic string) error {
	_, err := f.Ask("relay " + topic)
	return err
}

// Greet makes the floor accept TLS connections with the key and certificate in a file. It returns their
// address.
func (f *Process) Greet(file string) (addr string, err error) { return f.Ask("greet " + file) }

// Decrypt is greet for a connection on which frames are sent to be written.
func (f *Process) Decrypt(file string) (addr string, err error) { return f.Ask("decrypt " + file) }

// Ask has a conversation of one line, and returns the answer.
func (f *Process) Ask(what string) (answer string, err error) {
	conn, err := f.dial(what)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if answer, err = bufio.NewReader(conn).ReadString('\n'); err != nil {
		return "", fmt.Errorf("the floor does not %s: %w", what, err)
	}
	return strings.TrimSpace(answer), nil
}

func (f *Process) Spent(do func() error) (time.Duration, error) {
	return process.Spent([]int{f.Pid()}, do)
}
