package broker_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
	"github.com/gracchus-mq/gracchus/security/authn"
)

// startWithLimit starts a broker on a real socket.
func startWithLimit(t *testing.T, name, value string) *simulator.Broker {
	t.Helper()
	b := simulator.NewBroker(t, broker.HostEnv(slog.New(slog.DiscardHandler)), map[string]string{
		"broker.id": "1", "listeners": "PLAINTEXT://127.0.0.1:0", "log.dirs": filepath.Join(t.TempDir(), "data"), "zookeeper.connect": "embedded",
		"gracchus.log.reserve.bytes": "0", name: value,
	})
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

// The limit of a host name applies to real sockets. A new limit in ZooKeeper replaces it.
func TestLimitOfAHostName(t *testing.T) {
	b := startWithLimit(t, "max.connections.per.ip.overrides", "localhost:0")
	defer simulator.Stop(t, b)
	isServed := func() bool {
		open, _ := b.Parts().Listeners.Current()
		c, err := net.Dial("tcp", open[0].Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.SetDeadline(time.Now().Add(10 * time.Second))
		c.Write([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff}) // ApiVersions; an error shows in the next line, too
		_, err = io.ReadFull(c, make([]byte, 8))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
		return err == nil
	}
	if isServed() {
		t.Error("a connection from localhost was accepted above its limit")
	}
	configs := dynconfig.BrokerConfigs{ZooKeeper: b.Parts().ZK.Configs, Settings: b.Parts().Settings, BrokerID: 1}
	if err := configs.Alter(t.Context(), false, []dynconfig.Op{{Name: "max.connections.per.ip.overrides", Value: new("localhost:1")}}, false); err != nil {
		t.Fatal(err)
	}
	b.Parts().Configs.Watcher().CatchUp(t.Context())
	if !isServed() {
		t.Error("a connection from localhost was refused below its limit")
	}
}

// On the default listener, another broker is served while clients have all of max.connections.
func TestBrokerPassesMaxConnections(t *testing.T) {
	b := startWithLimit(t, "max.connections", "1")
	defer simulator.Stop(t, b)
	open, _ := b.Parts().Listeners.Current()
	ask := func(clientID string) net.Conn {
		c, err := net.Dial("tcp", open[0].Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(time.Minute))
		c.Write(protocoltest.Request(1, clientID, kmsg.NewPtrApiVersionsRequest())) // an error shows in the read, too
		return c
	}
	expectResponse := func(c net.Conn) {
		t.Helper()
		if _, err := protocol.ReadFrame(c, 1<<20, nil); err != nil {
			t.Fatal(err)
		}
	}
	served := ask("app")
	expectResponse(served)
	waiting := ask("app")
	expectResponse(ask("2"))
	served.Close()
	expectResponse(waiting)
}

// Brokers also send requests of the kinds that clients send. They need no place for them, but an application with a similar client id does.
func TestClientRequestsOfBrokersPassMaxConnections(t *testing.T) {
	for _, c := range []struct {
		clientID, software string
		passes             bool
	}{
		{"2", protocol.BrokerSoftwareName, true},
		{protocol.RelayClientID, protocol.BrokerSoftwareName, true},
		{"2", "kgo", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := simulator.NewHost()
			defer simulator.Stop(t, h.Start(t, map[string]string{"max.connections": "1"}))
			connect := func(clientID, software string) authn.RoundTrip {
				conn, err := h.Dial(t.Context(), simulator.HostAddress)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { conn.Close() })
				conn.SetDeadline(time.Now().Add(time.Minute))
				send := authn.RoundTripOn(conn, clientID)
				versions := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software}
				versions.ClientSoftwareVersion = protocol.BrokerSoftwareVersion
				if _, err := send(versions); err != nil {
					t.Fatalf("ApiVersions of %s: %v", clientID, err)
				}
				return send
			}
			connect("app", "kgo")
			_, err := connect(c.clientID, c.software)(&kmsg.ProduceRequest{Version: simulator.ProduceVersion, Acks: 1})
			if (err == nil) != c.passes {
				t.Errorf("Produce of %s with the software %s: error %v", c.clientID, c.software, err)
			}
		})
	}
}

// Tiered storage fetches as a consumer does, and brokers ask each other for reports with DescribeConfigs. Each request is the first
// on its connection here.
func TestRequestsOfThePoolPassMaxConnections(t *testing.T) {
	for _, req := range []kmsg.Request{kmsg.NewPtrFetchRequest(), kmsg.NewPtrDescribeConfigsRequest()} {
		t.Run(kmsg.NameForKey(req.Key()), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := simulator.NewHost()
				defer simulator.Stop(t, h.Start(t, map[string]string{"max.connections": "1"}))
				dial := func(ctx context.Context) (net.Conn, error) { return h.Dial(ctx, simulator.HostAddress) }
				client, err := dial(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close()
				pool, err := peer.New(peer.Config{
					BrokerID: 2, Listener: "PLAINTEXT", DialSelf: dial,
					Dial: func(ctx context.Context, _ cluster.Endpoint) (net.Conn, error) { return dial(ctx) },
				}, cluster.NewView())
				if err != nil {
					t.Fatal(err)
				}
				if err := pool.Start(t.Context()); err != nil {
					t.Fatal(err)
				}
				defer pool.Stop(t.Context())
				to := peer.Target{Broker: 1, Purpose: peer.ForReports, Endpoint: cluster.Endpoint{Host: "full", Port: 9092}}
				if _, err := pool.Send(t.Context(), to, req); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
