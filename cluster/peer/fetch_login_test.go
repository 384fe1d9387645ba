package peer

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/authn"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// A follower logs in again before its login at the leader ends.
func TestFollowerRenewsItsLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		defer server.Close()
		var seen []protocol.APIKey
		go func() {
			for {
				frame, err := protocol.ReadFrame(server, 1<<20, nil)
				if err != nil {
					return
				}
				h, body, err := protocol.ParseRequestHeader(frame)
				if err != nil {
					t.Error(err)
					return
				}
				req, err := protocol.DecodeRequest(h, body)
				if err != nil {
					t.Error(err)
					return
				}
				seen = append(seen, h.Key)
				resp := req.ResponseKind()
				resp.SetVersion(h.Version)
				if a, ok := resp.(*kmsg.SASLAuthenticateResponse); ok {
					a.SessionLifetimeMillis = 10_000
				}
				out := resp.AppendTo(protocol.AppendResponseHeader(make([]byte, 4), h.Key, h.Version, h.CorrelationID))
				binary.BigEndian.PutUint32(out, uint32(len(out)-4))
				server.Write(out)
			}
		}()
		conn, err := authn.Authenticate(t.Context(), client, "1", func(context.Context) (sasl.Client, error) { return sasl.NewPlainClient("a", "b"), nil })
		if err != nil {
			t.Fatal(err)
		}
		leader := FetchConn{ClientID: "broker-1-fetcher-0", Timeout: time.Second}
		leader.Open(conn)
		defer leader.Close()
		for range 2 {
			if err := leader.Reauthenticate(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(9 * time.Second)
		}
		synctest.Wait()
		if want := []protocol.APIKey{protocol.SaslHandshake, protocol.SaslAuthenticate, protocol.SaslHandshake, protocol.SaslAuthenticate}; !slices.Equal(seen, want) {
			t.Errorf("sent %v, want %v", seen, want)
		}
	})
}
