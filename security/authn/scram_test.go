package authn

import (
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// A broker authenticates to a listener with the user or the delegation token of its login module.
func TestSCRAM(t *testing.T) {
	users := scram.NewUsers("")
	credential, err := scram.NewCredential(scram.SHA512, "secret", scram.MinIterations)
	if err != nil {
		t.Fatal(err)
	}
	if err := users.Set("broker", map[string]string{"SCRAM-SHA-512": credential.Encode()}); err != nil {
		t.Fatal(err)
	}
	expires := time.UnixMilli(1e12)
	for _, c := range []struct {
		options map[string]string
		want    sasl.Identity
	}{
		{map[string]string{"username": "broker", "password": "secret"}, sasl.Identity{Principal: protocol.User("broker")}},
		{map[string]string{"username": "id", "password": "secret", "tokenauth": "TRUE"}, sasl.Identity{Principal: protocol.User("owner"), Expires: expires, ByToken: true}},
		{map[string]string{"username": "id", "password": "secret"}, sasl.Identity{}},
	} {
		m := config.Mechanism{Name: "SCRAM-SHA-512", Logins: []jaas.Entry{{Class: jaas.Scram, Options: c.options}}}
		l, err := New(Config{Listener: "EXT", SASL: config.SASL{Mechanisms: []config.Mechanism{m}}, Users: users,
			Token: func(m scram.Mechanism, id string) (scram.Token, bool) {
				return scram.Token{Credential: credential, Owner: protocol.User("owner"), Expires: expires}, id == "id" && m == scram.SHA512
			}})
		if err != nil {
			t.Fatal(err)
		}
		server, err := l.Begin("SCRAM-SHA-512")
		if err != nil {
			t.Fatal(err)
		}
		client, err := NewClient(t.Context(), m, "localhost", Credentials{})
		if err != nil {
			t.Fatal(err)
		}
		var got sasl.Identity
		var response []byte
		for done := false; !done && err == nil; {
			var token []byte
			if token, _, err = client.Step(response); err != nil {
				t.Fatal(err)
			}
			if response, done, err = server.Step(token); done {
				got = server.Identity()
			}
		}
		if got != c.want {
			t.Errorf("%v authenticates as %+v, %v; want %+v", c.options, got, err, c.want)
		}
	}
}
