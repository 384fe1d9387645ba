package tokens

import (
	"crypto/hmac"
	"crypto/sha512"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Token is a delegation token with its secret.
type Token struct {
	zkmeta.DelegationToken
	HMAC []byte
}

// String hides the secret.
func (t Token) String() string { return "delegation token " + t.ID }

// GoString hides the secret.
func (t Token) GoString() string { return t.String() }

// Concerns reports whether a principal owns the token, has asked for it or may renew it.
func (t Token) Concerns(p protocol.Principal) bool {
	return t.Requester == p || mayChange(&t.DelegationToken, p)
}

func mayChange(t *zkmeta.DelegationToken, p protocol.Principal) bool {
	return t.Owner == p || slices.Contains(t.Renewers, p)
}

// expired reports whether a token has passed ExpiresMS, which a renewal extends, or MaxMS, the fixed end of its lifetime.
func expired(t *zkmeta.DelegationToken, now time.Time) bool {
	return min(t.MaxMS, t.ExpiresMS) < now.UnixMilli()
}

// newID returns a random id. Kafka's token ids have the same form as topic ids. Such an id does not begin with a hyphen, which
// would look like a flag on a command line.
func newID() string { return protocol.NewTopicID().String() }

func hmacOf(id, secret string) []byte {
	h := hmac.New(sha512.New, []byte(secret))
	h.Write([]byte(id))
	return h.Sum(nil)
}

// newToken returns a new token. A lifetime of 0 or less means the longest one.
func newToken(cfg config.DelegationTokens, now time.Time, owner, requester protocol.Principal, renewers []protocol.Principal,
	lifetimeMS int64,
) zkmeta.DelegationToken {
	longest := cfg.MaxLifetime.Milliseconds()
	if lifetimeMS <= 0 || lifetimeMS > longest {
		lifetimeMS = longest
	}
	issued := now.UnixMilli()
	return zkmeta.DelegationToken{
		ID:        newID(),
		Owner:     owner,
		Requester: requester,
		Renewers:  renewers,
		IssuedMS:  issued,
		MaxMS:     issued + lifetimeMS,
		ExpiresMS: issued + min(lifetimeMS, cfg.Expiry.Milliseconds()),
	}
}

// moveExpiry sets a token's time of expiry to now + periodMS, but not later than MaxMS. by is the principal who asks for it.
func moveExpiry(t *zkmeta.DelegationToken, now time.Time, by protocol.Principal, periodMS int64) error {
	if !mayChange(t, by) {
		return kerr.DelegationTokenOwnerMismatch
	}
	if expired(t, now) {
		return kerr.DelegationTokenExpired
	}
	remainingMS := t.MaxMS - now.UnixMilli()
	if periodMS < remainingMS { // compare before adding, because a huge period would overflow
		t.ExpiresMS = now.UnixMilli() + periodMS
	} else {
		t.ExpiresMS = t.MaxMS
	}
	return nil
}
