package tokens

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/security/scram"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	alice, bob, eve = protocol.User("alice"), protocol.User("bob"), protocol.User("eve")
	cfg             = config.DelegationTokens{Secret: "s", MaxLifetime: 7 * 24 * time.Hour, Expiry: 24 * time.Hour, ExpiryCheck: time.Hour}
)

// startManagers starts the managers of two brokers. active says which one is the controller.
func startManagers(t *testing.T) (managers [2]*Manager, active *atomic.Int32) {
	t.Helper()
	dial := zkmetatest.Embedded(t).Dial
	return startManagersWith(t, dial, dial)
}

// startManagersWith is startManagers with the brokers' ways to ZooKeeper.
func startManagersWith(t *testing.T, dials ...zkmetatest.Dial) (managers [2]*Manager, active *atomic.Int32) {
	t.Helper()
	active = new(atomic.Int32)
	for i, dial := range dials {
		zk, err := session.New(session.Config{Servers: []string{"zk:1"}, SessionTimeout: 6 * time.Second, Dial: dial})
		if err != nil {
			t.Fatal(err)
		}
		m := New(cfg, zkmeta.New(zk).Tokens, slog.New(slog.DiscardHandler))
		zk.OnSession(m.OnSession)
		if err := zk.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := m.Start(t.Context(), func() bool { return active.Load() == int32(i) }); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := errors.Join(m.Stop(context.Background()), zk.Stop(context.Background())); err != nil {
				t.Error(err)
			}
		})
		managers[i] = m
	}
	return managers, active
}

func authenticate(m *Manager, id string, hmac []byte) (sasl.Identity, error) {
	client := scram.NewClient(scram.ClientConfig{Mechanism: scram.SHA512, User: id, Password: base64.StdEncoding.EncodeToString(hmac), Token: true})
	server := scram.NewServer(scram.ServerConfig{Mechanism: scram.SHA512, Users: scram.NewUsers(""), Token: m.Credential})
	var answer []byte
	for {
		token, _, err := client.Step(answer)
		if err != nil {
			return sasl.Identity{}, err
		}
		var done bool
		if answer, done, err = server.Step(token); err != nil || done {
			return server.Identity(), err
		}
	}
}

func all(Token) bool { return true }

// count waits until both brokers have processed all notifications, and returns how many tokens they have.
func count(t *testing.T, managers [2]*Manager) string {
	t.Helper()
	synctest.Wait()
	var counts [2]int
	for i, m := range managers {
		list, err := m.Tokens(all)
		if err != nil {
			t.Fatal(err)
		}
		counts[i] = len(list)
	}
	return fmt.Sprint(counts)
}

func TestLifeOfAToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		managers, active := startManagers(t)
		active.Store(1)
		first, second := managers[0], managers[1]
		ctx := t.Context()
		token, err := first.Create(ctx, alice, bob, []protocol.Principal{eve}, -1)
		if err != nil {
			t.Fatal(err)
		}
		created := time.Now()
		if token.IssuedMS != created.UnixMilli() || token.ExpiresMS != created.Add(cfg.Expiry).UnixMilli() || token.MaxMS != created.Add(cfg.MaxLifetime).UnixMilli() {
			t.Errorf("%+v", token.DelegationToken)
		}
		if got := count(t, managers); got != "[1 1]" {
			t.Fatalf("the brokers have %s tokens", got)
		}
		identity, err := authenticate(second, token.ID, token.HMAC)
		if want := (sasl.Identity{Principal: alice, Expires: time.UnixMilli(token.ExpiresMS), ByToken: true}); err != nil || identity != want {
			t.Errorf("logged in as %+v, %v; want %+v", identity, err, want)
		}

		// Who may renew it, and how far.
		for _, c := range []struct {
			by     protocol.Principal
			period time.Duration
			want   time.Duration // after now; 0 is an error
		}{{alice, time.Hour, time.Hour}, {eve, -time.Millisecond, cfg.Expiry}, {alice, 9e15, cfg.MaxLifetime}, {bob, time.Hour, 0}, {protocol.Principal{Type: "Group", Name: "alice"}, time.Hour, 0}} {
			expires, err := second.Renew(ctx, c.by, token.HMAC, c.period.Milliseconds())
			if c.want == 0 && !errors.Is(err, kerr.DelegationTokenOwnerMismatch) || c.want != 0 && (err != nil || expires != time.Now().Add(c.want).UnixMilli()) {
				t.Errorf("%v renews by %v: %v, %v", c.by, c.period, expires, err)
			}
		}
		if _, err := second.Renew(ctx, alice, []byte("x"), 1); !errors.Is(err, kerr.DelegationTokenNotFound) {
			t.Errorf("an unknown token: %v", err)
		}
		if _, err := second.Expire(ctx, alice, token.HMAC, time.Minute.Milliseconds()); err != nil {
			t.Error(err)
		}

		// An expired token is useless, and the controller deletes it.
		time.Sleep(time.Minute + time.Millisecond)
		if _, err := authenticate(first, token.ID, token.HMAC); !errors.Is(err, sasl.ErrInvalidCredentials) {
			t.Errorf("login with an expired token: %v", err)
		}
		if _, err := first.Renew(ctx, alice, token.HMAC, 1000); !errors.Is(err, kerr.DelegationTokenExpired) {
			t.Errorf("an expired token is renewed: %v", err)
		}
		if got := count(t, managers); got != "[1 1]" {
			t.Errorf("before the check there are %s tokens", got)
		}
		time.Sleep(time.Hour)
		if got := count(t, managers); got != "[0 0]" {
			t.Errorf("after the check there are %s tokens", got)
		}
	})
}

func TestDeletedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		managers, _ := startManagers(t)
		token, err := managers[0].Create(t.Context(), alice, alice, nil, time.Minute.Milliseconds())
		if err != nil || token.MaxMS != token.ExpiresMS || token.MaxMS != time.Now().Add(time.Minute).UnixMilli() {
			t.Fatalf("%+v, %v", token.DelegationToken, err)
		}
		count(t, managers)
		time.Sleep(2 * time.Minute) // also when it has expired
		if _, err := managers[1].Expire(t.Context(), bob, token.HMAC, -1); !errors.Is(err, kerr.DelegationTokenOwnerMismatch) {
			t.Errorf("another user deletes it: %v", err)
		}
		if at, err := managers[1].Expire(t.Context(), alice, token.HMAC, -1); err != nil || at != time.Now().UnixMilli() {
			t.Errorf("%v, %v", at, err)
		}
		if got := count(t, managers); got != "[0 0]" {
			t.Errorf("the brokers have %s tokens", got)
		}
		if _, err := managers[0].Expire(t.Context(), alice, token.HMAC, -1); !errors.Is(err, kerr.DelegationTokenNotFound) {
			t.Errorf("deleted twice: %v", err)
		}
	})
}

// TestRenewedWhileItExpires renews a token at the moment when the controller deletes it. The broker that
// renews it has a clock that is behind.
func TestRenewedWhileItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := zkmetatest.Embedded(t)
		relay := zkmetatest.NewRelay(server.Dial)
		managers, active := startManagersWith(t, relay.Dial, server.Dial)
		active.Store(0)
		token, err := managers[0].Create(t.Context(), alice, alice, nil, time.Minute.Milliseconds())
		if err != nil {
			t.Fatal(err)
		}
		renewed := time.Now().Add(cfg.ExpiryCheck * 3 / 2).UnixMilli() // between the first check and the second
		times := 0
		relay.LoseRequest(func(op zkproto.Op) bool {
			if op == zkproto.OpDelete && times == 0 {
				times++
				_, err := managers[1].zk.Update(context.Background(), token.ID, func(t *zkmeta.DelegationToken) error {
					t.MaxMS, t.ExpiresMS = renewed, renewed
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}
			return false
		})
		time.Sleep(cfg.ExpiryCheck + time.Minute)
		if got := count(t, managers); got != "[1 1]" || times != 1 {
			t.Errorf("the brokers have %s tokens, after %d attempts to delete one", got, times)
		}
		for i, m := range managers {
			if _, err := authenticate(m, token.ID, token.HMAC); err != nil {
				t.Errorf("broker %d: %v", i, err)
			}
		}
		time.Sleep(cfg.ExpiryCheck)
		if got := count(t, managers); got != "[0 0]" {
			t.Errorf("after its end the brokers have %s tokens", got)
		}
	})
}

// TestRemovedTokensStayAway removes a token while it is updated.
func TestRemovedTokensStayAway(t *testing.T) {
	s := newStore("s")
	token := zkmeta.DelegationToken{ID: "a"}
	for i := range int64(2000) {
		s.put(token, i)
		var both sync.WaitGroup
		both.Go(func() { s.update(token, i+1) })
		both.Go(func() { s.remove(token.ID) })
		both.Wait()
		if s.size() != 0 {
			t.Fatalf("the token is back after %d times", i)
		}
	}
}

func TestNoTokens(t *testing.T) {
	var m *Manager
	_, created := m.Create(t.Context(), alice, alice, nil, 1)
	_, renewed := m.Renew(t.Context(), alice, nil, 1)
	_, expired := m.Expire(t.Context(), alice, nil, 1)
	_, listed := m.Tokens(all)
	for _, err := range []error{created, renewed, expired, listed} {
		if !errors.Is(err, kerr.DelegationTokenAuthDisabled) {
			t.Error(err)
		}
	}
	if _, found := m.Credential(scram.SHA256, "x"); found {
		t.Error("a login without tokens")
	}
}

func TestSecretsAreNotPrinted(t *testing.T) {
	token := Token{DelegationToken: zkmeta.DelegationToken{ID: "id"}, HMAC: []byte{77, 77}}
	if got := fmt.Sprintf("%v %+v %#v", token, token, token); got != "delegation token id delegation token id delegation token id" {
		t.Error(got)
	}
}
