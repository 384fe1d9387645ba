package oauth

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// claims are the fields in the payload of a JSON web token.
type claims map[string]any

func parseClaims(payload []byte) (claims, error) {
	var c claims
	if err := json.Unmarshal(payload, &c); err != nil || c == nil {
		return nil, errors.New("what the token says is not a JSON object")
	}
	return c, nil
}

// decodePart decodes one of the parts between the dots of a token: header.payload.signature.
func decodePart(part string) ([]byte, error) {
	data, err := base64.RawURLEncoding.DecodeString(part)
	if err != nil {
		return nil, errors.New("a part of the token is not base64")
	}
	return data, nil
}

// text returns a required claim whose value is a string that is not blank.
func (c claims) text(name string) (string, error) {
	text, ok := c[name].(string)
	text = strings.TrimSpace(text)
	if !ok || text == "" {
		return "", fmt.Errorf("the token has no text as %q", name)
	}
	return text, nil
}

// time returns a claim that is a Unix time in seconds. found is false if the token does not have it.
func (c claims) time(name string) (at time.Time, found bool, err error) {
	value, found := c[name]
	if !found || value == nil {
		return time.Time{}, false, nil
	}
	seconds, ok := value.(float64)
	const maxSeconds = 1 << 40 // so that the conversion to milliseconds below cannot overflow
	if !ok || math.IsNaN(seconds) || seconds < 0 || seconds > maxSeconds {
		return time.Time{}, false, fmt.Errorf("the token has no time as %q", name)
	}
	return time.UnixMilli(int64(math.Round(seconds * 1000))), true, nil
}

// lifetime returns when the token was issued (zero if it does not say) and when it expires. An expired token is an error.
// skew is how far the issuer's clock may differ from ours: the token is still accepted for that long after its expiry.
func (c claims) lifetime(now time.Time, skew time.Duration) (issued, expires time.Time, err error) {
	issued, hasIssued, err := c.time("iat") // "issued at"
	if err != nil {
		return issued, expires, err
	}
	expires, found, err := c.time("exp")
	if err != nil {
		return issued, expires, err
	}
	switch {
	case !found:
		return issued, expires, errors.New("the token does not say when it expires")
	case !now.Add(-skew).Before(expires):
		return issued, expires, fmt.Errorf("the token has expired at %v", expires.UTC())
	case hasIssued && !expires.After(issued):
		return issued, expires, errors.New("the token expires before it was issued")
	}
	return issued, expires, nil
}

// list returns an optional claim whose value is a string or a list of strings. It leaves out blank strings.
func (c claims) list(name string) ([]string, error) {
	switch value := c[name].(type) {
	case nil:
		return nil, nil
	case string:
		if strings.TrimSpace(value) == "" {
			return nil, nil
		}
		return []string{strings.TrimSpace(value)}, nil
	case []any:
		var list []string
		for _, v := range value {
			text, ok := v.(string)
			if !ok {
				return nil, fmt.Errorf("the token has no list of texts as %q", name)
			}
			text = strings.TrimSpace(text)
			if text != "" {
				list = append(list, text)
			}
		}
		return list, nil
	}
	return nil, fmt.Errorf("the token has no text and no list as %q", name)
}

func hasAny(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

func algorithm(encodedHeader string) (string, error) {
	data, err := decodePart(encodedHeader)
	if err != nil {
		return "", err
	}
	var header struct {
		Alg string `json:"alg"`
	}
	if err := json.NewDecoder(bytes.NewReader(data)).Decode(&header); err != nil {
		return "", errors.New("the header of the token is not a JSON object")
	}
	return header.Alg, nil
}
