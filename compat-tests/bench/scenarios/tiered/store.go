package tiered

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

// StoreCommand is the argument that makes this program an S3 server.
const StoreCommand = "serve-store"

// StoreMain is the main function of the store's process. It prints its address. Each line of its standard input
// has a new delay for all requests, and it repeats the line when that applies.
func StoreMain([]string) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server := buckettest.New()
	defer server.Serve(listener)()
	fmt.Println(listener.Addr())
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		delay, err := time.ParseDuration(lines.Text())
		if err != nil {
			return err
		}
		server.SetDelay(delay)
		fmt.Println(delay)
	}
	return lines.Err()
}

// store is an S3 server in its own process, so that its garbage does not delay the clients.
type store struct {
	harness.Store
	in  io.WriteCloser
	out io.Reader
}

// startStore starts a store that ends with the scenario. It runs on idle processors, because a real store takes no
// processor from the broker.
func startStore(b *runner.Bench) (*store, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	s := &store{Store: harness.Store{Bucket: buckettest.Bucket}}
	cmd := exec.Command("chrt", "--idle", "0", self, StoreCommand)
	if b.Scale.BusyMachine {
		cmd = exec.Command(self, StoreCommand)
	}
	cmd.Env = append(os.Environ(), "GODEBUG=madvdontneed=0") // it keeps its memory, for the reason at noise.BackFreeMemory
	cmd.Stderr = os.Stderr
	if s.in, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if s.out, err = cmd.StdoutPipe(); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	b.Cleanup(func() {
		s.in.Close()
		_ = cmd.Wait() // it has printed its error
	})
	if _, err := fmt.Fscanln(s.out, &s.Addr); err != nil {
		return nil, fmt.Errorf("the store did not start: %w", err)
	}
	return s, nil
}

// setDelay makes each request wait before the store handles it.
func (s *store) setDelay(delay time.Duration) error {
	if _, err := fmt.Fprintln(s.in, delay); err != nil {
		return err
	}
	_, err := fmt.Fscanln(s.out, new(string))
	return err
}
