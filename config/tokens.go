package config

import "time"

// DelegationTokens has the settings of delegation tokens.
type DelegationTokens struct {
	Secret      Secret        // delegation.token.secret.key, the same on all brokers; "" means that there are no tokens
	MaxLifetime time.Duration // delegation.token.max.lifetime.ms
	Expiry      time.Duration // delegation.token.expiry.time.ms: when a token expires that is not renewed
	ExpiryCheck time.Duration // delegation.token.expiry.check.interval.ms
}

func delegationTokensOf(v values) DelegationTokens {
	secret, given := v.lookup("delegation.token.secret.key")
	if !given {
		secret = v.string("delegation.token.master.key") // the deprecated name of the same property
	}
	return DelegationTokens{
		Secret:      Secret(secret),
		MaxLifetime: v.millis("delegation.token.max.lifetime.ms"),
		Expiry:      v.millis("delegation.token.expiry.time.ms"),
		ExpiryCheck: v.millis("delegation.token.expiry.check.interval.ms"),
	}
}
