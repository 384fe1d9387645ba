package config

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/jvm"
)

// OAuth has the settings of OAUTHBEARER on one listener.
type OAuth struct {
	Options map[string]string // of the login module
	TLS     *TLS              // for https; from the login module's options that begin with "ssl."; nil if it has none

	// KeysURL is sasl.oauthbearer.jwks.endpoint.url: the location of the public keys that verify the signatures of tokens.
	// It is an http, https or file URL. "" means that tokens have no signature.
	KeysURL             string
	KeysRefresh         time.Duration // sasl.oauthbearer.jwks.endpoint.refresh.ms
	KeysRetryBackoff    time.Duration // sasl.oauthbearer.jwks.endpoint.retry.backoff.ms
	KeysRetryBackoffMax time.Duration // sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms
	Issuer              string        // sasl.oauthbearer.expected.issuer; "" means any
	Audience            []string      // sasl.oauthbearer.expected.audience
	AnyAudience         bool          // sasl.oauthbearer.allow.unverified.audience; it applies only if Audience is empty
	ClockSkew           time.Duration // sasl.oauthbearer.clock.skew.seconds
	SubjectClaim        string        // sasl.oauthbearer.sub.claim.name

	// TokenURL is sasl.oauthbearer.token.endpoint.url: where the broker gets the tokens with which it
	// authenticates at other brokers. "" means that it makes tokens without a signature.
	TokenURL             string
	LoginConnectTimeout  time.Duration // sasl.login.connect.timeout.ms; 0 means none
	LoginReadTimeout     time.Duration // sasl.login.read.timeout.ms; 0 means none
	LoginRetryBackoff    time.Duration // sasl.login.retry.backoff.ms
	LoginRetryBackoffMax time.Duration // sasl.login.retry.backoff.max.ms
	RefreshWindow        float64       // sasl.login.refresh.window.factor
	RefreshJitter        float64       // sasl.login.refresh.window.jitter
	RefreshMinPeriod     time.Duration // sasl.login.refresh.min.period.seconds
	RefreshBuffer        time.Duration // sasl.login.refresh.buffer.seconds
}

// The class names of two of Kafka's callback handlers. The validator checks signed tokens, and the login handler gets tokens from
// a server. Each has a new and an old name.
var (
	oauthValidators = []string{
		"org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
		"org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
	}
	oauthLogins = []string{
		"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
		"org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler",
	}
)

// oauthOf builds the settings of OAUTHBEARER. logins are the JAAS login modules. prefix is
// "listener.name.<listener>.<mechanism>.", or "" for a client. The callback handlers are read only under that prefix.
func oauthOf(logins []jaas.Entry, v values, prefix string, given map[string]string, java JVM) (*OAuth, error) {
	i := slices.IndexFunc(logins, func(e jaas.Entry) bool { return e.Class == jaas.OAuthBearer })
	if i < 0 {
		return nil, fmt.Errorf("%s must name the login module %s", prefix+jaasConfig, jaas.OAuthBearer)
	}
	o := &OAuth{
		Options:             logins[i].Options,
		KeysRefresh:         v.millis("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
		KeysRetryBackoff:    v.millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
		KeysRetryBackoffMax: v.millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
		Issuer:              v.string("sasl.oauthbearer.expected.issuer"),
		Audience:            v.list("sasl.oauthbearer.expected.audience"),
		AnyAudience:         v.bool("sasl.oauthbearer.allow.unverified.audience"),
		ClockSkew:           v.seconds("sasl.oauthbearer.clock.skew.seconds"),
		SubjectClaim:        v.string("sasl.oauthbearer.sub.claim.name"),

		LoginRetryBackoff:    v.millis("sasl.login.retry.backoff.ms"),
		LoginRetryBackoffMax: v.millis("sasl.login.retry.backoff.max.ms"),
		RefreshWindow:        v.float64("sasl.login.refresh.window.factor"),
		RefreshJitter:        v.float64("sasl.login.refresh.window.jitter"),
		RefreshMinPeriod:     v.seconds("sasl.login.refresh.min.period.seconds"),
		RefreshBuffer:        v.seconds("sasl.login.refresh.buffer.seconds"),
	}
	if _, isSet := v.lookup("sasl.login.connect.timeout.ms"); isSet {
		o.LoginConnectTimeout = v.millis("sasl.login.connect.timeout.ms")
	}
	if _, isSet := v.lookup("sasl.login.read.timeout.ms"); isSet {
		o.LoginReadTimeout = v.millis("sasl.login.read.timeout.ms")
	}
	var err error
	validatorProperty := prefix + "sasl.server.callback.handler.class"
	o.KeysURL, err = oauthURL(v, validatorProperty, given, java, oauthValidators, "sasl.oauthbearer.jwks.endpoint.url")
	if err != nil {
		return nil, err
	}
	loginProperty := prefix + "sasl.login.callback.handler.class"
	o.TokenURL, err = oauthURL(v, loginProperty, given, java, oauthLogins, "sasl.oauthbearer.token.endpoint.url")
	if err != nil {
		return nil, err
	}
	o.TLS, err = oauthTLS(o.Options)
	return o, err
}

// oauthURL returns the URL that a callback handler uses, or "" if classProperty names no handler.
func oauthURL(v values, classProperty string, given map[string]string, java JVM, supported []string, urlProperty string) (string, error) {
	class := trim(given[classProperty])
	if class == "" {
		return "", nil
	}
	if !slices.Contains(supported, class) {
		return "", notSupported(classProperty, class, "only "+supported[0]+" is supported")
	}
	address := v.string(urlProperty)
	u, err := url.Parse(address)
	if err != nil || address == "" || !isWebOrFileURL(u) {
		return "", wrongValue(urlProperty, withoutPassword(u, address), "an http, https or file URL, because "+classProperty+" is set")
	}
	if list, limited := java.Properties[allowedURLs]; limited && !slices.Contains(splitNonEmpty(list), address) {
		return "", fmt.Errorf("%s: %q is not allowed; add it to %s in %s", urlProperty, u.Redacted(), allowedURLs, jvm.Variable)
	}
	return address, nil
}

// isWebOrFileURL reports whether u is an http or https URL with a host, or a file URL without one.
func isWebOrFileURL(u *url.URL) bool {
	switch u.Scheme {
	case "http", "https":
		return u.Host != ""
	case "file":
		return u.Host == ""
	}
	return false
}

// withoutPassword hides the password of a URL. u is nil if the text is no URL.
func withoutPassword(u *url.URL, text string) string {
	if u != nil {
		return u.Redacted()
	}
	if strings.Contains(text, "@") {
		return hidden
	}
	return text
}

// allowedURLs is the property of the JVM that limits which URLs are used, if it is set.
const allowedURLs = "org.apache.kafka.sasl.oauthbearer.allowed.urls"

// oauthTLS reads the options of a login module that are for https.
func oauthTLS(options map[string]string) (*TLS, error) {
	given := map[string]string{}
	for name, value := range options {
		if strings.HasPrefix(name, "ssl.") {
			given[name] = value
		}
	}
	if len(given) == 0 {
		return nil, nil
	}
	v, invalid := brokerTable.parseAll(given) // the options have the names and defaults of the broker's own ssl properties
	if invalid != nil {
		return nil, fmt.Errorf("login module %s: option %s is not valid", jaas.OAuthBearer, invalid.name)
	}
	nameInErrors := func(name string) string { return "option " + name + " of " + jaas.OAuthBearer }
	const noListener = ""
	t, err := tlsOf(noListener, v, nameInErrors)
	t.warnings = nil // they are about listeners
	return &t, err
}
