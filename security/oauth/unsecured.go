package oauth

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Unsecured accepts tokens without a signature. A client can then claim to be any user, so Unsecured is only for tests.
// Kafka does the same if a listener has no callback handler for OAUTHBEARER.
type Unsecured struct {
	principalClaim string
	scopeClaim     string
	requiredScope  []string
	skew           time.Duration
}

// NewUnsecured takes the options of the listener's OAuthBearerLoginModule.
func NewUnsecured(options map[string]string) (*Unsecured, error) {
	u := &Unsecured{
		principalClaim: option(options, "unsecuredValidatorPrincipalClaimName", "sub"),
		scopeClaim:     option(options, "unsecuredValidatorScopeClaimName", "scope"),
		requiredScope:  strings.Fields(options["unsecuredValidatorRequiredScope"]),
	}
	const skew = "unsecuredValidatorAllowableClockSkewMs"
	ms, err := strconv.ParseInt(option(options, skew, "0"), 10, 32)
	if err != nil || ms < 0 {
		return nil, fmt.Errorf("the option %s=%s is not accepted; it takes a whole number from 0", skew, options[skew])
	}
	u.skew = time.Duration(ms) * time.Millisecond
	return u, nil
}

func option(options map[string]string, name, otherwise string) string {
	return cmp.Or(strings.TrimSpace(options[name]), otherwise)
}

// Validate implements [Validator]. A token is a JWT: a header, a payload with the claims, and a signature, separated by dots.
// Here the signature must be empty.
func (u *Unsecured) Validate(token string) (user string, expires time.Time, err error) {
	fail := func(err error) (string, time.Time, error) { return "", time.Time{}, err }
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return fail(fmt.Errorf("the token has %d parts instead of 3", len(parts)))
	}
	alg, err := algorithm(parts[0])
	if err != nil {
		return fail(err)
	}
	if alg != "none" || parts[2] != "" {
		return fail(errors.New("the token has a signature, but this listener accepts only tokens without one. " +
			"To check signatures, set sasl.server.callback.handler.class and sasl.oauthbearer.jwks.endpoint.url"))
	}
	payload, err := decodePart(parts[1])
	if err != nil {
		return fail(err)
	}
	c, err := parseClaims(payload)
	if err != nil {
		return fail(err)
	}
	if user, err = c.text(u.principalClaim); err != nil {
		return fail(err)
	}
	now := time.Now()
	issued, expires, err := c.lifetime(now, u.skew)
	if err != nil {
		return fail(err)
	}
	if issued.After(now.Add(u.skew)) {
		return fail(fmt.Errorf("the token was issued in the future, at %v", issued.UTC()))
	}
	scopes, err := c.list(u.scopeClaim)
	if err != nil {
		return fail(err)
	}
	for _, scope := range u.requiredScope {
		if !slices.Contains(scopes, scope) {
			return fail(&scopeError{u.requiredScope})
		}
	}
	return user, expires, nil
}

// unsecuredToken makes a token without a signature, with which the broker logs in as a client. It takes the options of an
// OAuthBearerLoginModule. An option unsecuredLogin<Kind>_<name> adds a claim or a SASL extension. For example,
// unsecuredLoginStringClaim_sub=alice sets the claim "sub" to "alice".
func unsecuredToken(options map[string]string, now time.Time) (Token, error) {
	const prefix = "unsecuredLogin"
	const lifetime = prefix + "LifetimeSeconds"
	seconds, err := strconv.ParseInt(option(options, lifetime, "3600"), 10, 32)
	if err != nil {
		return Token{}, fmt.Errorf("the option %s=%s is not accepted; it takes a whole number", lifetime, options[lifetime])
	}
	expires := now.Add(time.Duration(seconds) * time.Second)
	// The claims "issued at" and "expires" are in seconds since 1970. No option may replace them.
	c := claims{"iat": float64(now.UnixMilli()) / 1000, "exp": float64(expires.UnixMilli()) / 1000}
	token := Token{Extensions: map[string]string{}, Expires: expires}
	for name, value := range options {
		rest, ok := strings.CutPrefix(name, prefix)
		if !ok {
			continue
		}
		kind, claim, _ := strings.Cut(rest, "_")
		if claim == "" {
			continue
		}
		isTimeClaim := claim == "iat" || claim == "exp"
		if isTimeClaim && kind != "Extension" { // an extension is not part of the claims, so it cannot replace one
			return Token{}, fmt.Errorf("the option %s is not accepted: %s is always the right time", name, claim)
		}
		switch kind {
		case "StringClaim":
			c[claim] = value
		case "NumberClaim":
			if c[claim], err = strconv.ParseFloat(strings.TrimSpace(value), 64); err != nil {
				return Token{}, fmt.Errorf("the option %s=%s is not accepted; it takes a number", name, value)
			}
		case "ListClaim": // the first character of the value separates the elements: "|a|b" is the list a, b
			list := []string{}
			if _, size := utf8.DecodeRuneInString(value); size < len(value) {
				list = strings.Split(value[size:], value[:size])
			}
			c[claim] = list
		case "Extension":
			if err := checkExtension(claim, value); err != nil {
				return Token{}, err
			}
			token.Extensions[claim] = value
		}
	}
	principal := option(options, prefix+"PrincipalClaimName", "sub")
	if _, err := c.text(principal); err != nil {
		return Token{}, fmt.Errorf("the broker's own token has no user: add the option %sStringClaim_%s", prefix, principal)
	}
	payload, err := json.Marshal(c)
	if err != nil {
		return Token{}, fmt.Errorf("make the broker's own token: %w", err)
	}
	encode := base64.RawURLEncoding.EncodeToString
	token.Text = encode([]byte(`{"alg":"none"}`)) + "." + encode(payload) + "."
	return token, nil
}
