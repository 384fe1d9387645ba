package scram

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// The example of RFC 7677.
const (
	exampleClient      = "rOprNGfwEbeRWgbNEkqO"
	exampleServer      = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	exampleSalt        = "W22ZaJ0SNY7soEsUEjb6gQ=="
	exampleChallenge   = "r=" + exampleClient + exampleServer + ",s=" + exampleSalt + ",i=4096"
	exampleClientFinal = "c=biws,r=" + exampleClient + exampleServer + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	exampleServerFinal = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
)

func TestExampleOfRFC7677(t *testing.T) {
	salt, err := base64.StdEncoding.DecodeString(exampleSalt)
	if err != nil {
		t.Fatal(err)
	}
	salted, err := SHA256.saltedPassword("pencil", salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	users := NewUsers("")
	if err := users.Set("user", map[string]string{"SCRAM-SHA-256": FromSaltedPassword(SHA256, salt, salted, 4096).Encode()}); err != nil {
		t.Fatal(err)
	}
	s := &server{cfg: ServerConfig{Mechanism: SHA256, Users: users}, nonce: func() string { return exampleServer }}
	c := &client{cfg: ClientConfig{Mechanism: SHA256, User: "user", Password: "pencil"}, nonce: exampleClient}
	var response []byte
	for i, want := range []struct{ client, server string }{
		{"n,,n=user,r=" + exampleClient, exampleChallenge},
		{exampleClientFinal, exampleServerFinal},
	} {
		token, _, err := c.Step(response)
		if err != nil || string(token) != want.client {
			t.Fatalf("client's message %d: %q, %v; want %q", i, token, err, want.client)
		}
		if response, _, err = s.Step(token); err != nil || string(response) != want.server {
			t.Fatalf("server's message %d: %q, %v; want %q", i, response, err, want.server)
		}
	}
	if token, done, err := c.Step(response); err != nil || !done || token != nil {
		t.Errorf("the client ends with %q, %v, %v", token, done, err)
	}
}

// authenticate lets a client and a server talk until the end.
func authenticate(t *testing.T, c ClientConfig, s ServerConfig) (sasl.Identity, error) {
	t.Helper()
	client, server := NewClient(c), NewServer(s)
	var response []byte
	for range 2 {
		token, _, err := client.Step(response)
		if err != nil {
			t.Fatal("client:", err)
		}
		var done bool
		if response, done, err = server.Step(token); err != nil {
			return sasl.Identity{}, err
		} else if done {
			_, _, err = client.Step(response)
			return server.Identity(), err
		}
	}
	t.Fatal("the server is not done after two messages")
	return sasl.Identity{}, nil
}

func credential(t *testing.T, m Mechanism, password string, iterations int) Credential {
	t.Helper()
	c, err := NewCredential(m, password, iterations)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestExchange(t *testing.T) {
	users := NewUsers("seed")
	names := []string{"alice", "a=b,c=2C", "CN=müller,O=x y", "=", ","}
	for i, name := range names {
		config := map[string]string{"producer_byte_rate": "1"}
		for _, m := range Mechanisms {
			config[m.String()] = credential(t, m, fmt.Sprint("pässword ", i), 4096).Encode()
		}
		if err := users.Set(name, config); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range Mechanisms {
		server := ServerConfig{Mechanism: m, Users: users}
		for i, name := range names {
			got, err := authenticate(t, ClientConfig{Mechanism: m, User: name, Password: fmt.Sprint("pässword ", i)}, server)
			if err != nil || got != (sasl.Identity{Principal: protocol.User(name)}) {
				t.Errorf("%v, %q: %v, %v", m, name, got, err)
			}
		}
		for _, c := range []ClientConfig{{User: "alice", Password: "pässword 1"}, {User: "alice"}, {User: "nobody", Password: "pässword 0"},
			{User: "alice", Password: "pässword 0", Token: true}} {
			c.Mechanism = m
			if got, err := authenticate(t, c, server); !errors.Is(err, sasl.ErrInvalidCredentials) {
				t.Errorf("%v, %+v: %v, %v", m, c, got, err)
			}
		}
	}
}

func TestDeletedAndDamagedCredentials(t *testing.T) {
	users := NewUsers("")
	right := map[string]string{"SCRAM-SHA-256": credential(t, SHA256, "p", 4096).Encode()}
	try := func() error {
		_, err := authenticate(t, ClientConfig{Mechanism: SHA256, User: "a", Password: "p"}, ServerConfig{Mechanism: SHA256, Users: users})
		return err
	}
	for _, config := range []map[string]string{{}, {"SCRAM-SHA-256": "salt=x"}, {"SCRAM-SHA-256": credential(t, SHA512, "p", 4096).Encode()}} {
		if err := users.Set("a", right); err != nil {
			t.Fatal(err)
		}
		if err := try(); err != nil {
			t.Fatal(err)
		}
		err := users.Set("a", config)
		if (err != nil) != (len(config) > 0) {
			t.Errorf("Set %v: %v", config, err)
		}
		if err := try(); !errors.Is(err, sasl.ErrInvalidCredentials) {
			t.Errorf("after %v the old password gives %v", config, err)
		}
	}
	if err := users.Set("a", map[string]string{"SCRAM-SHA-256": credential(t, SHA256, "p", 4095).Encode()}); err != nil {
		t.Fatal(err)
	}
	if err := try(); err == nil || !strings.Contains(fmt.Sprint(errors.Unwrap(err)), "4095") {
		t.Errorf("with too few iterations: %v", err)
	}
}

// A client learns nothing about whether a user exists before its proof fails.
func TestUnknownUser(t *testing.T) {
	users := NewUsers("cluster")
	for i := range 3 {
		if err := users.Set(fmt.Sprint("user", i), map[string]string{"SCRAM-SHA-512": credential(t, SHA512, "p", 8192).Encode()}); err != nil {
			t.Fatal(err)
		}
	}
	challenge := func(users *Users, name string) serverFirst {
		response, done, err := NewServer(ServerConfig{Mechanism: SHA512, Users: users}).Step([]byte("n,,n=" + name + ",r=x"))
		if err != nil || done {
			t.Fatal(done, err)
		}
		m, err := parseServerFirst(string(response))
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	known, unknown := challenge(users, "user0"), challenge(users, "nobody")
	if unknown.iterations != known.iterations || len(unknown.salt) < len(known.salt)-2 || len(unknown.salt) > len(known.salt)+2 {
		t.Errorf("unknown user: %q %d; known one: %q %d", unknown.salt, unknown.iterations, known.salt, known.iterations)
	}
	if again := challenge(NewUsers("cluster"), "nobody"); string(again.salt) != string(unknown.salt) {
		t.Error("another broker makes up another salt")
	}
	if other := challenge(users, "nobody2"); string(other.salt) == string(unknown.salt) {
		t.Error("all unknown users have one salt")
	}
}

func TestTokens(t *testing.T) {
	token := Token{Credential: credential(t, SHA256, "hmac", 4096), Owner: protocol.User("alice"), Expires: time.UnixMilli(1e12)}
	server := ServerConfig{Mechanism: SHA256, Users: NewUsers(""), Token: func(m Mechanism, id string) (Token, bool) { return token, id == "id" && m == SHA256 }}
	got, err := authenticate(t, ClientConfig{Mechanism: SHA256, User: "id", Password: "hmac", Token: true}, server)
	if want := (sasl.Identity{Principal: token.Owner, Expires: token.Expires, ByToken: true}); err != nil || got != want {
		t.Errorf("%v, %v; want %v", got, err, want)
	}
	for _, c := range []ClientConfig{{User: "id", Password: "hmac"}, {User: "id", Password: "x", Token: true}, {User: "other", Password: "hmac", Token: true}} {
		c.Mechanism = SHA256
		if got, err := authenticate(t, c, server); !errors.Is(err, sasl.ErrInvalidCredentials) {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

// The final message of one exchange must not end another one (CVE-2024-56128).
func TestFinalMessageOfAnotherExchange(t *testing.T) {
	users := NewUsers("")
	if err := users.Set("a", map[string]string{"SCRAM-SHA-256": credential(t, SHA256, "p", 4096).Encode()}); err != nil {
		t.Fatal(err)
	}
	cfg := ServerConfig{Mechanism: SHA256, Users: users}
	c := NewClient(ClientConfig{Mechanism: SHA256, User: "a", Password: "p"})
	first, _, err := c.Step(nil)
	if err != nil {
		t.Fatal(err)
	}
	listened, attacked := NewServer(cfg), NewServer(cfg)
	response, _, err := listened.Step(first)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := attacked.Step(first); err != nil {
		t.Fatal(err)
	}
	final, _, err := c.Step(response)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := attacked.Step(final); !errors.Is(err, sasl.ErrInvalidCredentials) {
		t.Errorf("another exchange accepts it: %v", err)
	}
	if _, done, err := listened.Step(final); !done || err != nil {
		t.Errorf("its own exchange: %v, %v", done, err)
	}
}

// librdkafka repeats its part of the nonce in the final message, and signs that.
func TestRepeatedNonce(t *testing.T) {
	users := NewUsers("")
	c := credential(t, SHA256, "p", 4096)
	if err := users.Set("a", map[string]string{"SCRAM-SHA-256": c.Encode()}); err != nil {
		t.Fatal(err)
	}
	for front, accepted := range map[string]bool{"": true, "mine": true, "other": false, "min": false, "minemine": false} {
		s := NewServer(ServerConfig{Mechanism: SHA256, Users: users})
		response, _, err := s.Step([]byte("n,,n=a,r=mine"))
		if err != nil {
			t.Fatal(err)
		}
		challenge, err := parseServerFirst(string(response))
		if err != nil {
			t.Fatal(err)
		}
		salted, err := SHA256.saltedPassword("p", challenge.salt, challenge.iterations)
		if err != nil {
			t.Fatal(err)
		}
		withoutProof := "c=biws,r=" + front + challenge.nonce
		key := SHA256.hmac(salted, "Client Key")
		proof := xor(key, SHA256.hmac(SHA256.hash(key), "n=a,r=mine,"+string(response)+","+withoutProof))
		if _, done, err := s.Step([]byte(withoutProof + ",p=" + base64.StdEncoding.EncodeToString(proof))); done != accepted {
			t.Errorf("%q in front of the nonce: %v, %v", front, done, err)
		}
	}
}

func TestMessagesOfClients(t *testing.T) {
	for message, valid := range map[string]bool{
		"n,,n=a,r=x":                         true,
		"n,a=a,n=a,r=x":                      true,
		"n,a=x=3Dy,n=x=3Dy,r=x":              true,
		"n,,n=a,r=x,tokenauth=false,other=1": true,
		"n,a=b,n=a,r=x":                      false, // another user's authorization id: CVE-2017-12610
		"n,,m=ext,n=a,r=x":                   false,
		"y,,n=a,r=x":                         false,
		"p=tls-unique,,n=a,r=x":              false,
		"n,,n=,r=x":                          false,
		"n,,n=a=2,r=x":                       false,
		"n,,n=a=2c,r=x":                      false,
		"n,,n=a,r=":                          false,
		"n,,n=a,r=x y":                       false,
		"n,,n=a,r=x,=1":                      false,
		"n,,n=a,r=x,t":                       false,
		"n,,n=\xff,r=x":                      false,
		"n,,n=a\x00,r=x":                     false,
		"n,,n=a":                             false,
		"n":                                  false,
		"":                                   false,
	} {
		_, done, err := NewServer(ServerConfig{Mechanism: SHA256, Users: NewUsers("")}).Step([]byte(message))
		if done || (err == nil) != valid {
			t.Errorf("%q: %v, %v", message, done, err)
		}
	}
	for _, final := range []string{"", "c=biws", "c=biws,r=%s", "c=biws,r=%s,p=", "c=biws,r=%s,p=AAAA", "c=biws,r=%s,p=?", ",p=AAAA", "r=%s,c=biws,p=AAAA", "c=biws,r=x%s,p=AAAA"} {
		s := NewServer(ServerConfig{Mechanism: SHA256, Users: NewUsers("")})
		response, _, err := s.Step([]byte("n,,n=a,r=x"))
		if err != nil {
			t.Fatal(err)
		}
		nonce, _, _ := strings.Cut(strings.TrimPrefix(string(response), "r="), ",")
		if _, done, err := s.Step([]byte(strings.ReplaceAll(final, "%s", nonce))); done || err == nil {
			t.Errorf("%q ends the exchange: %v", final, err)
		}
		if _, _, err := s.Step(nil); err == nil {
			t.Error("the exchange goes on after its end")
		}
	}
}

// A client does not accept a server that does not know its user's password.
func TestFalseServers(t *testing.T) {
	for _, messages := range [][]string{
		{"r=other,s=AAAA,i=4096"},
		{"r=%s,s=AAAA,i=4096"},
		{"r=%sx,s=AAAA,i=4095"},
		{"r=%sx,s=AAAA,i=2000000000"},
		{"r=%sx,s=?,i=4096"},
		{"r=%sx,s=AAAA"},
		{""},
		{"r=%sx,s=AAAA,i=4096", "v=AAAA"},
		{"r=%sx,s=AAAA,i=4096", "v="},
		{"r=%sx,s=AAAA,i=4096", ""},
		{"r=%sx,s=AAAA,i=4096", "e=other-error"},
	} {
		c := NewClient(ClientConfig{Mechanism: SHA256, User: "a", Password: "p"})
		first, _, err := c.Step(nil)
		if err != nil {
			t.Fatal(err)
		}
		_, nonce, _ := strings.Cut(string(first), ",r=")
		for _, m := range messages {
			if err != nil {
				t.Fatalf("%q: too early: %v", messages, err)
			}
			_, _, err = c.Step([]byte(strings.ReplaceAll(m, "%s", nonce)))
		}
		if err == nil {
			t.Errorf("%q is accepted", messages)
		}
	}
}

func TestCredentials(t *testing.T) {
	// Written by Kafka 3.9.2.
	const stored = "salt=bzlzOGQwcjhseHV6Y3RlZmtnbTN4ZTMxYQ==,stored_key=5jtYjpdn2nNsCNCcnD9IvkFLOl2SGKpDbkrVgbZEsw4=,server_key=hQJXJ3wLEornPSx/I1HyDz86wEKZvxudx9e0d+NdQVo=,iterations=4096"
	c, err := ParseCredential(SHA256, stored)
	if err != nil || c.Encode() != stored {
		t.Errorf("%v, %v", c.Encode(), err)
	}
	for _, format := range []string{"%v", "%+v", "%#v", "%s"} {
		if printed := fmt.Sprintf(format, []Credential{c}) + fmt.Sprintf(format, &c); strings.Count(printed, "[hidden]") != 2 {
			t.Errorf("%s prints %s", format, printed)
		}
	}
	for _, broken := range []string{"", "salt", stored + ",x=1", strings.Replace(stored, "salt", "sald", 1), strings.Replace(stored, "4096", "-1", 1),
		strings.Replace(stored, "4096", "many", 1), strings.Replace(stored, "5jtY", "!!!!", 1), strings.Replace(stored, "5jtY", "", 1)} {
		if _, err := ParseCredential(SHA256, broken); err == nil {
			t.Errorf("%q is accepted", broken)
		} else if strings.Contains(err.Error(), "hQJX") {
			t.Errorf("the error has the credential: %v", err)
		}
	}
}

func FuzzServer(f *testing.F) {
	for _, login := range traffic.Lines(f, "testdata/logins.txt") {
		f.Add([]byte(login[1]), []byte(login[2]))
	}
	f.Add([]byte("n,a=a=2C,n=a=2C,r=x,tokenauth=true"), []byte("c=biws,r=x,p=AAAA"))
	f.Fuzz(func(t *testing.T, first, final []byte) {
		// The server has the nonce that the client repeats, so that its proof is checked, too.
		begin, _ := parseClientFirst(first)
		end, _ := parseClientFinal(final)
		s := &server{cfg: ServerConfig{Mechanism: SHA256, Users: NewUsers("")}, nonce: func() string { return strings.TrimPrefix(end.nonce, begin.nonce) }}
		if _, done, err := s.Step(first); done {
			t.Fatal("done after the first message", err)
		}
		if _, done, err := s.Step(final); done || err == nil {
			t.Fatal("a client without a password has authenticated")
		}
	})
}

// The log says why authentication fails. The client does not learn whether there is such a user.
func TestReasonsForTheLog(t *testing.T) {
	users := NewUsers("seed")
	if err := users.Set("alice", map[string]string{"SCRAM-SHA-256": credential(t, SHA256, "p", 4096).Encode()}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		client ClientConfig
		want   string
	}{
		{ClientConfig{Mechanism: SHA256, User: "alice", Password: "x"}, "the password is wrong"},
		{ClientConfig{Mechanism: SHA256, User: "bob", Password: "p"}, "no user of this name"},
		{ClientConfig{Mechanism: SHA512, User: "alice", Password: "p"}, "a password for SCRAM-SHA-512"},
		{ClientConfig{Mechanism: SHA256, User: "alice", Password: "p", Token: true}, "no such delegation token"},
	} {
		_, err := authenticate(t, c.client, ServerConfig{Mechanism: c.client.Mechanism, Users: users})
		var failed *sasl.AuthError
		if !errors.As(err, &failed) || !strings.Contains(failed.Error(), c.want) || failed.Message != "" {
			t.Errorf("%v: got %v, want %s, and no message for the client", c.client.User, err, c.want)
		}
	}
}
