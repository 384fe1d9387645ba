package zkserver

import (
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// saslStep is the response to one token of SASL authentication.
type saslStep struct {
	response []byte // the token for the client; nil is sent as ZooKeeper's null
	user     string // who has authenticated, or "" if the authentication goes on
	err      error
}

// authenticate passes a client's token to the SASL mechanism. It runs in the goroutine that reads the connection. The loop thus
// does not wait for cryptography, and gets only the result (see respondToSASL). Like ZooKeeper, a server without SASL users
// responds with a null token.
func (c *conn) authenticate(token []byte) saslStep {
	if c.cfg.SASL == nil {
		return saslStep{}
	}
	if c.auth == nil {
		c.auth = c.cfg.SASL()
	}
	response, done, err := c.auth.Step(token)
	step := saslStep{response: response, err: err}
	if done && err == nil {
		step.user = c.auth.Identity().Principal.Name
		c.auth = nil
	}
	return step
}

// respondToSASL responds to a token, and adds the identity of a client that has authenticated. After a failure
// the connection is closed.
func (l *loop) respondToSASL(c *conn, xid int32, step saslStep) {
	const noZxid = 0 // the response belongs to no transaction
	// A client may authenticate again and again on one connection, and gets a further identity each time.
	tooManyIdentities := len(c.identities) >= maxIdentities
	if step.err != nil || tooManyIdentities {
		if l.refusals.Allow() {
			l.log.Warn("zkserver: authentication failed", "client", c.nc.RemoteAddr().String(), "err", step.err,
				"others_refused", l.refusals.Suppressed())
		}
		l.respond(c, xid, noZxid, nil, zkproto.ErrAuthFailed)
		l.closeWhenSent(c)
		return
	}
	if step.user != "" {
		c.identities = append(c.identities, identity{"sasl", step.user})
		l.log.Debug("zkserver: authenticated", "user", step.user, "client", c.nc.RemoteAddr().String())
	}
	l.respond(c, xid, noZxid, &zkproto.SASLToken{Token: step.response}, nil)
}

// authenticated reports whether the client has completed a SASL authentication. Identities of other schemes do not count.
func (c *conn) authenticated() bool {
	return slices.ContainsFunc(c.identities, func(w identity) bool { return w.scheme == "sasl" })
}
