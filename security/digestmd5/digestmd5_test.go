package digestmd5

import (
	"errors"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// TestExample checks the example in section 4 of RFC 2831.
func TestExample(t *testing.T) {
	c := &client{exchange: exchange{user: "chris", password: "secret", uri: "imap/elwood.innosoft.com", cnonce: "OA6MHXh6VqTrRk"}, step: 1}
	token, done, err := c.Step([]byte(`realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",qop="auth",algorithm=md5-sess,charset=utf-8`))
	if err != nil || done || !strings.Contains(string(token), ",response=d388dad90d4bbd760a152321f2143af7,") {
		t.Fatalf("%s %v %v", token, done, err)
	}
	if _, done, err := c.Step([]byte("rspauth=ea40f60335c427b5527b84dbabcdfffd")); !done || err != nil {
		t.Errorf("the server's proof: %v %v", done, err)
	}
}

var users = Users{Service: "zookeeper", Host: "zk-sasl-md5", Passwords: map[string]string{"kafka": "secret", `o"d\d`: "ключ", "é": "é"}}

// authenticate lets both sides talk to each other. change may alter what the client sends.
func authenticate(c sasl.Client, s sasl.Server, change func(string) string) error {
	var response []byte
	for {
		token, finished, err := c.Step(response)
		if err != nil {
			return err
		}
		if finished {
			return nil
		}
		if response, _, err = s.Step([]byte(change(string(token)))); err != nil {
			return err
		}
	}
}

func unchanged(token string) string { return token }

func TestExchange(t *testing.T) {
	for user, password := range users.Passwords {
		s := users.NewServer()
		err := authenticate(NewClient(Account{user, password, "zookeeper", "zk-sasl-md5"}), s, unchanged)
		if err != nil || s.Identity().Principal != protocol.User(user) {
			t.Errorf("%s: %v, %v", user, s.Identity(), err)
		}
	}
}

func TestRefusedExchanges(t *testing.T) {
	replace := func(old, with string) func(string) string {
		return func(token string) string { return strings.Replace(token, old, with, 1) }
	}
	for name, tt := range map[string]struct {
		account Account
		change  func(string) string
		want    error
	}{
		"wrong password":    {Account{"kafka", "Secret", "zookeeper", "zk-sasl-md5"}, unchanged, sasl.ErrInvalidCredentials},
		"unknown user":      {Account{"nobody", "", "zookeeper", "zk-sasl-md5"}, unchanged, sasl.ErrInvalidCredentials},
		"another host":      {Account{"kafka", "secret", "zookeeper", "other"}, unchanged, errMalformed},
		"another nonce":     {Account{"kafka", "secret", "zookeeper", "zk-sasl-md5"}, replace(`nonce="`, `nonce="x`), errMalformed},
		"counter of 2":      {Account{"kafka", "secret", "zookeeper", "zk-sasl-md5"}, replace("nc=00000001", "nc=00000002"), errMalformed},
		"a layer":           {Account{"kafka", "secret", "zookeeper", "zk-sasl-md5"}, replace("qop=auth", "qop=auth-int"), errMalformed},
		"for another":       {Account{"kafka", "secret", "zookeeper", "zk-sasl-md5"}, replace("qop=auth", `qop=auth,authzid="admin"`), sasl.ErrInvalidCredentials},
		"no closing quote":  {Account{"kafka", "secret", "zookeeper", "zk-sasl-md5"}, replace(`",nc`, ",nc"), errMalformed},
		"a directive twice": {Account{"kafka", "secret", "zookeeper", "zk-sasl-md5"}, replace("nc=", `username="x",nc=`), errMalformed},
	} {
		if err := authenticate(NewClient(tt.account), users.NewServer(), tt.change); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v, want %v", name, err, tt.want)
		}
	}
}

// TestUnproved checks that a client notices a server that does not know the password.
func TestUnproved(t *testing.T) {
	c := NewClient(Account{"kafka", "secret", "zookeeper", "zk-sasl-md5"})
	s := users.NewServer()
	_, _, _ = c.Step(nil)
	challenge, _, _ := s.Step(nil)
	if _, _, err := c.Step(challenge); err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.Step([]byte("rspauth=00000000000000000000000000000000")); err == nil {
		t.Error("a wrong proof was accepted")
	}
	if _, _, err := (&client{step: 1}).Step(nil); err == nil || !strings.Contains(err.Error(), "no users") {
		t.Errorf("no challenge: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	for _, message := range traffic.Lines(f, "testdata/login.txt") {
		f.Add([]byte(message[1]))
	}
	f.Add([]byte(`realm="a\"b",nonce=x , qop="auth,auth-int"`))
	f.Add([]byte(`="",,=`))
	f.Fuzz(func(t *testing.T, message []byte) {
		found, err := parse(message)
		if err != nil {
			return
		}
		size := 0
		for name, value := range found {
			size += len(name) + len(value)
		}
		if size > 3*len(message) { // lower case letters can be longer in UTF-8
			t.Errorf("%d bytes out of %d", size, len(message))
		}
	})
}
