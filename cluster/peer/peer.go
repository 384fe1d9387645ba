// Package peer sends requests to the brokers of the cluster, including this one, and returns their responses. A Pool keeps the
// connections, and its method Send sends a request. A link sends the requests for one broker and Purpose, from a queue and over one
// connection. A call is a request with a channel for its result. Package cluster defines the view, and package failover the probes.
package peer

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
)

// Errors of Send. It also returns errors of its context and of the dialer.
var (
	// ErrStopped is returned for requests that did not finish before the pool was stopped.
	ErrStopped = errors.New("peer: pool is stopped")
	// ErrUnknownBroker means that the view has no live broker with this id, or that the
	// broker has no inter-broker listener.
	ErrUnknownBroker = errors.New("peer: broker is not known")
	// ErrQueueFull means that too many requests to the broker are waiting.
	ErrQueueFull = errors.New("peer: too many requests wait for the broker")
	// ErrDisconnected means that the connection failed after the request was written. It is
	// unknown whether the broker has executed the request.
	ErrDisconnected = errors.New("peer: connection was lost")
	// ErrGone means that the broker left the cluster, or the network to it failed, before it responded. It is unknown
	// whether it has executed the request.
	ErrGone = errors.New("peer: broker has left the cluster, or cannot be reached")
	// ErrUnsupportedVersion means that the two brokers have no common version of the
	// request.
	ErrUnsupportedVersion = errors.New("peer: no common version of the request")
)

// Purpose selects one of several connections to a broker. Requests for one purpose never
// wait for those for another.
type Purpose uint8

const (
	// ForController is for requests to the controller: AllocateProducerIds, AlterPartition,
	// ControlledShutdown.
	ForController Purpose = iota
	// FromController is for requests of the controller: LeaderAndIsr, UpdateMetadata,
	// StopReplica.
	FromController
	// ForLeaderCheck is for requests with which a broker checks whether it is still the
	// leader. Clients wait for the result.
	ForLeaderCheck
	// ForReports is for requests that only collect information about other brokers. They are not urgent.
	ForReports
	// ForRelay is for the records that a relay topic forwards to its target topics.
	ForRelay
	// ForRelayRetries is for such records whose last attempt has failed. They must not hold up the other records.
	ForRelayRetries
	// ForRelayReads is for the requests with which a relay topic finds out which forwarded records a target has.
	ForRelayReads
	// ForShareState is for requests to share coordinators.
	ForShareState
	// ForRemoteMetadata is for the fetches from the topic __remote_log_metadata, which wait for records.
	ForRemoteMetadata
	// ForRemoteOffsets is for requests for the offsets of __remote_log_metadata and of tiered partitions.
	ForRemoteOffsets
	// ForRemoteMetadataWrites is for the writes to __remote_log_metadata, which can wait long for followers.
	ForRemoteMetadataWrites
	// ForShareClaims is for claims, with which a broker asks the others to send a consumer of a share group nothing for a few seconds.
	// Consumers wait for the result.
	ForShareClaims
	// ForTransactionInquiries is for the questions of leaders to transaction coordinators, which may read their logs to answer.
	ForTransactionInquiries
	// ForRepair is for the fetches with which a damaged replica gets records from another one.
	ForRepair
)

// ForAddPartitions is for the requests with which a leader adds its partitions to transactions. Such a request may wait for
// transaction markers, so there are several connections: the purposes ForAddPartitions+0, ForAddPartitions+1, and so on.
const ForAddPartitions Purpose = 128

// AddPartitionsConnections is the number of connections for ForAddPartitions to each broker.
const AddPartitionsConnections = 4

// Like ForAddPartitions, each of these constants is the first of a range of purposes. Each range has room for 32 connections.
// How many of them are used depends on the size of the broker.
const (
	// ForMarkers is for transaction markers.
	ForMarkers Purpose = 160
	// ForTransactions is for the verification of transactions.
	ForTransactions Purpose = 192
)

// Target is the broker that gets a request, and the connection to use.
type Target struct {
	Broker  int32
	Purpose Purpose
	// Endpoint is the broker's address. If it is zero, it is taken from the view. The
	// controller sets it, because it knows brokers before they are in the view.
	Endpoint cluster.Endpoint
	// Epoch is the broker epoch, if the caller knows it. A new epoch gets a new connection, because the old
	// one may be half open.
	Epoch int64
}

// Sender sends requests to brokers. *Pool implements it.
type Sender interface {
	Send(ctx context.Context, to Target, req kmsg.Request) (kmsg.Response, error)
}

// Config is the configuration of a Pool. Defaults of zero values are in brackets.
type Config struct {
	BrokerID       int32         // this broker; requests to it use DialSelf
	Listener       string        // name of the inter-broker listener, to find endpoints in the view
	ClientID       string        // [the broker id in decimal, as in Kafka]
	RequestTimeout time.Duration // from writing a request to its response [30 s]
	DialTimeout    time.Duration // [10 s]
	MinBackoff     time.Duration // pause after the first failed dial [50 ms]
	MaxBackoff     time.Duration // [1 s]
	MaxInFlight    int           // requests in flight per connection [5]
	MaxQueued      int           // waiting requests per connection [1024]
	MaxResponse    int32         // maximum size of a response in bytes [100 MiB]
	Logger         *slog.Logger

	// DialSelf connects to this broker's own request handlers without a socket.
	DialSelf func(ctx context.Context) (net.Conn, error)
	// Dial connects to another broker. The endpoint contains the security protocol to use.
	Dial func(ctx context.Context, e cluster.Endpoint) (net.Conn, error)
}
