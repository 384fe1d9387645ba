// Package client connects the program's commands to a cluster. It needs only the requests of Kafka 0.11.
package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/cluster/dialer"
)

// Config says how a command connects to a cluster.
type Config struct{ dialer.Config }

// Load reads the values of --bootstrap-server and --command-config. See [dialer.Load].
func Load(servers, file string) (*Config, error) {
	cfg, err := dialer.Load(servers, file)
	if err != nil {
		return nil, err
	}
	return &Config{*cfg}, nil
}

// maxResponseBytes is the highest limit that kgo takes. The metadata of a million partitions can exceed its default of 100 MiB.
// It is still less than the first four bytes of a response of HTTP or SSH, read as a size.
const maxResponseBytes = 1 << 30

// Client is a client of a cluster.
type Client struct {
	*kgo.Client
	cfg       *Config
	brokers   *brokers
	zooKeeper func() zooKeeperState // asks the brokers at its first call
}

// Connect returns a client that has reached a broker. If there is none, the error is a *dialer.ConnectError for
// each server. It says what to change.
func (c *Config) Connect(ctx context.Context, opts ...kgo.Opt) (*Client, error) {
	b := &brokers{cfg: c, failed: map[string]error{}, named: map[string]bool{}}
	k, err := kgo.NewClient(slices.Concat(c.Options(b.dial), []kgo.Opt{kgo.WithHooks(b), kgo.BrokerMaxReadBytes(maxResponseBytes)}, opts)...)
	if err != nil {
		return nil, err
	}
	closeOnce := sync.OnceFunc(k.Close)
	stop := context.AfterFunc(ctx, func() { // kgo's first request on a connection ignores ctx
		if errors.Is(ctx.Err(), context.Canceled) {
			closeOnce()
		}
	})
	err = k.Ping(ctx)
	if !stop() && err == nil && errors.Is(ctx.Err(), context.Canceled) {
		err = ctx.Err()
	}
	if err != nil {
		closeOnce()
		if ctx.Err() != nil && !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return nil, ctx.Err()
		}
		return nil, c.explainAll(context.WithoutCancel(ctx), b, err)
	}
	return &Client{Client: k, cfg: c, brokers: b, zooKeeper: sync.OnceValue(c.askAboutZooKeeper)}, nil
}

// explainAll explains why no server could be used. err is the error of the last one.
func (c *Config) explainAll(ctx context.Context, b *brokers, err error) error {
	failed, last := b.failures()
	var all []error
	for _, address := range c.Servers {
		if cause, ok := failed[address]; ok {
			all = append(all, c.Explain(ctx, address, cause))
		} else if address == last {
			all = append(all, c.Explain(ctx, address, err))
		}
	}
	if len(all) == 0 {
		return err
	}
	return errors.Join(all...)
}

// Explain returns the error of a request. If the brokers have lost ZooKeeper, or partitions wait for replicas, the error
// says so. If a broker cannot be reached, the error names it: clients connect to the addresses that the cluster gives them.
func (cl *Client) Explain(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || records.IsLocal(err) || errors.As(err, new(*dialer.ConnectError)) {
		return err
	}
	if errors.Is(err, errWaits) {
		return err // it is explained already
	}
	explained := cl.explainFailures(err)
	if !mayComeFromWait(err) {
		return explained
	}
	if z := cl.zooKeeper(); !z.known || z.lost != "" { // silent brokers would only delay the error again
		return explained
	}
	if waits := cl.cfg.describeWaits(); waits != "" {
		return &explain.Error{Text: fmt.Sprintf("%v; the cause may be %s", err, waits), Err: errors.Join(explained, errWaits)}
	}
	return explained
}

// isOneOf reports whether an error wraps one of these causes.
func isOneOf(err error, causes ...error) bool {
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// explainFailures adds a lost ZooKeeper or an unreachable broker to an error.
func (cl *Client) explainFailures(err error) error {
	failed, _ := cl.brokers.failures()
	if !errors.As(err, new(*net.OpError)) { // a bootstrap server that is down causes no other error
		maps.DeleteFunc(failed, func(address string, _ error) bool { return !cl.brokers.isNamed(address) })
	}
	if len(failed) == 0 || errors.As(err, new(*kerr.Error)) || errors.As(err, new(*records.RemoteError)) {
		if mayLackZooKeeper(err) && cl.zooKeeper().lost != "" {
			return &dialer.ConnectError{Err: err, Text: fmt.Sprintf("%v; %s", err, cl.zooKeeper().lost)}
		}
		return err
	}
	address := slices.Min(slices.Collect(maps.Keys(failed)))
	text := fmt.Sprintf("the cluster names a broker at %s, which cannot be reached from here (%v): it must run and have room for connections, and its advertised.listeners must have an address that works for clients", address, failed[address])
	switch z := cl.zooKeeper(); {
	case z.lost != "":
		text = fmt.Sprintf("%s. They also keep naming brokers that have stopped, and the one at %s cannot be reached (%v)", z.lost, address, failed[address])
	case !z.known:
		text += "; if it has stopped, check that the other brokers still have their ZooKeeper"
	}
	return &dialer.ConnectError{Address: address, Err: failed[address], Text: text}
}

// brokers remembers which brokers could not be reached. It is safe for concurrent use.
type brokers struct {
	cfg *Config

	mu     sync.Mutex
	last   string           // the address of the latest connection
	failed map[string]error // by address, until a connection succeeds
	named  map[string]bool  // the addresses that came from the cluster's metadata
}

// OnBrokerConnect implements [kgo.HookBrokerConnect].
func (b *brokers) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, _ error) {
	if broker.NodeID < 0 { // a bootstrap server
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.named[net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))] = true
}

func (b *brokers) isNamed(address string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.named[address]
}

func (b *brokers) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := b.cfg.Dial(ctx, address)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last = address
	delete(b.failed, address)
	if err != nil && !errors.Is(err, context.Canceled) {
		b.failed[address] = err
	}
	return conn, err
}

func (b *brokers) failures() (failed map[string]error, last string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.failed), b.last
}
