// Package local runs a cluster on one host for `gracchus local`. Each broker is a process, so that it can be
// killed. ZooKeeper runs in the parent process. The package is not a public API.
package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Config says which cluster to run.
type Config struct {
	Dir       string
	Brokers   int
	Port      int      // the port of broker 1; the other brokers and then ZooKeeper get the next ones
	Command   []string // starts a broker that stops when its standard input ends; it gets the flags of "gracchus start"
	Overrides []string // name=value

	// Event reports what happens to a broker. Ready is called when all brokers have started. The calls never overlap.
	Event func(text string)
	Ready func(brokers []Status)
}

// Status is the state of a broker.
type Status struct {
	ID      int    `json:"id"`
	Running bool   `json:"running"`
	Address string `json:"address"`
	Console string `json:"console"` // "" if it does not run
	Process int    `json:"process"` // 0 if it does not run
	Log     string `json:"log"`
}

// address returns the address of broker n. ZooKeeper has the address after the last broker.
func (c *Config) address(n int) string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(c.Port+n-1))
}

func (c *Config) zooKeeper() string { return c.address(c.Brokers + 1) }

func (c *Config) dataOf(id int) string { return filepath.Join(c.Dir, fmt.Sprintf("broker-%d", id)) }

// Own returns the names of the properties that the user must not override, because this package must control their values.
func Own() []string {
	return []string{"broker.id", "listeners", "advertised.listeners", "log.dir", "log.dirs", "zookeeper.connect"}
}

// Properties returns the settings of a broker, as name=value. Later ones win.
func (c *Config) Properties(id int) []string {
	replicas := min(c.Brokers, 3)
	all := []string{
		fmt.Sprint("broker.id=", id),
		"listeners=PLAINTEXT://" + c.address(id),
		"log.dirs=" + c.dataOf(id),
		"zookeeper.connect=" + c.zooKeeper(),
		// These make failures and recoveries quick enough to watch.
		"zookeeper.session.timeout.ms=6000", "controlled.shutdown.retry.backoff.ms=200", "leader.imbalance.check.interval.seconds=10",
		"gracchus.shutdown.linger.ms=0",
	}
	for _, name := range []string{"default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
		all = append(all, fmt.Sprintf("%s.replication.factor=%d", name, replicas))
	}
	for _, name := range []string{"min.insync.replicas", "transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr"} {
		all = append(all, fmt.Sprintf("%s=%d", name, max(replicas-1, 1)))
	}
	return append(all, c.Overrides...)
}

// cluster is a running cluster. It is safe for concurrent use.
type cluster struct {
	cfg       Config
	callbacks sync.Mutex // held during calls of cfg.Event and cfg.Ready

	mu        sync.Mutex
	processes []*process // the latest of each broker, or nil
	ending    bool       // no broker may start any more
}

// Run runs the cluster until ctx ends. No broker runs when it returns.
func Run(ctx context.Context, cfg Config) (err error) {
	cfg.Dir, err = filepath.Abs(cfg.Dir)
	if err != nil {
		return err
	}
	if err := cfg.check(ctx); err != nil {
		return err
	}
	c := &cluster{cfg: cfg, processes: make([]*process, cfg.Brokers)}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stopZooKeeper, err := c.startZooKeeper(ctx, fail)
	if err != nil {
		return err
	}
	defer stopZooKeeper()
	stopServing, err := serve(ctx, c) // accepts the requests of other "gracchus local" commands
	if err != nil {
		return err
	}
	defer stopServing()
	defer c.stopAll()
	err = c.startAll(ctx)
	if err == nil { // all brokers have started, so run until ctx ends
		c.callbacks.Lock()
		cfg.Ready(c.status())
		c.callbacks.Unlock()
		<-ctx.Done()
	}
	if ctx.Err() != nil { // the caller or a failure of ZooKeeper has ended ctx, which also explains an interrupted start
		err = context.Cause(ctx)
	}
	if errors.Is(err, context.Canceled) { // an ordinary stop
		return nil
	}
	return err
}

