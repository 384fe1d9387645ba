package digestmd5

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// The client sends two tokens (RFC 2831). The first is empty, and the server answers with a challenge that has a random nonce. The
// second repeats that nonce, adds the client's own (cnonce), and proves that the client knows the password. The server answers with
// its own proof (rspauth).

// Users are the accounts that a server knows.
type Users struct {
	Passwords     map[string]string // by name
	Service, Host string            // clients must use the same values; for ZooKeeper they are "zookeeper" and "zk-sasl-md5"
}

// NewServer returns the server's side of one exchange.
func (u Users) NewServer() sasl.Server {
	return &server{users: u, exchange: exchange{realm: u.Host, uri: u.Service + "/" + u.Host, nonce: rand.Text()}}
}

// server is the server's side of one exchange.
type server struct {
	users Users
	exchange
	step int
}

func (s *server) Step(token []byte) (response []byte, done bool, err error) {
	s.step++
	switch {
	case s.step == 1 && len(token) == 0:
		return []byte("realm=" + quote(s.realm) + ",nonce=" + quote(s.nonce) + `,qop="auth",charset=utf-8,algorithm=md5-sess`), false, nil
	case s.step == 2:
		if err := s.check(token); err != nil {
			return nil, false, err
		}
		return []byte("rspauth=" + s.serverProof()), true, nil
	}
	return nil, false, errors.New("a DIGEST-MD5 exchange begins with an empty token, and has two")
}

func (s *server) check(response []byte) error {
	given, err := parse(response)
	if err != nil {
		return err
	}
	// qop is the "quality of protection". "auth" means that later messages are neither signed nor encrypted.
	if qop, ok := given["qop"]; ok && !strings.EqualFold(qop, "auth") {
		return fmt.Errorf("%w: only the qop auth was offered", errMalformed)
	}
	sameNonce := given["nonce"] == s.nonce && given["nc"] == count // nc counts the uses of the nonce, and must be 1
	sameServer := strings.EqualFold(given["digest-uri"], s.uri) && given["realm"] == s.realm
	if !sameNonce || !sameServer || given["cnonce"] == "" {
		return fmt.Errorf("%w: the response does not belong to this exchange", errMalformed)
	}
	s.user = given["username"]
	s.cnonce = given["cnonce"]
	s.authzid = given["authzid"]
	s.uri = given["digest-uri"] // it may differ in case, and the client has hashed its own spelling
	var known bool
	s.password, known = s.users.Passwords[s.user]
	if !known {
		s.password = rand.Text() // so that an unknown user takes as long as a wrong password
	}
	if subtle.ConstantTimeCompare([]byte(given["response"]), []byte(s.proof())) != 1 || !known {
		return sasl.ErrInvalidCredentials
	}
	if s.authzid != "" && s.authzid != s.user {
		return sasl.ErrInvalidCredentials // authzid asks to act for another user, which nobody may do
	}
	return nil
}

func (s *server) Identity() sasl.Identity { return sasl.Identity{Principal: protocol.User(s.user)} }
