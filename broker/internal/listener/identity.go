package listener

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/security/authn"
)

// Identity finds out under which principal and address the other brokers see this broker. It has to ask one of them,
// because the receiver's rules turn a certificate, a ticket or a token into a name.
type Identity struct {
	Dialer *Dialer
	View   *cluster.View
	Logger *slog.Logger
}

// identityTimeout is how long the other broker may take.
const identityTimeout = 3 * time.Second

// Logins returns how another broker sees this one on each listener between brokers: the principal, the address and the SASL
// mechanism. It asks the broker that follows this one in the list of brokers, and returns nil if a request fails.
func (i *Identity) Logins(ctx context.Context) (logins []accessstatus.Login) {
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	brokers := i.View.Snapshot().Brokers()
	if len(brokers) == 0 {
		return nil
	}
	own := slices.IndexFunc(brokers, func(b cluster.Broker) bool { return b.ID == i.Dialer.BrokerID })
	next := brokers[(own+1)%len(brokers)] // a single broker asks itself
	for _, listener := range []string{i.Dialer.Settings.InterBroker, i.Dialer.Settings.ControlPlane} {
		if listener == "" {
			continue
		}
		client, err := i.ask(ctx, next, listener)
		if err != nil {
			i.Logger.Debug("another broker does not say which principal this one has", "other", next.ID, "listener", listener, "err", err)
			return nil
		}
		mechanism, _ := i.Dialer.Settings.OwnLogin(listener) // without SASL, mechanism.Name is ""
		logins = append(logins, accessstatus.Login{Client: client, Mechanism: mechanism.Name})
	}
	return logins
}

// ask logs in at a listener of another broker, and asks who the client of this connection is.
func (i *Identity) ask(ctx context.Context, other cluster.Broker, listener string) (accessstatus.Client, error) {
	endpoint, found := other.Endpoint(listener)
	if !found {
		return accessstatus.Client{}, fmt.Errorf("it has no listener %s", listener)
	}
	conn, err := i.Dialer.Dial(ctx, endpoint)
	if err != nil {
		return accessstatus.Client{}, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	roundTrip := authn.RoundTripOn(conn, strconv.Itoa(int(i.Dialer.BrokerID)))
	send := func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
		req.SetVersion(1) // every broker that can be in this cluster knows this version of DescribeConfigs
		return roundTrip(req)
	}
	const resource = "" // in place of a broker id; the broker that receives the request answers it
	// A Gracchus broker describes the client in a report: a special entry in its response to DescribeConfigs.
	byResource := report.Ask[accessstatus.Client](ctx, send, kmsg.ConfigResourceTypeBroker, accessstatus.ClientName, resource)
	got := byResource[resource]
	return got.Report, got.Err
}
