package digestmd5

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/security/sasl"
)

// The exchange has three steps (RFC 2831). The client sends an empty token, and gets a challenge with the server's random nonce. It
// answers with a nonce of its own (cnonce) and a proof that it knows the password. The server then returns its own proof (rspauth).

// Account is who authenticates, and to which server.
type Account struct {
	User, Password string
	Service, Host  string // both sides must use the same values; for ZooKeeper they are "zookeeper" and "zk-sasl-md5"
}

// NewClient returns the client's side of one exchange. The first token is empty, because the server
// speaks first.
func NewClient(a Account) sasl.Client {
	return &client{exchange: exchange{user: a.User, password: a.Password, uri: a.Service + "/" + a.Host, cnonce: rand.Text()}}
}

// client is the client's side of one exchange.
type client struct {
	exchange
	step int
}

func (*client) Mechanism() string { return Mechanism }

// Step takes the server's last message, and returns the client's next token.
func (c *client) Step(fromServer []byte) (token []byte, done bool, err error) {
	c.step++
	switch c.step {
	case 1:
		return []byte{}, false, nil
	case 2:
		token, err = c.respond(fromServer)
		return token, false, err
	case 3:
		return nil, true, c.check(fromServer)
	}
	return nil, false, errors.New("the DIGEST-MD5 exchange is over")
}

func (c *client) respond(challenge []byte) ([]byte, error) {
	if len(challenge) == 0 {
		return nil, errors.New("the server has not begun a DIGEST-MD5 exchange: it has no users with passwords")
	}
	given, err := parse(challenge)
	if err != nil {
		return nil, err
	}
	if given["nonce"] == "" || !strings.EqualFold(given["algorithm"], "md5-sess") {
		return nil, fmt.Errorf("%w: no nonce, or not the algorithm md5-sess", errMalformed)
	}
	// qop is the "quality of protection" for later messages. Only "auth" is supported, which means authentication and nothing more.
	if offered, ok := given["qop"]; ok && !hasAuth(offered) {
		return nil, fmt.Errorf("the server wants to sign or encrypt all messages (qop %s), which is not supported", offered)
	}
	c.realm = given["realm"]
	c.nonce = given["nonce"]
	response := "charset=utf-8" +
		",username=" + quote(c.user) +
		",realm=" + quote(c.realm) +
		",nonce=" + quote(c.nonce) +
		",nc=" + count +
		",cnonce=" + quote(c.cnonce) +
		",digest-uri=" + quote(c.uri) +
		",maxbuf=65536" + // the RFC's default
		",response=" + c.proof() +
		",qop=auth"
	return []byte(response), nil
}

func hasAuth(qops string) bool {
	for qop := range strings.SplitSeq(qops, ",") {
		if strings.EqualFold(strings.TrimSpace(qop), "auth") {
			return true
		}
	}
	return false
}

func (c *client) check(response []byte) error {
	given, err := parse(response)
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare([]byte(given["rspauth"]), []byte(c.serverProof())) != 1 {
		return errors.New("the server has not proved that it knows the password")
	}
	return nil
}
