package kerberos

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// TestBothSides lets our client authenticate to our server with each encryption type.
func TestBothSides(t *testing.T) {
	all := testConf()
	all.acceptedEncryptions = slices.Concat(strong, weak)
	for _, encryption := range all.acceptedEncryptions {
		if encryption == etypeID.AES256_CTS_HMAC_SHA384_192 {
			continue // gokrb5's KDC makes session keys of a wrong length for it
		}
		table := principals(t, encryption, 1, map[string]string{brokerName: "secret"})
		account := openWith(t, all, brokerName, table, Env{})
		now := time.Now()
		made := ticketFor(t, "alice", brokerName, table, encryption, now, now.Add(time.Hour))
		c, err := newInitiator(principal{First: "alice", Realm: realm}, made)
		if err != nil {
			t.Fatal(err)
		}
		s := account.NewServer()
		var response []byte
		for {
			token, sent, err := c.Step(response)
			if err != nil {
				t.Fatal(err)
			}
			var done bool
			if response, done, err = s.Step(token); err != nil || done != sent {
				t.Fatalf("encryption type %d: done %v, %v", encryption, done, err)
			}
			if done {
				break
			}
		}
		if got := s.Identity().Principal; got != protocol.User("alice") || len(response) != 0 {
			t.Errorf("%v is authenticated, response %x", got, response)
		}
	}
}

// request is a client's first token that a test can make in any way.
type request struct {
	ticket ticket
	proof  types.Authenticator
	flags  uint32
}

func newRequest(t testing.TB, made ticket, flags uint32) *request {
	t.Helper()
	proof, err := types.NewAuthenticator(realm, types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, "alice"))
	if err != nil {
		t.Fatal(err)
	}
	return &request{made, proof, flags}
}

func (r *request) token(t testing.TB) []byte {
	t.Helper()
	sum := make([]byte, 24)
	sum[0] = 16
	binary.LittleEndian.PutUint32(sum[20:], r.flags)
	if r.proof.Cksum.CksumType == 0 {
		r.proof.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: sum}
	}
	ap, err := messages.NewAPReq(r.ticket.Ticket, r.ticket.key, r.proof)
	if err != nil {
		t.Fatal(err)
	}
	message, err := ap.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	token, err := frame(tokenAPReq, message)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// TestMutual checks the response to a client that wants one, as librdkafka does. gokrb5 decodes it.
func TestMutual(t *testing.T) {
	table := principals(t, aes256, 1, map[string]string{brokerName: "secret"})
	account := openAccount(t, brokerName, table, Env{})
	now := time.Now()
	r := newRequest(t, ticketFor(t, "alice", brokerName, table, aes256, now, now.Add(time.Hour)), gssapi.ContextFlagMutual)
	s := account.NewServer()
	response, done, err := s.Step(r.token(t))
	if err != nil || done {
		t.Fatal(done, err)
	}
	message, err := unframe(response, tokenAPRep)
	if err != nil {
		t.Fatal(err)
	}
	var rep messages.APRep
	if err := rep.Unmarshal(message); err != nil {
		t.Fatal(err)
	}
	secret, err := crypto.DecryptEncPart(rep.EncPart, r.ticket.key, keyusage.AP_REP_ENCPART)
	if err != nil {
		t.Fatal(err)
	}
	var part messages.EncAPRepPart
	if err := part.Unmarshal(secret); err != nil {
		t.Fatal(err)
	}
	if !part.CTime.Equal(r.proof.CTime.Truncate(time.Second)) || part.Cusec != r.proof.Cusec || len(part.Subkey.KeyValue) != 32 {
		t.Errorf("response %+v to the proof of %v and %d µs", part, r.proof.CTime, r.proof.Cusec)
	}
	if response, _, err = s.Step(nil); err != nil {
		t.Fatal(err)
	}
	var wrapped gssapi.WrapToken
	if err := wrapped.Unmarshal(response, true); err != nil {
		t.Fatal(err)
	}
	if ok, err := wrapped.Verify(part.Subkey, keyusage.GSSAPI_ACCEPTOR_SEAL); !ok {
		t.Fatalf("the signature of the offer: %v", err)
	}
	if hex.EncodeToString(wrapped.Payload) != "01010000" || wrapped.SndSeqNum != uint64(part.SequenceNumber) || wrapped.Flags != 5 {
		t.Errorf("offer %x, number %d after %d, flags %d", wrapped.Payload, wrapped.SndSeqNum, part.SequenceNumber, wrapped.Flags)
	}
	client := wrapping{key: part.Subkey, acceptorSubkey: true}
	choice, err := client.wrap([]byte("\x01\x00\x00\x00admin"))
	if err != nil {
		t.Fatal(err)
	}
	if _, done, err = s.Step(choice); !done || err != nil || s.Identity().Principal != protocol.User("alice") {
		t.Errorf("%v %v: %v", done, err, s.Identity()) // and not admin
	}
}

