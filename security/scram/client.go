package scram

import (
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/security/sasl"
)

// ClientConfig has what a client authenticates with.
type ClientConfig struct {
	Mechanism Mechanism
	User      string
	Password  string
	// Token says that User is the id of a delegation token, and Password its HMAC in base64.
	Token bool
}

// maxClientIterations keeps a malicious server from occupying a processor.
const maxClientIterations = 1_000_000

// client is the client's side of SCRAM (RFC 5802). The exchange has four messages, each a list of attributes such as r=nonce:
//
//  1. The client sends a header, its user name (n) and a random nonce (r).
//  2. The server sends that nonce with a part of its own appended, a salt and a number of iterations.
//  3. The client sends a proof (p) that it knows the password.
//  4. The server sends a signature (v) that shows that it knows the password's keys, or an error (e).
type client struct {
	cfg       ClientConfig
	nonce     string
	step      int
	bare      string // the first message without its header; the proof and the signature cover this text
	signature []byte
}

// NewClient returns the client's side of one authentication.
func NewClient(cfg ClientConfig) sasl.Client { return &client{cfg: cfg, nonce: randomText()} }

func (c *client) Mechanism() string { return c.cfg.Mechanism.String() }

// Step takes the server's last message, and returns the client's next one as token. The first call has no response to take.
func (c *client) Step(response []byte) (token []byte, done bool, err error) {
	c.step++
	switch c.step {
	case 1:
		c.bare = "n=" + escapeName.Replace(c.cfg.User) + ",r=" + c.nonce
		if c.cfg.Token {
			c.bare += "," + tokenAuth + "=true"
		}
		return []byte("n,," + c.bare), false, nil // the header means: no channel binding, and no other user to act as
	case 2:
		token, err = c.prove(string(response))
		return token, false, err
	case 3:
		return nil, true, c.checkServer(string(response))
	}
	return nil, false, errors.New("the SCRAM server goes on after the last message")
}

// prove answers the server's first message with the proof. It also computes the signature that checkServer expects.
func (c *client) prove(challenge string) ([]byte, error) {
	m, err := parseServerFirst(challenge)
	if err != nil {
		return nil, err
	}
	extendsNonce := strings.HasPrefix(m.nonce, c.nonce) && len(m.nonce) > len(c.nonce)
	if !extendsNonce {
		return nil, errors.New("the server responds to another exchange: its nonce does not begin with the client's")
	}
	if m.iterations < MinIterations || m.iterations > maxClientIterations {
		return nil, fmt.Errorf("the server wants %d iterations: %d to %d are accepted", m.iterations, MinIterations, maxClientIterations)
	}
	mechanism := c.cfg.Mechanism
	salted, err := mechanism.saltedPassword(c.cfg.Password, m.salt, m.iterations)
	if err != nil {
		return nil, err
	}
	// These are the formulas of RFC 5802, section 3. The server has only the hash of clientKey. It computes the same HMAC, gets
	// clientKey back from the proof by XOR, and compares the hashes.
	withoutProof := "c=biws,r=" + m.nonce // biws is the header "n,," in base64
	signed := c.bare + "," + challenge + "," + withoutProof
	clientKey := mechanism.hmac(salted, "Client Key")
	proof := xor(clientKey, mechanism.hmac(mechanism.hash(clientKey), signed))
	c.signature = mechanism.hmac(mechanism.hmac(salted, "Server Key"), signed)
	return []byte(withoutProof + ",p=" + base64.StdEncoding.EncodeToString(proof)), nil
}

// checkServer checks that the server knows the password's keys, too. A server that does not know them may be an impostor.
func (c *client) checkServer(final string) error {
	if reason, failed := strings.CutPrefix(final, "e="); failed {
		return fmt.Errorf("%w: the server says %q", sasl.ErrInvalidCredentials, reason)
	}
	text, found := strings.CutPrefix(final, "v=")
	text, _, _ = strings.Cut(text, ",") // ignore further attributes
	signature, err := base64.StdEncoding.DecodeString(text)
	if !found || err != nil || subtle.ConstantTimeCompare(signature, c.signature) == 0 {
		return errors.New("the server does not know this user's password: it may be a false one")
	}
	return nil
}
