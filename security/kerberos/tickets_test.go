package kerberos

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

var everybody = map[string]string{
	brokerName: "secret", "kafka/other.example.com": "other", "krbtgt/" + realm: "kdc",
}

func (k *fakeKDC) account(name string) *Account {
	k.t.Helper()
	return openAccount(k.t, name, k.table, Env{Dial: k.dial, HostNames: func(context.Context, string) ([]string, error) {
		return []string{"other.example.com."}, nil
	}})
}

// TestTickets lets a broker authenticate to another one, with tickets of a KDC.
func TestTickets(t *testing.T) {
	kdc := &fakeKDC{t: t, table: principals(t, aes256, 1, everybody), lifetime: time.Hour}
	c, err := kdc.account(brokerName).NewClient(t.Context(), "kafka", "10.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	s := kdc.account("kafka/other.example.com").NewServer()
	var response []byte
	for done := false; !done; {
		token, _, err := c.Step(response)
		if err != nil {
			t.Fatal(err)
		}
		if response, done, err = s.Step(token); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.Identity().Principal; got != protocol.User("kafka") {
		t.Errorf("%v is authenticated", got)
	}
	want := []string{"AS without proof", "AS krbtgt/" + realm, "TGS kafka/other.example.com"}
	if got := kdc.requests(); !slices.Equal(got, want) {
		t.Errorf("the KDC was asked for %q", got)
	}
}

// TestRenewal checks that tickets are renewed in time, and that old ones are used while no KDC
// responds.
func TestRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kdc := &fakeKDC{t: t, table: principals(t, aes256, 1, everybody), lifetime: 10 * time.Hour}
		account := kdc.account(brokerName)
		login := func(want ...string) error {
			t.Helper()
			_, err := account.NewClient(t.Context(), "kafka", "other.example.com")
			synctest.Wait()
			if got := kdc.requests(); !slices.Equal(got, want) {
				t.Errorf("the KDC was asked for %q, want %q", got, want)
			}
			return err
		}
		first, proof, service := "AS without proof", "AS krbtgt/"+realm, "TGS kafka/other.example.com"
		if err := login(first, proof, service); err != nil {
			t.Fatal(err)
		}
		time.Sleep(7 * time.Hour)
		if err := login(service); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Hour + time.Minute)
		if err := login(first, proof, service); err != nil {
			t.Error(err)
		}
		kdc.set(func() { kdc.down = true })
		time.Sleep(9 * time.Hour)
		if err := login(); err != nil {
			t.Errorf("without a KDC: %v", err)
		}
		time.Sleep(time.Hour)
		if err := login(); err == nil || !strings.Contains(err.Error(), "no KDC of the realm EXAMPLE.COM responds") {
			t.Errorf("after the tickets have expired: %v", err)
		}
		kdc.set(func() { kdc.down = false })
		if err := login(first, proof, service); err != nil {
			t.Error(err)
		}
	})
}

// TestDeadKDC checks that a KDC that does not respond costs a client only a part of its time, and later
// clients none.
func TestDeadKDC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kdc := &fakeKDC{t: t, table: principals(t, aes256, 1, everybody), lifetime: time.Hour}
		account := openAccount(t, brokerName, kdc.table, Env{Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if address == "dead:88" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return kdc.dial(ctx, address)
		}})
		account.conf.kdcs[realm] = []string{"dead:88", "kdc:88"}
		for _, want := range []time.Duration{2 * time.Second, 0} {
			begin := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			if _, err := account.NewClient(ctx, "kafka", "other.example.com"); err != nil || time.Since(begin) != want {
				t.Errorf("after %v, want %v: %v", time.Since(begin), want, err)
			}
			cancel()
		}
	})
}

// TestRealms asks for a ticket for a service in the fourth realm. The first KDC knows the way, the second
// one knows only its neighbour, and krb5.conf names the rest.
func TestRealms(t *testing.T) {
	const second, third, fourth = "SECOND.NET", "THIRD.NET", "FOURTH.NET"
	table := principals(t, aes256, 1, everybody)
	for _, trust := range [][2]string{{second, realm}, {third, second}, {fourth, third}} {
		if err := table.AddEntry("krbtgt/"+trust[0], trust[1], "between "+trust[0], time.Unix(1, 0), 1, aes256); err != nil {
			t.Fatal(err)
		}
	}
	if err := table.AddEntry("kafka/far.example.org", fourth, "far", time.Unix(1, 0), 1, aes256); err != nil {
		t.Fatal(err)
	}
	kdcs := map[string]*fakeKDC{
		realm: {ways: map[string]string{fourth: second}}, second: {}, third: {}, fourth: {},
	}
	account := openAccount(t, brokerName, table, Env{Dial: func(ctx context.Context, address string) (net.Conn, error) {
		home, _, _ := strings.Cut(address, ":")
		return kdcs[home].dial(ctx, address)
	}})
	for home, kdc := range kdcs {
		kdc.t, kdc.table, kdc.realm, kdc.lifetime = t, table, home, time.Hour
		account.conf.kdcs[home] = []string{home + ":88"}
	}
	account.conf.realms["far.example.org"] = fourth
	if _, err := account.NewClient(t.Context(), "kafka", "far.example.org"); err == nil || !strings.Contains(err.Error(), "SECOND.NET knows no way to the realm FOURTH.NET") {
		t.Errorf("without a way: %v", err)
	}
	for _, kdc := range kdcs {
		kdc.requests()
	}
	account.conf.capaths = map[[2]string][]string{{realm, fourth}: {second, third}}
	if _, err := account.NewClient(t.Context(), "kafka", "far.example.org"); err != nil {
		t.Fatal(err)
	}
	for home, want := range map[string][]string{
		realm: {"TGS krbtgt/" + fourth}, second: {"TGS krbtgt/" + fourth, "TGS krbtgt/" + third},
		third: {"TGS krbtgt/" + fourth}, fourth: {"TGS kafka/far.example.org"},
	} {
		if got := kdcs[home].requests(); !slices.Equal(got, want) {
			t.Errorf("the KDC of %s was asked for %q, want %q", home, got, want)
		}
	}
}

func TestRefusalsOfKDC(t *testing.T) {
	kdc := &fakeKDC{t: t, table: principals(t, aes256, 1, everybody), lifetime: time.Hour}
	_, err := kdc.account(brokerName).NewClient(t.Context(), "kafka", "unknown.example.com")
	if err == nil || !strings.Contains(err.Error(), "does not know kafka/unknown.example.com@EXAMPLE.COM") {
		t.Errorf("unknown service: %v", err)
	}
	stranger := openAccount(t, "stranger", principals(t, aes256, 1, map[string]string{"stranger": "x"}), Env{Dial: kdc.dial})
	if _, err := stranger.NewClient(t.Context(), "kafka", "other.example.com"); err == nil || !strings.Contains(err.Error(), "does not know stranger@EXAMPLE.COM") {
		t.Errorf("unknown client: %v", err)
	}
	outdated := openAccount(t, brokerName, principals(t, aes256, 1, map[string]string{brokerName: "old"}), Env{Dial: kdc.dial})
	if _, err := outdated.NewClient(t.Context(), "kafka", "other.example.com"); err == nil || !strings.Contains(err.Error(), "does not have the current key") {
		t.Errorf("old key: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := kdc.account(brokerName).NewClient(ctx, "kafka", "other.example.com"); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}
