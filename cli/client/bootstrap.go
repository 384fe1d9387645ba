package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
)

// headStart is how long the client waits for one bootstrap server before it also tries the next.
const headStart = 250 * time.Millisecond

// maxResponseBytes is the highest limit that kgo takes. The metadata of a million partitions can exceed its default of 100 MiB.
// A server that is not a broker is still refused: "HTTP" or "SSH-", read as the size of a response, is above this limit.
const maxResponseBytes = 1 << 30

// failure is a bootstrap server that the client could not use.
type failure struct {
	server string
	err    error
}

// bootstrap returns a client that has reached a broker, or the failure of each server.
//
// bootstrap chooses a server that responds, and gives kgo only that one. With several, kgo would take turns among them, even
// if one is down. And if kgo sends a FindCoordinator request to such a server, it does not retry the request.
func (c *Config) bootstrap(ctx context.Context, opts ...kgo.Opt) (*Client, []failure) {
	server, late, failures := c.chooseServer(ctx)
	if failures != nil {
		return nil, failures
	}
	first := slices.Index(c.Servers, server)
	chosenFirst := slices.Concat(c.Servers[first:], c.Servers[:first]) // all servers, rotated so that the chosen one is first
	// b makes the connections for kgo. The late servers have not responded in time, so it gives them a shorter timeout.
	b := newBrokers(c, chosenFirst, late)
	k, err := c.open(ctx, b, opts)
	if err != nil {
		return nil, []failure{{server, err}}
	}
	return &Client{Client: k, Server: server, cfg: c, brokers: b, zooKeeper: sync.OnceValue(c.askAboutZooKeeper)}, nil
}

// chooseServer returns the first bootstrap server that responds. late lists the servers that were tried and have not
// responded by then. If all servers fail, it returns only their failures. It tries the servers in order, and begins with the
// next one as soon as an attempt fails or headStart has passed. So several attempts can run at once.
func (c *Config) chooseServer(ctx context.Context) (server string, late []string, failures []failure) {
	if len(c.Servers) == 1 {
		return c.Servers[0], nil, nil // there is no choice, and open will try this server
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type pingResult struct {
		server string
		err    error
	}
	results := make(chan pingResult, len(c.Servers))
	untried := c.Servers
	for len(failures) < len(c.Servers) {
		var tryNext <-chan time.Time // stays nil, and never fires, once all servers are being tried
		if len(untried) > 0 {
			next := untried[0]
			untried = untried[1:]
			late = append(late, next) // until its result comes
			tryNext = time.After(headStart)
			go func() { results <- pingResult{next, c.ping(ctx, next)} }()
		}
		select {
		case <-tryNext:
		case r := <-results:
			late = slices.DeleteFunc(late, func(s string) bool { return s == r.server })
			if r.err == nil {
				return r.server, late, nil
			}
			failures = append(failures, failure(r))
		}
	}
	slices.SortFunc(failures, func(a, b failure) int { return slices.Index(c.Servers, a.server) - slices.Index(c.Servers, b.server) })
	return "", nil, failures
}

// ping tries a server with a temporary client. That client lacks the command's options, which could make it join a group.
func (c *Config) ping(ctx context.Context, server string) error {
	b := newBrokers(c, []string{server}, nil)
	k, err := c.open(ctx, b, nil)
	if err != nil {
		return err
	}
	k.Close()
	return nil
}

// open returns a client to which its bootstrap server has responded. It waits for a silent server until ctx ends.
func (c *Config) open(ctx context.Context, b *brokers, opts []kgo.Opt) (*kgo.Client, error) {
	server := b.bootstrapServer()
	own := []kgo.Opt{
		kgo.SeedBrokers(server), kgo.WithHooks(b), kgo.BrokerMaxReadBytes(maxResponseBytes), RequestTimeout(c.attemptTimeout()),
		admin.OwnSoftware(),
	}
	k, err := kgo.NewClient(slices.Concat(c.Options(b.dial), own, opts)...)
	if err != nil {
		return nil, err
	}
	closeOnce := sync.OnceFunc(k.Close)
	// kgo's first request on a connection ignores ctx. Only closing the client ends that request early.
	stop := context.AfterFunc(ctx, closeOnce)
	err = k.Ping(ctx)
	for isSilence(err) && ctx.Err() == nil { // nothing has arrived within the timeout of one attempt
		err = k.Ping(ctx)
	}
	if !stop() { // ctx has ended and closed the client
		err = ctx.Err()
	}
	if err != nil {
		closeOnce()
		return nil, b.causeAt(server, err) // b may know a more exact cause than err
	}
	return k, nil
}
