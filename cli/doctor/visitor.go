package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/checkup"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
)

// visitor connects to brokers at their advertised addresses, each time as a new client. Visits may run at the same time.
type visitor struct {
	cfg       *client.Config
	clusterID *string  // the id that the brokers should have; nil if it is unknown
	silent    sync.Map // the set of addresses at which a visit has timed out
}

var (
	errNoResponse = errors.New("it accepts connections, but sends nothing")
	errWasSilent  = errors.New("it has not responded before")
)

// configThatSkipsSilent returns the settings for a client that does not wait again for a broker that was silent at its visit.
func (v *visitor) configThatSkipsSilent() *client.Config {
	cfg := *v.cfg
	cfg.DialTCP = func(ctx context.Context, address string) (net.Conn, error) {
		if _, isSilent := v.silent.Load(address); isSilent {
			return nil, fmt.Errorf("the broker at %s: %w", address, errWasSilent)
		}
		return v.cfg.DialTCP(ctx, address)
	}
	return &cfg
}

// visit connects to a broker. The result has the broker's certificate and any error. It also says whether another broker or cluster
// responds at that address (Stranger). visit implements checkup.Cluster.Visit.
func (v *visitor) visit(ctx context.Context, b diagnose.Broker) checkup.Visit {
	found := checkup.Visit{Broker: b}
	// Dial makes the TCP connection and then the handshakes. Watch the first step, to tell a broker that cannot be reached from
	// one that accepts connections but hangs.
	accepted := false
	watched := *v.cfg
	watched.DialTCP = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := v.cfg.DialTCP(ctx, address)
		accepted = err == nil
		return conn, err
	}
	where := fmt.Sprintf("broker %d at %s", b.ID, b.Address)
	conn, err := watched.Dial(ctx, b.Address)
	if err == nil {
		found.Certificate = peerCertificate(conn, where)
		conn.Close()
		found.Stranger, err = v.identify(ctx, b)
	} else {
		found.Certificate = expiredCertificate(err, where) // if an expired certificate has caused the error, the error contains it
	}
	found.Broker.Err = err
	timedOut := err != nil && ctx.Err() != nil
	if timedOut {
		v.silent.Store(b.Address, true)
		if accepted {
			found.Broker.Err = errNoResponse
			found.Broker.Silent = true
		}
	}
	return found
}

// deadServers visits bootstrap servers, and reports those that do not respond.
func (v *visitor) deadServers(ctx context.Context, servers []string) (problems []diagnose.Problem) {
	ctx, cancel := context.WithTimeout(ctx, v.cfg.Timeout/waitsPerTimeout)
	defer cancel()
	visits, _ := admin.AskAll(servers, func(address string) (checkup.Visit, error) {
		return v.visit(ctx, diagnose.Broker{Address: address}), nil // without an id, because any broker may respond there
	})
	for _, found := range visits {
		if found.Broker.Err != nil {
			problems = append(problems, diagnose.DeadServer(found.Broker.Address, found.Broker.Err))
		}
	}
	return problems
}

// identify checks who responds at a broker's address. stranger is "another cluster", "another broker", or "" for the broker itself.
func (v *visitor) identify(ctx context.Context, b diagnose.Broker) (stranger string, err error) {
	cl, err := kgo.NewClient(append(v.cfg.Options(v.cfg.Dial), kgo.SeedBrokers(b.Address), client.RequestTimeout(v.cfg.Timeout))...)
	if err != nil {
		return "", err
	}
	defer cl.Close()
	seed := cl.SeedBrokers()[0]
	resp, err := admin.Brokers(ctx, seed)
	switch {
	case err != nil && ctx.Err() != nil: // a timeout; no time is left to look for its cause
		return "", err
	case err != nil:
		return "", v.cfg.Explain(ctx, b.Address, err)
	case v.clusterID != nil && resp.ClusterID != nil && *resp.ClusterID != *v.clusterID:
		return "another cluster", nil
	}
	// A broker refuses a request for the settings of another broker as invalid.
	_, err = admin.BrokerSettings(ctx, seed, b.ID, "broker.id")
	if errors.Is(err, kerr.InvalidRequest) {
		return "another broker", nil
	}
	return "", nil // any other error, such as a missing right, does not show a stranger
}
