package server

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/protocol"
)

// startBrokersOnly runs a server that is not open yet, with a listener for brokers and one only for
// clients.
func startBrokersOnly(t *testing.T) (s *Server, brokers, clients *inproc.Listener) {
	t.Helper()
	brokers, clients = inproc.Listen("brokers"), inproc.Listen("clients")
	s, err := New(Config{BrokersOnly: true}, []Route{
		echoRoute(),
		{Key: protocol.ApiVersions, Max: 2, Handle: echo},
		{Key: protocol.UpdateMetadata, Max: 5, InterBroker: true, Handle: echo},
	}, []Listener{{Listener: brokers, Name: "BROKERS", InterBroker: true}, {Listener: clients, Name: "CLIENTS"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, brokers, clients
}

// Before Open, brokers are served, and clients wait on both listeners. After it, clients get
// their responses.
func TestServesOnlyBrokersBeforeOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, brokers, clients := startBrokersOnly(t)
		asks := func(l *inproc.Listener, f []byte) (response func() string, waits func() bool) {
			got := make(chan string, 1)
			go func() {
				defer close(got)
				c, err := l.Dial(t.Context()) // returns once the server has accepted it
				if err != nil {
					t.Error(err)
					return
				}
				defer c.Close()
				c.Write(f)
				b, err := protocol.ReadFrame(c, 100, nil)
				if err != nil {
					t.Error(err)
					return
				}
				got <- string(b[4:])
			}()
			return func() string { return <-got }, func() bool {
				synctest.Wait()
				return len(got) == 0
			}
		}
		for _, key := range []protocol.APIKey{protocol.UpdateMetadata, protocol.ApiVersions} {
			response, waits := asks(brokers, frame(key, 1, 1, "now"))
			if waits() || response() != "now" {
				t.Errorf("%s of a broker got no response before Open", key)
			}
		}
		early, earlyWaits := asks(brokers, frame(protocol.Metadata, 1, 1, "early"))
		late, lateWaits := asks(clients, frame(protocol.ApiVersions, 1, 1, "late"))
		if !earlyWaits() || !lateWaits() {
			t.Error("a client got a response before Open")
		}
		s.Open()
		s.Open()
		if e, l := early(), late(); e != "early" || l != "late" {
			t.Errorf("after Open the clients got %q and %q, want early and late", e, l)
		}
		if err := s.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// Unsupported requests are refused even before Open.
func TestHeldServerRefusesUnknownKeys(t *testing.T) {
	s, brokers, _ := startBrokersOnly(t)
	c, err := brokers.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	write(t, c, frame(protocol.Produce, 3, 1, ""))
	expectClosed(t, c)
	if err := s.Stop(t.Context()); err != nil {
		t.Error(err)
	}
}

// If a broker stops before Open, waiting clients are disconnected.
func TestHeldServerEnds(t *testing.T) {
	for name, end := range map[string]func(*Server, context.Context) error{"drain": (*Server).Drain, "stop": (*Server).Stop} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, brokers, _ := startBrokersOnly(t)
				c, err := brokers.Dial(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				write(t, c, frame(protocol.Metadata, 1, 1, "early"))
				synctest.Wait()
				if err := end(s, t.Context()); err != nil {
					t.Error(err)
				}
				expectClosed(t, c)
				if err := s.Stop(t.Context()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