func TestRefusedTickets(t *testing.T) {
	table := principals(t, aes256, 1, map[string]string{brokerName: "secret", "zookeeper/other": "other"})
	account := openAccount(t, brokerName, table, Env{})
	now := time.Now()
	hour := now.Add(time.Hour)
	for name, tt := range map[string]struct {
		make func() []byte
		want error
		says string
	}{
		"expired": {func() []byte {
			return newRequest(t, ticketFor(t, "alice", brokerName, table, aes256, now.Add(-2*time.Hour), now.Add(-time.Hour)), 0).token(t)
		}, sasl.ErrInvalidCredentials, "expired"},
		"not yet": {func() []byte {
			return newRequest(t, ticketFor(t, "alice", brokerName, table, aes256, hour, hour), 0).token(t)
		}, sasl.ErrTryAgain, "not valid yet"},
		"another's": {func() []byte {
			return newRequest(t, ticketFor(t, "bob", brokerName, table, aes256, now, hour), 0).token(t)
		}, sasl.ErrInvalidCredentials, "another client"},
		"another service": {func() []byte {
			return newRequest(t, ticketFor(t, "alice", "zookeeper/other", table, aes256, now, hour), 0).token(t)
		}, sasl.ErrInvalidCredentials, "not for kafka/broker"},
		"clock": {func() []byte {
			r := newRequest(t, ticketFor(t, "alice", brokerName, table, aes256, now, hour), 0)
			r.proof.CTime = now.Add(-6 * time.Minute).UTC()
			return r.token(t)
		}, sasl.ErrInvalidCredentials, "clock"},
		"no flags": {func() []byte {
			r := newRequest(t, ticketFor(t, "alice", brokerName, table, aes256, now, hour), 0)
			r.proof.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: make([]byte, 4)}
			return r.token(t)
		}, sasl.ErrInvalidCredentials, "flags"},
		"wrong session key": {func() []byte {
			r := newRequest(t, ticketFor(t, "alice", brokerName, table, aes256, now, hour), 0)
			_, _ = rand.Read(r.ticket.key.KeyValue)
			return r.token(t)
		}, sasl.ErrInvalidCredentials, "does not have the key"},
		"empty": {func() []byte { return nil }, sasl.ErrInvalidCredentials, "no token"},
	} {
		_, _, err := account.NewServer().Step(tt.make())
		if !errors.Is(err, tt.want) || !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestReplayedToken checks that a recorded token does not work again, and that the client hears
// nothing that stops it from trying again with a new one.
func TestReplayedToken(t *testing.T) {
	table := principals(t, aes256, 1, map[string]string{brokerName: "secret"})
	account := openAccount(t, brokerName, table, Env{})
	now := time.Now()
	made := ticketFor(t, "alice", brokerName, table, aes256, now, now.Add(time.Hour))
	token := newRequest(t, made, 0).token(t)
	if _, _, err := account.NewServer().Step(token); err != nil {
		t.Fatal(err)
	}
	if _, _, err := account.NewServer().Step(token); !errors.Is(err, sasl.ErrTryAgain) {
		t.Errorf("again: %v", err)
	}
	if _, _, err := account.NewServer().Step(newRequest(t, made, 0).token(t)); err != nil {
		t.Errorf("a new one: %v", err)
	}
}

func TestReplayCache(t *testing.T) {
	const period = 10 * time.Minute
	start := time.Unix(1e9, 0)
	c := newReplayCache(4)
	is := func(want bool, proof string, made, now time.Duration) {
		t.Helper()
		if got := c.isNew([]byte(proof), start.Add(made), start.Add(now), period); got != want {
			t.Errorf("%s at %v: new %v", proof, now, got)
		}
	}
	is(true, "a", 0, 0)
	is(false, "a", 0, period-1)
	is(true, "b", period, period) // the next half begins
	is(false, "a", 0, 2*period-1)
	is(true, "c", 2*period, 2*period) // a is dropped, and too old anyway
	is(false, "b", period, 2*period)
	// More authenticators than fit: those that were dropped cannot come back.
	is(true, "d", 2*period+1, 2*period+1)
	is(true, "e", 2*period+2, 2*period+2)
	is(true, "f", 2*period+3, 2*period+3)
	is(true, "g", 2*period+4, 2*period+4)
	is(false, "c", 2*period, 2*period+5)
	is(false, "d", 2*period+1, 2*period+5)
	is(false, "h", 2*period+1, 2*period+5) // as old as one that was dropped
	is(true, "i", 2*period+5, 2*period+5)
	if n := len(c.newer.seen) + len(c.older.seen); n > 4 {
		t.Errorf("%d authenticators are remembered", n)
	}
}

// TestNewKeys checks that a keytab is read again when it changes.
func TestNewKeys(t *testing.T) {
	old := principals(t, aes256, 1, map[string]string{brokerName: "old"})
	account := openAccount(t, brokerName, old, Env{})
	login := func(table string, version uint8) error {
		now := time.Now()
		keys := principals(t, aes256, version, map[string]string{brokerName: table})
		made, session, err := messages.NewTicket(types.NewPrincipalName(1, "alice"), realm, types.NewPrincipalName(3, brokerName), realm,
			types.NewKrbFlags(), keys, aes256, int(version), now, now, now.Add(time.Hour), now.Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = account.NewServer().Step(newRequest(t, ticket{Ticket: made, key: session}, 0).token(t))
		return err
	}
	if err := login("new", 2); !errors.Is(err, sasl.ErrInvalidCredentials) {
		t.Fatalf("a key that is not there: %v", err)
	}
	both := principals(t, aes256, 2, map[string]string{brokerName: "new"})
	both.Entries = append(both.Entries, old.Entries...)
	writeKeytab(t, account.keys.path, both)
	for password, version := range map[string]uint8{"old": 1, "new": 2} {
		if err := login(password, version); err != nil {
			t.Errorf("%s key: %v", password, err)
		}
	}
	writeKeytab(t, account.keys.path, principals(t, aes256, 3, map[string]string{"other/host": "x"}))
	if err := login("new", 2); err != nil {
		t.Errorf("after the keytab has lost the keys: %v", err)
	}
}

func TestWrongKeytabs(t *testing.T) {
	dir := t.TempDir()
	for name, tt := range map[string]struct {
		table func(path string)
		says  string
	}{
		"missing": {func(string) {}, "cannot be read"},
		"others":  {func(path string) { writeKeytab(t, path, principals(t, aes256, 1, map[string]string{"http/web": "x"})) }, "there are keys of http/web@EXAMPLE.COM"},
		"weak": {func(path string) {
			writeKeytab(t, path, principals(t, etypeID.RC4_HMAC, 1, map[string]string{brokerName: "x"}))
		}, "not AES"},
		"empty": {func(path string) { writeKeytab(t, path, principals(t, aes256, 1, nil)) }, "no key of"},
	} {
		path := filepath.Join(dir, name)
		tt.table(path)
		if _, err := open(config.Kerberos{Principal: brokerName, KeyTab: path}, testConf(), Env{}); err == nil || !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%s: %v", name, err)
		}
	}
	// An error must not quote the file, which has keys.
	content, err := principals(t, aes256, 1, map[string]string{brokerName: "x"}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := parseKeytab(content[:len(content)-9], principal{}, strong); err == nil || len(err.Error()) > 100 {
		t.Errorf("cut off: %v", err)
	}
}

// ktutil addent -k 1 writes the right key under a version that the KDC does not have.
func TestKeyWithAnotherVersion(t *testing.T) {
	kdc := &fakeKDC{t: t, table: principals(t, aes256, 1, everybody), lifetime: time.Hour}
	for what, versions := range map[string]map[uint8]string{
		"the only key":                    {7: "secret"},
		"a wrong key with the version":    {1: "wrong", 7: "secret"},
		"a wrong key with a later number": {2: "secret", 7: "wrong"},
	} {
		table := principals(t, aes256, 1, nil)
		for version, password := range versions {
			table.Entries = append(table.Entries, principals(t, aes256, version, map[string]string{brokerName: password}).Entries...)
		}
		account := openAccount(t, brokerName, table, Env{Dial: kdc.dial})
		now := time.Now()
		if _, _, err := account.NewServer().Step(newRequest(t, ticketFor(t, "alice", brokerName, kdc.table, aes256, now, now.Add(time.Hour)), 0).token(t)); err != nil {
			t.Errorf("%s, as a server: %v", what, err)
		}
		if _, err := account.NewClient(t.Context(), "kafka", "other.example.com"); err != nil {
			t.Errorf("%s, as a client: %v", what, err)
		}
		// The KDC may lock the account after some wrong keys, so the right one is tried first from now on.
		kdc.requests()
		if _, err := account.requestTGT(t.Context()); err != nil || len(kdc.requests()) != 2 {
			t.Errorf("%s: the second ticket has failed, or took several attempts: %v", what, err)
		}
	}
}

func TestKeytabWithOldModificationTime(t *testing.T) {
	account := openAccount(t, brokerName, principals(t, aes256, 1, map[string]string{brokerName: "old"}), Env{})
	info, err := os.Stat(account.keys.path)
	if err != nil {
		t.Fatal(err)
	}
	table := principals(t, aes256, 1, map[string]string{brokerName: "new"})
	writeKeytab(t, account.keys.path, table)
	if err := os.Chtimes(account.keys.path, info.ModTime(), info.ModTime()); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	if _, _, err := account.NewServer().Step(newRequest(t, ticketFor(t, "alice", brokerName, table, aes256, now, now.Add(time.Hour)), 0).token(t)); err != nil {
		t.Error(err)
	}
}