// startAll starts the brokers one after the other, so that their consoles get ports in the same order.
func (c *cluster) startAll(ctx context.Context) error {
	for id := 1; id <= c.cfg.Brokers; id++ {
		if err := c.start(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// check finds the likely mistakes before anything starts.
func (c *Config) check(ctx context.Context) error {
	if _, err := Ask(ctx, c.Dir, Request{}); err == nil { // only a running cluster responds
		return fmt.Errorf("a cluster runs in %s already; a second one needs another --dir and --port", c.Dir)
	}
	if _, err := os.Stat(c.dataOf(c.Brokers + 1)); err == nil {
		return fmt.Errorf("the cluster in %s has more than %d brokers; raise --brokers, or choose another --dir", c.Dir, c.Brokers)
	}
	for n := 1; n <= c.Brokers+1; n++ { // the last port is ZooKeeper's
		l, err := net.Listen("tcp", c.address(n))
		if err != nil {
			return fmt.Errorf("the cluster needs the ports %d to %d; --port chooses others: %w", c.Port, c.Port+c.Brokers, err)
		}
		l.Close()
	}
	return os.MkdirAll(c.Dir, 0o750)
}

// startZooKeeper returns when ZooKeeper listens. It calls fail if ZooKeeper ends by itself.
func (c *cluster) startZooKeeper(ctx context.Context, fail func(error)) (stop func(), err error) {
	log, err := openLog(filepath.Join(c.cfg.Dir, "zookeeper.log"))
	if err != nil {
		return nil, err
	}
	running, end := context.WithCancel(context.WithoutCancel(ctx)) // ZooKeeper outlives ctx, because the brokers need it while they stop
	var ended sync.WaitGroup
	ended.Go(func() {
		defer log.Close()
		logger := slog.New(slog.NewTextHandler(log, nil))
		err := broker.RunZooKeeper(running, c.cfg.zooKeeper(), filepath.Join(c.cfg.Dir, "zookeeper"), logger)
		fail(err)
	})
	stop = func() {
		end()
		ended.Wait()
	}
	for ctx.Err() == nil {
		if conn, err := net.Dial("tcp", c.cfg.zooKeeper()); err == nil {
			conn.Close()
			return stop, nil
		}
		time.Sleep(10 * time.Millisecond)
	}
	stop()
	return nil, context.Cause(ctx)
}

func openLog(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
}

func (c *cluster) report(id int, text string) {
	c.callbacks.Lock()
	defer c.callbacks.Unlock()
	c.cfg.Event(fmt.Sprintf("broker %d %s", id, text))
}

// start returns when the broker serves clients.
func (c *cluster) start(ctx context.Context, id int) error {
	p, err := c.launch(id)
	if err != nil {
		return err
	}
	select {
	case <-p.ready:
		return nil
	case <-p.ended:
		return fmt.Errorf("broker %d did not start: %s", id, p.lastLine)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *cluster) launch(id int) (*process, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ending {
		return nil, errors.New("the cluster is stopping")
	}
	if c.processes[id-1].running() {
		return nil, fmt.Errorf("broker %d runs already", id)
	}
	args := slices.Clone(c.cfg.Command)
	for _, property := range c.cfg.Properties(id) {
		args = append(args, "--override", property)
	}
	p, err := startProcess(args, c.cfg.dataOf(id)+".log", func(text string) { c.report(id, text) })
	if err != nil {
		return nil, fmt.Errorf("start broker %d: %w", id, err)
	}
	c.processes[id-1] = p
	return p, nil
}

// stop sends a signal to a broker, and returns when it has ended.
func (c *cluster) stop(id int, signal syscall.Signal) error {
	c.mu.Lock()
	p := c.processes[id-1]
	c.mu.Unlock()
	if !p.running() {
		return fmt.Errorf("broker %d does not run", id)
	}
	p.end(signal)
	return nil
}

// stopAll stops the brokers in the reverse order of their start. Broker 1 thus stays in sync until the end, and it is also the
// first to start next time.
func (c *cluster) stopAll() {
	c.mu.Lock()
	c.ending = true
	c.mu.Unlock()
	for id := c.cfg.Brokers; id > 0; id-- {
		_ = c.stop(id, syscall.SIGTERM) // it may have been stopped before
	}
}

func (c *cluster) status() (all []Status) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, p := range c.processes {
		s := Status{ID: i + 1, Running: p.running(), Address: c.cfg.address(i + 1), Log: c.cfg.dataOf(i+1) + ".log"}
		if s.Running {
			s.Process = p.cmd.Process.Pid
			if async.IsClosed(p.ready) {
				s.Console = p.console
			}
		}
		all = append(all, s)
	}
	return all
}
