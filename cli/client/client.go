// Package client connects the program's commands to a cluster. It needs only the requests of Kafka 0.11.
//
// A broker is frozen if it accepts connections but does not respond.
package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/cli/internal/network"
	"github.com/gracchus-mq/gracchus/cluster/dialer"
	"github.com/gracchus-mq/gracchus/config"
)

// Config says how a command connects to a cluster.
type Config struct {
	dialer.Config
	Timeout time.Duration // the value of --timeout
}

// Load reads the values of --bootstrap-server and --command-config. See [dialer.Load].
func Load(servers, file string) (*Config, error) {
	cfg, err := dialer.Load(servers, file)
	if err != nil {
		return nil, err
	}
	return newConfig(cfg), nil
}

// Parse is Load for properties in memory.
func Parse(servers string, properties map[string]string) (*Config, error) {
	settings, err := config.ParseClient(properties)
	if err != nil {
		return nil, err
	}
	cfg, err := dialer.New(servers, settings)
	if err != nil {
		return nil, err
	}
	return newConfig(cfg), nil
}

func newConfig(cfg *dialer.Config) *Config {
	if network.Dial != nil {
		cfg.DialTCP = network.Dial
	}
	return &Config{Config: *cfg, Timeout: DefaultTimeout}
}

// Client is a client of a cluster.
type Client struct {
	*kgo.Client
	Server string // the bootstrap server that has responded

	cfg     *Config
	brokers *brokers // remembers the addresses at which a connection has failed
	// zooKeeper asks the brokers whether they are connected to ZooKeeper, and caches the result.
	zooKeeper func() zooKeeperState
}

// Connect returns a client that has reached a broker. If no bootstrap server responds, the error joins a
// *dialer.ConnectError for each server, which tells the user what to change.
func (c *Config) Connect(ctx context.Context, opts ...kgo.Opt) (*Client, error) {
	limited, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	cl, failures := c.bootstrap(limited, opts...)
	if failures == nil {
		return cl, nil
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}
	// Find the causes for all servers at the same time. That may need new connections, so it must not end with ctx's deadline.
	_, errs := admin.AskAll(failures, func(f failure) (any, error) {
		return nil, c.Config.Explain(context.WithoutCancel(ctx), f.server, f.err)
	})
	return nil, errors.Join(errs...)
}

// BootstrapFirst returns the broker for the requests of a check that has little time.
func (cl *Client) BootstrapFirst() admin.BootstrapFirst {
	return admin.BootstrapFirst{Client: cl.Client}
}

// errKeepsLoading marks an error whose text says what to do about a coordinator that is loading.
var errKeepsLoading = errors.New("a coordinator keeps loading")

// Explain adds the probable cause to the error of a request. It looks for three causes:
//   - The brokers have lost ZooKeeper.
//   - A broker cannot be reached. The error names its address, which the cluster has given and the user may never have seen.
//   - Partitions wait.
//
// Explain looks for waiting partitions only if no broker has lost ZooKeeper. It names them in place of an unreachable broker.
// If nothing explains a coordinator that is loading, it points to "gracchus doctor".
func (cl *Client) Explain(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || records.IsLocal(err) {
		return err // no request has failed
	}
	if errors.As(err, new(*dialer.ConnectError)) || isOneOf(err, errWaits, errKeepsLoading) {
		return err // it is explained already
	}
	explained := cl.addConnectionCause(err) // err itself, unless it has one of the first two causes
	if !mayComeFromWait(err) || !cl.brokersAreHealthy() {
		return explained
	}
	if waits := cl.cfg.describeWaits(); waits != "" {
		// The text leaves out an unreachable broker, so it begins with the plain err. errors.As still finds both causes.
		text := fmt.Sprintf("%v; the cause may be %s", err, waits)
		return &explain.Error{Text: text, Err: errors.Join(explained, errWaits)}
	}
	if errors.Is(err, kerr.CoordinatorLoadInProgress) {
		text := fmt.Sprintf("%v; if that lasts, `gracchus doctor` looks for the cause, such as a damaged log", explained)
		return &explain.Error{Text: text, Err: errors.Join(explained, errKeepsLoading)}
	}
	return explained
}

// brokersAreHealthy reports whether some broker responds, and none says that it has lost ZooKeeper. Otherwise, asking the brokers
// for further causes would only delay the error.
func (cl *Client) brokersAreHealthy() bool {
	z := cl.zooKeeper()
	return z.brokersResponded && !z.isLost()
}

func isOneOf(err error, causes ...error) bool {
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// addConnectionCause adds the cause to an error if a broker has lost ZooKeeper, or cannot be reached. Otherwise it returns err.
func (cl *Client) addConnectionCause(err error) error {
	// Find the addresses at which a connection has failed. A bootstrap server that is down explains only a network error, so the
	// bootstrap servers are left out for other errors.
	withBootstrapServers := errors.As(err, new(*net.OpError))
	failed := cl.brokers.failedAddresses(withBootstrapServers)
	isResponse := errors.As(err, new(*kerr.Error)) || errors.As(err, new(*records.RemoteError))
	// If all brokers can be reached, or if the error is a broker's response, only ZooKeeper is left as a cause.
	if len(failed) == 0 || isResponse {
		if mayLackZooKeeper(err) && cl.zooKeeper().isLost() {
			return &dialer.ConnectError{Err: err, Text: fmt.Sprintf("%v; %s", err, cl.zooKeeper().lossMessage)}
		}
		return err
	}
	address := slices.Min(slices.Collect(maps.Keys(failed))) // name only one, and always the same
	return &dialer.ConnectError{Address: address, Err: failed[address], Text: cl.describeUnreachable(address, failed[address])}
}

// describeUnreachable returns the text for a broker to which the client has failed to connect with connectErr.
func (cl *Client) describeUnreachable(address string, connectErr error) string {
	advice := cl.connectionAdvice(address, connectErr)
	z := cl.zooKeeper()
	switch {
	case z.isLost():
		// The whole text reads: "ZooKeeper is missing. ... without it, brokers can neither elect leaders ... They also keep naming ...".
		return fmt.Sprintf("%s. They also keep naming brokers that have stopped, and the one at %s cannot be reached (%v)",
			z.lossMessage, address, connectErr)
	case !z.brokersResponded: // so it is unknown whether they have ZooKeeper
		return advice + "; if it has stopped, check that the other brokers still have their ZooKeeper"
	}
	return advice
}

// connectionAdvice says what the user should check about a broker that cannot be reached.
func (cl *Client) connectionAdvice(address string, connectErr error) string {
	if errors.Is(connectErr, dialer.ErrSilent) { // it accepts connections but does not respond
		dialerConfig := &cl.cfg.Config
		return dialerConfig.Explain(context.Background(), address, connectErr).Error()
	}
	return fmt.Sprintf("the cluster names a broker at %s, which cannot be reached from here (%v): it must run and have room for "+
		"connections, and its advertised.listeners must have an address that works for clients", address, connectErr)
}
