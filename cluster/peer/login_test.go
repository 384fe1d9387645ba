package peer_test

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/authn"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// A login that ends is renewed on the open connection, before the next request.
func TestLoginIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t, func(n int, h protocol.RequestHeader, req kmsg.Request) kmsg.Response {
			resp := answer(n, h, req)
			if a, ok := resp.(*kmsg.SASLAuthenticateResponse); ok {
				a.SessionLifetimeMillis = 10_000
			}
			return resp
		})
		p := startPool(t, peer.Config{BrokerID: 1, DialSelf: func(ctx context.Context) (net.Conn, error) {
			nc, err := b.Dial(ctx)
			if err != nil {
				return nil, err
			}
			return authn.Authenticate(ctx, nc, "1", func(context.Context) (sasl.Client, error) { return sasl.NewPlainClient("a", "b"), nil })
		}})
		for _, pause := range []time.Duration{0, 8 * time.Second, time.Second, time.Minute} {
			time.Sleep(pause)
			if _, err := p.Send(t.Context(), self, kmsg.NewPtrControlledShutdownRequest()); err != nil {
				t.Fatal(err)
			}
		}
		logIn := []string{"SaslHandshake 1", "SaslAuthenticate 2"}
		const request = "ControlledShutdown 3"
		if got, want := b.seen(), slices.Concat(logIn, []string{request, request}, logIn, []string{request}, logIn, []string{request}); !slices.Equal(got, want) {
			t.Errorf("sent %v, want %v", got, want)
		}
		if b.connections() != 1 {
			t.Errorf("%d connections", b.connections())
		}
	})
}
