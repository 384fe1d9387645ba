package source

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/dialer"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

const (
	// requestTimeout bounds a request of a Client with its retries.
	requestTimeout = 15 * time.Second
	// retryTimeout is how long kgo goes on retrying a failed request.
	retryTimeout = 2 * time.Second
)

// Client sends requests to the source. Call [Client.Metadata] first: it opens the connection that the other methods need. Only
// one goroutine uses a client.
type Client struct {
	Config

	dialer *dialer.Config // the settings that connect last loaded
	known  []string       // the brokers of the last metadata; they help while the bootstrap servers are down
	client *kgo.Client    // nil if not connected
	failed bool           // a request has failed, so connect reads the source's properties file again
}

func (c *Client) Close() {
	if c.client != nil {
		c.client.Close()
		c.client = nil
	}
}

// connect creates the kgo client, unless there is one that works. For each new client it reads the source's properties file
// again, so that a corrected file needs no restart.
func (c *Client) connect() error {
	if c.client != nil && !c.failed {
		return nil
	}
	c.Close()
	cfg, err := c.load()
	if err != nil {
		return err
	}
	if c.dialer != nil && !slices.Equal(c.dialer.Servers, cfg.Servers) {
		c.known = nil // the bootstrap servers have changed, so the known brokers may belong to another cluster
	}
	seeds := lists.Distinct(slices.Concat(cfg.Servers, c.known))
	// The first seed may hang, so each attempt begins with a random one.
	rand.Shuffle(len(seeds), func(i, j int) { seeds[i], seeds[j] = seeds[j], seeds[i] })
	c.dialer = cfg
	c.failed = false
	// kgo's decoder trusts the array lengths in a response. So checked(cfg.Dial) returns connections that validate the responses
	// before kgo sees them. checkedVersions has the protocol versions that can be validated.
	c.client, err = kgo.NewClient(append(cfg.Options(checked(cfg.Dial)), kgo.SeedBrokers(seeds...), kgo.MaxVersions(checkedVersions()),
		kgo.RetryTimeout(retryTimeout), kgo.MetadataMinAge(retryTimeout/10))...)
	return err
}

func (c *Client) send(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.sendTo(ctx, c.client, req)
}

// sendTo sends a request, and returns when ctx ends at the latest. After an error, the next call of Metadata connects anew.
func (c *Client) sendTo(ctx context.Context, to kmsg.Requestor, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	type result struct {
		resp kmsg.Response
		err  error
	}
	done := make(chan result, 1)
	// kgo ignores ctx during the first request on a connection, so the request gets its own goroutine. If that goroutine hangs,
	// Client.Close ends it.
	go func() {
		resp, err := to.Request(ctx, req)
		done <- result{resp, err}
	}()
	r, err := async.Receive(ctx, done)
	if err == nil {
		err = r.err
	}
	c.failed = c.failed || err != nil
	return r.resp, err
}

// Metadata describes the given topics. If topics is nil, it describes all that the mirror's user may see. It fails if the
// brokers belong to another cluster than the expected one.
func (c *Client) Metadata(ctx context.Context, topics []string) (*Metadata, error) {
	if err := c.connect(); err != nil {
		return nil, err
	}
	m, err := c.metadata(ctx, c.send, topics)
	switch {
	case err == nil:
		c.known = slices.Collect(maps.Values(m.Brokers))
	case StateOf(err) == mirrorstatus.WrongCluster:
		c.known = nil
		c.failed = true
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("the source at %s does not respond", strings.Join(c.dialer.Servers, ","))
	case c.failed && ctx.Err() == nil: // the request itself has failed, and Explain looks for the reason
		err = c.dialer.Explain(ctx, c.dialer.Servers[0], err)
	}
	return m, err
}
