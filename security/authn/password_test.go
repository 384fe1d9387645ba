package authn

import (
	"errors"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/scram"
)

func TestCheckPassword(t *testing.T) {
	users := scram.NewUsers("")
	for user, m := range map[string]scram.Mechanism{"carol": scram.SHA256, "dave": scram.SHA512} {
		credential, err := scram.NewCredential(m, "secret", scram.MinIterations)
		if err != nil {
			t.Fatal(err)
		}
		if err := users.Set(user, map[string]string{m.String(): credential.Encode()}); err != nil {
			t.Fatal(err)
		}
	}
	l, err := New(Config{SASL: config.SASL{Mechanisms: []config.Mechanism{plain, {Name: "SCRAM-SHA-256"}, {Name: "SCRAM-SHA-512"}}}, Users: users})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		user, password string
		ok             bool
	}{
		{"alice", "secret", true}, {"carol", "secret", true}, {"dave", "secret", true},
		{"alice", "word", false}, {"carol", "Secret", false}, {"dave", "", false}, {"eve", "scram", false}, {"", "", false},
		{"x\x00alice", "secret", false}, {"alice\x00secret", "", false}, {"a,n=carol", "secret", false},
	} {
		if err := l.CheckPassword(c.user, c.password); (err == nil) != c.ok {
			t.Errorf("%q with %q: %v, want %t", c.user, c.password, err, c.ok)
		}
	}
	without, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	if err := without.CheckPassword("alice", "secret"); !errors.Is(err, ErrNoPasswords) {
		t.Errorf("a listener without passwords: %v", err)
	}
}
