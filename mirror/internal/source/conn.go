package source

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/security/authn"
)

const (
	// silenceTimeout ends a connection on which no byte arrives for this long. It is no limit for a whole response, which is allowed
	// to take much longer on a slow link.
	silenceTimeout = 15 * time.Second
	// maxResponse is above the 100 MiB that Kafka accepts in a request by default, and so above its largest batch.
	maxResponse = 128 << 20
	// readBytes limits one read from the socket, so that the user of a Conn can pause within a large response.
	readBytes = 128 << 10

	// Versions of Fetch.
	lastFetchWithoutRedirect = 10 // the last in which a leader cannot send its consumers to a follower
	lastFetchWithNames       = 12
	firstFetchWithIDs        = 13

	// firstListOffsetsWithLocalStart is the first version of ListOffsets that can ask for the local log start offset.
	firstListOffsetsWithLocalStart = 8
)

// supportedVersions has the requests that a Conn sends.
var supportedVersions = map[kmsg.Key]struct{ lowest, highest int16 }{
	kmsg.Metadata:             {9, 12},
	kmsg.ListOffsets:          {4, firstListOffsetsWithLocalStart},
	kmsg.OffsetForLeaderEpoch: {3, 4},
	kmsg.Fetch:                {lastFetchWithNames, firstFetchWithIDs},
}

// Conn is one connection to one broker of the source. It never reconnects. Once the method Metadata has checked that the broker
// belongs to the right cluster, that stays true for as long as the Conn works. Only one goroutine uses it.
type Conn struct {
	cfg      Config
	address  string
	wire     peer.FetchConn
	versions map[kmsg.Key]int16 // the version in which each request is sent

	roundTrip time.Duration // the shortest so far
}

// Connect connects to a broker of the source. After each read from the socket, the callback "received" gets the number of bytes.
// It is allowed to sleep, to slow down the copy.
func (c Config) Connect(ctx context.Context, address string, received func(bytes int)) (*Conn, error) {
	dialCfg, err := c.load()
	if err != nil {
		return nil, err
	}
	nc, err := dialCfg.Open(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("the source names a broker at %s, which cannot be used from here: %w", address, err)
	}
	// Wrap the connection in a pacedConn. An authn.Conn must stay the outermost wrapper, because Reauthenticate looks for that type.
	if authenticated, ok := nc.(*authn.Conn); ok {
		authenticated.Conn = pacedConn{authenticated.Conn, received}
	} else {
		nc = pacedConn{nc, received}
	}
	conn := &Conn{
		cfg:     c,
		address: address,
		wire:    peer.FetchConn{ClientID: dialCfg.ClientID(), Timeout: silenceTimeout, MaxResponse: maxResponse},

		roundTrip: math.MaxInt64,
	}
	conn.wire.Open(nc)
	if err := conn.negotiate(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// pacedConn reads in small pieces, and reports the size of each to its callback. Each read gets a new deadline, so that only silence
// ends the connection, and a slow response does not.
type pacedConn struct {
	net.Conn
	received func(bytes int)
}

func (c pacedConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(silenceTimeout)); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p[:min(len(p), readBytes)])
	c.received(n)
	return n, err
}

// negotiate chooses the highest version of each request that both sides support. It fails if a request has none.
func (c *Conn) negotiate(ctx context.Context) error {
	resp, err := c.send(ctx, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return err
	}
	c.versions = map[kmsg.Key]int16{}
	for _, k := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		supported, used := supportedVersions[kmsg.Key(k.ApiKey)]
		lowest := max(supported.lowest, k.MinVersion)
		highest := min(supported.highest, k.MaxVersion)
		if used && highest >= lowest {
			c.versions[kmsg.Key(k.ApiKey)] = highest
		}
	}
	if len(c.versions) < len(supportedVersions) {
		return fmt.Errorf("the source's broker at %s lacks the requests of Kafka 2.8; upgrade it first", c.address)
	}
	return nil
}

func (c *Conn) Close() { c.wire.Close() }

// RoundTrip returns the shortest time that a response has taken. It shows how distant the broker is.
func (c *Conn) RoundTrip() time.Duration { return c.roundTrip }

// Metadata describes these topics. It fails if the broker belongs to another cluster.
func (c *Conn) Metadata(ctx context.Context, topics []string) (*Metadata, error) {
	return c.cfg.metadata(ctx, c.send, topics)
}

