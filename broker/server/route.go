package server

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Handler handles one request. Before it returns nil, it calls exactly one of the methods Respond,
// Send, Queue, Delay and NoResponse of the Request. An error closes the connection and is logged. It
// is for cases in which Kafka closes the connection: a body that cannot be decoded, or a failed
// produce with acks=0. All errors with an error code are sent as responses.
//
// The handler runs in the reader goroutine of the connection. ctx ends when the connection is
// closed. The Request and its Body must not be used after the handler has returned.
type Handler func(ctx context.Context, r *Request) error

// Route describes how requests of one API key are handled.
type Route struct {
	Key      protocol.APIKey
	Min, Max int16 // supported versions, inclusive

	// Overlap lets requests of this key be handled while responses to earlier requests of the same
	// key are outstanding.
	Overlap bool
	// Rights lists the operations that the handler may check with Request.Authorize.
	Rights Rights
	// InterBroker marks requests that only brokers may send, because a client could exhaust the broker or
	// change the cluster with them. Without an authorizer, they are accepted only on InterBroker listeners,
	// and from addresses where brokers run. With an authorizer, the ACLs decide.
	InterBroker bool
	// AnyVersion passes requests of unsupported versions to the handler too. The handler of ApiVersions needs that, because it
	// must respond to them with an error code.
	AnyVersion bool

	// MaxConcurrent is how many requests of this key, from all clients, are handled at the same time. 0 means any number.
	// Without a limit, a flood of requests would waste memory, and take processors from produce and fetch requests.
	// Requests from brokers are counted separately, with the same limit.
	MaxConcurrent int

	// Waits says that the handler mostly waits for ZooKeeper or other brokers. Its time does not count
	// for the quota request_percentage.
	Waits bool

	// Records says that responses have records. Such responses share the memory limit Config.FetchResponseBytes,
	// and the handler must ask Request.ResponseRoom how many bytes of records it may send.
	Records bool

	Handle Handler

	// newRouteTable sets these.
	clients, brokers *lane
	stats            *keyStats // for metrics
}

// routeTable is indexed by API key. Keys are small and dense.
type routeTable []*Route

// maxAPIKey bounds the table. Kafka's keys are below 100.
const maxAPIKey = 255

// newRouteTable checks the routes and indexes them. clients and brokers are the memory budgets of the two kinds of connections.
func newRouteTable(routes []Route, clients, brokers *budgets) (routeTable, error) {
	var t routeTable
	for i := range routes {
		r := &routes[i]
		validKey := r.Key >= 0 && r.Key <= maxAPIKey
		validVersions := r.Min >= 0 && r.Max >= r.Min
		if !validKey || !validVersions || r.Handle == nil {
			return nil, fmt.Errorf("server: route of key %d (versions %d to %d) is not usable", r.Key, r.Min, r.Max)
		}
		for int(r.Key) >= len(t) {
			t = append(t, nil)
		}
		if t[r.Key] != nil {
			return nil, fmt.Errorf("server: two routes for key %d", r.Key)
		}
		r.clients = newLane(r, clients)
		r.brokers = newLane(r, brokers)
		r.stats = &keyStats{numVersions: int(r.Max) + 1, views: viewsOf(r.Key)}
		t[r.Key] = r
	}
	return t, nil
}

func (t routeTable) find(key int16) *Route {
	if key < 0 || int(key) >= len(t) {
		return nil
	}
	return t[key]
}
