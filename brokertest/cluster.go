// Package brokertest starts real brokers inside the process of a Go test.
//
//	func TestOrders(t *testing.T) {
//		kafka := brokertest.Start(t, brokertest.Topic("orders", 3))
//		client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addr))
//		...
//	}
//
// Start returns when the broker serves clients, and the broker stops when the test ends. Every
// Kafka client works with it, in this process or in another one. Each test can have its own broker,
// and many tests can run in parallel: the ports are free ones, and all files are in a temporary
// directory. If the test fails, its output has the broker's log.
//
// With the option AllowFaults, a test can lose and delay responses, refuse requests, remove members
// from groups, move leaders and crash brokers.
//
// The brokers change nothing else in the process: no settings of the garbage collector or the
// scheduler, no signals, environment variables or default loggers. No goroutine is left when they
// have stopped.
//
// Records are in files, as usual, but nothing waits for the disk. The cluster's ZooKeeper keeps its
// data in memory.
//
// All that this package exports keeps working in later releases.
//
// The package works on Linux. It also compiles for macOS, but no test runs there. It does not compile
// for Windows. There, run the tests in Linux, or start the container image with Testcontainers.
package brokertest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// stopLimit is more than a clean stop takes, even on a busy host.
const stopLimit = time.Minute

// Cluster is a running cluster. Its brokers have the ids 1, 2 and so on.
//
// A method that does not succeed calls Fatal of the test that has started the cluster. So only the goroutine
// of that test and its cleanups may call the methods. A subtest gets its own Cluster from For.
type Cluster struct {
	Addr  string   // where clients connect to broker 1, such as "127.0.0.1:41234"
	Addrs []string // the same for all brokers. Clients that know all of them survive StopBroker.

	TLS     *tls.Config // for clients; nil without the option TLS
	TLSFile string      // the same CA as a PEM file, for clients that are not written in Go

	t         testing.TB
	log       *tail
	zookeeper *zookeeper
	hosts     []*host
	options   options
	*shared
}

// shared is the state that changes. All results of For have the same one.
type shared struct {
	mu      sync.Mutex // lets one method at a time stop or start brokers
	stopped bool       // the test has ended; guarded by mu
}

// For returns the same cluster for a subtest, which may run in parallel with others. Its methods fail that
// subtest, and its faults end with it.
func (c *Cluster) For(t testing.TB) *Cluster {
	own := *c
	own.t = t
	return &own
}

// Start starts a cluster, by default of one broker. It returns when clients can use all brokers and
// topics.
func Start(t testing.TB, opts ...Option) *Cluster {
	t.Helper()
	c := &Cluster{t: t, log: &tail{}, shared: &shared{}, options: options{brokers: 1, properties: map[string]string{}}}
	for _, set := range opts {
		set(&c.options)
	}
	dir, err := newDirectory(t) // cleanups run in reverse order, so the directory is removed after the brokers have stopped
	if err != nil {
		t.Fatalf("brokertest: %v", err)
	}
	t.Cleanup(c.stop)
	// This package never uses t.Context, because that has ended when a cleanup runs.
	if err := c.start(context.Background(), dir); err != nil {
		t.Fatalf("brokertest: %v", err)
	}
	return c
}

func (c *Cluster) start(ctx context.Context, dir string) (err error) {
	if err := c.options.check(); err != nil {
		return err
	}
	if c.options.tls {
		if c.TLS, c.TLSFile, err = newCertificate(dir); err != nil {
			return err
		}
	}
	logger := slog.New(slog.NewTextHandler(c.log, nil))
	if c.zookeeper, err = startZooKeeper(ctx, logger); err != nil {
		return err
	}
	if err := c.zookeeper.addUsers(ctx, c.options.users); err != nil {
		return err
	}
	for id := 1; id <= c.options.brokers; id++ {
		c.hosts = append(c.hosts, newHost(id, dir, c))
	}
	if err := each(c.hosts, func(h *host) error { return h.start(ctx) }); err != nil {
		return err
	}
	for _, h := range c.hosts {
		c.Addrs = append(c.Addrs, h.clients)
	}
	c.Addr = c.Addrs[0]
	if err := c.createTopics(ctx); err != nil {
		return err
	}
	return c.settle(ctx, c.options.topics...) // waits until the metadata of each broker is complete
}

// stop stops everything, and shows the log if the test has failed.
func (c *Cluster) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	ctx, cancel := context.WithTimeout(context.Background(), stopLimit)
	defer cancel()
	errs := []error{each(c.hosts, func(h *host) error { return h.stop(ctx) })}
	if c.zookeeper != nil {
		errs = append(errs, c.zookeeper.stop(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		c.t.Errorf("brokertest: %v", err)
	}
	if log := c.log.String(); c.t.Failed() && log != "" {
		c.t.Logf("The log of %s:\n%s", text.Count(len(c.hosts), "broker"), log)
	}
}

// StopBroker stops a broker cleanly: first it hands its partitions over to the others. It returns when the other brokers
// know that it has stopped. Clients that connect to the stopped broker are refused.
//
// Clients can still create topics. If too few brokers run, stopped ones get the remaining replicas.
func (c *Cluster) StopBroker(id int) {
	c.t.Helper()
	c.endBroker(id, (*host).stop)
}

// endBroker calls end for a running broker, and waits until the other brokers know that it has gone.
func (c *Cluster) endBroker(id int, end func(*host, context.Context) error) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.host(id)
	if h.broker == nil {
		c.t.Fatalf("brokertest: broker %d is stopped already", id)
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopLimit)
	defer cancel()
	err := end(h, ctx)
	if err == nil {
		err = h.holdPorts() // so that nobody else takes the ports before StartBroker
	}
	if err == nil {
		err = c.settle(ctx)
	}
	if err != nil {
		c.t.Fatalf("brokertest: %v", err)
	}
}

// StartBroker starts a broker again that StopBroker or CrashBroker has ended. It has the same address and data.
func (c *Cluster) StartBroker(id int) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.host(id)
	if h.broker != nil {
		c.t.Fatalf("brokertest: broker %d runs already", id)
	}
	ctx := context.Background()
	err := h.start(ctx)
	if err == nil {
		err = c.settle(ctx)
	}
	if err != nil {
		c.t.Fatalf("brokertest: %v", err)
	}
}

var errStopped = errors.New("the cluster has stopped: a cleanup that uses it must be registered after Start")

func (c *Cluster) running() []*host {
	return lists.Filter(c.hosts, func(h *host) bool { return h.broker != nil })
}

// host returns the host of a broker, for a method that stops or starts it. The caller holds c.mu.
func (c *Cluster) host(id int) *host {
	c.t.Helper()
	if c.stopped {
		c.t.Fatalf("brokertest: %v", errStopped)
	}
	if id < 1 || id > len(c.hosts) {
		c.t.Fatalf("brokertest: there is no broker %d: the ids are 1 to %d", id, len(c.hosts))
	}
	return c.hosts[id-1]
}

// each calls do for all hosts at the same time.
func each(hosts []*host, do func(*host) error) error {
	errs := make([]error, len(hosts))
	var calls sync.WaitGroup
	for i, h := range hosts {
		calls.Go(func() {
			if err := do(h); err != nil {
				errs[i] = fmt.Errorf("broker %d: %w", h.id, err)
			}
		})
	}
	calls.Wait()
	return errors.Join(errs...)
}