// Logs describes logs that the broker leads.
func (c *Conn) Logs(ctx context.Context, queries map[protocol.TopicPartition]LogQuery) (map[protocol.TopicPartition]Log, error) {
	all, err := queryLogs(ctx, c.send, queries)
	if err != nil {
		return all, err
	}
	if c.versions[kmsg.ListOffsets] < firstListOffsetsWithLocalStart {
		return all, nil // the broker is too old to report local start offsets
	}
	// With tiered storage, the source's local log may start later than its whole log. LocalStart is set only in that case.
	starts, err := listOffsets(ctx, c.send, queries, earliestLocal)
	for tp, l := range all {
		if start := starts[tp]; start.code == 0 && start.offset > l.Start {
			l.LocalStart = start.offset
			all[tp] = l
		}
	}
	return all, err
}

// SwitchToTopicNames makes later fetches identify topics by name, as a source without topic ids requires. changed is true if fetches
// have used ids until now.
func (c *Conn) SwitchToTopicNames() (changed bool) {
	changed = !c.FetchesByName()
	c.versions[kmsg.Fetch] = min(c.versions[kmsg.Fetch], lastFetchWithNames)
	return changed
}

// FetchesByName reports whether fetches identify topics by name.
func (c *Conn) FetchesByName() bool { return c.versions[kmsg.Fetch] < firstFetchWithIDs }

// KeepResponse lets the caller send requests while it still uses the records of the last fetch. The records are in the read buffer,
// which the next response would overwrite. KeepResponse sets that buffer aside while the given function sends its requests.
func (c *Conn) KeepResponse(requests func()) { c.wire.KeepResponse(requests) }

// ErrRedirected means that the source's leader has named a preferred read replica instead of sending records. The connection
// then changes to an older Fetch version, which the leader serves itself. Fetch returns this error only for a request in a
// fetch session, and the caller must start a new session.
var ErrRedirected = errors.New("the source's leader prefers another replica")

// Fetch sends a fetch. The records in the response are valid until the next request.
func (c *Conn) Fetch(ctx context.Context, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	protocol.AskForLastGap(&req.UnknownTags)
	req.ReplicaID = consumer // to the source, a mirror is an ordinary consumer
	resp, err := c.send(ctx, req)
	if err != nil {
		return nil, err
	}
	fetched := resp.(*kmsg.FetchResponse)
	if !redirects(fetched) {
		return fetched, nil
	}
	c.versions[kmsg.Fetch] = lastFetchWithoutRedirect
	if inSession := req.SessionEpoch >= 0; inSession {
		return nil, ErrRedirected
	}
	return c.Fetch(ctx, req) // without a session, just repeat the request; the older version cannot be redirected again
}

func redirects(resp *kmsg.FetchResponse) bool {
	return slices.ContainsFunc(resp.Topics, func(t kmsg.FetchResponseTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.FetchResponseTopicPartition) bool { return p.PreferredReadReplica >= 0 })
	})
}

// send sends a request in its negotiated version. It closes the connection after any error.
func (c *Conn) send(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c.wire.IsClosed() {
		return nil, net.ErrClosed
	}
	req.SetVersion(c.versions[kmsg.Key(req.Key())])
	resp := req.ResponseKind()
	began := time.Now()
	err := c.wire.Reauthenticate(ctx)
	if err == nil {
		const extraTime = 0 // pacedConn sets the read deadline itself
		err = c.wire.RoundTrip(ctx, req, resp, extraTime)
	}
	if err == nil {
		c.roundTrip = min(c.roundTrip, time.Since(began))
		return resp, nil
	}
	c.Close()
	// A broker returns the first batch of a fetch whatever its size. If that exceeds maxResponse, a retry cannot help. The error
	// therefore has the status Damaged, for the operator.
	if errors.Is(err, protocol.ErrFrameSize) && req.Key() == kmsg.Fetch.Int16() {
		return nil, Stop(mirrorstatus.Damaged, "a partition of the source's broker at %s has a batch that is too large for a "+
			"mirror; delete that batch there: %v", c.address, err)
	}
	if network, ok := errors.AsType[*net.OpError](err); ok {
		err = network.Err // without the local port, so that a repeated error has the same text
	}
	return nil, fmt.Errorf("the connection to the source's broker at %s has failed: %w", c.address, err)
}
