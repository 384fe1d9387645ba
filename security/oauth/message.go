package oauth

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Mechanism is the name of the SASL mechanism (RFC 7628). This file encodes and parses its messages.
const Mechanism = "OAUTHBEARER"

// separator ends each field of a message.
const separator = "\x01"

// initial is the message in which a client sends its token. With | for the separator, it looks like this:
//
//	n,a=alice,|auth=Bearer TOKEN|name=value||
//
// The header comes first. Its "a=alice" is optional; without it the header is "n,,". Then come the field auth, and any number of
// other fields, the extensions. One more separator ends the message.
type initial struct {
	authzid    string // the authorization id, "alice" above; "" if there is none
	token      string
	extensions map[string]string
}

// encode returns the message for a client of ours, which never sends an authorization id.
func (m initial) encode() []byte {
	var b strings.Builder
	b.WriteString("n,," + separator + "auth=Bearer " + m.token + separator)
	for _, name := range slices.Sorted(maps.Keys(m.extensions)) {
		b.WriteString(name + "=" + m.extensions[name] + separator)
	}
	b.WriteString(separator)
	return []byte(b.String())
}

func parseInitial(message []byte) (initial, error) {
	header, rest, found := strings.Cut(string(message), separator)
	if !found {
		return initial{}, badInitial("has no valid header")
	}
	authzid, err := parseHeader(header)
	if err != nil {
		return initial{}, err
	}
	fields, err := parseFields(rest)
	if err != nil {
		return initial{}, err
	}
	scheme, token, _ := strings.Cut(fields["auth"], " ")
	token = strings.TrimLeft(token, " ")
	if !strings.EqualFold(scheme, "bearer") || !isToken(token) {
		return initial{}, badInitial("has no bearer token")
	}
	delete(fields, "auth")
	return initial{authzid: authzid, token: token, extensions: fields}, nil
}

func badInitial(what string) error {
	return fmt.Errorf("the client's first OAUTHBEARER message %s", what)
}

// parseHeader returns "alice" for the header "n,a=alice,", and "" for "n,,".
func parseHeader(header string) (authzid string, err error) {
	middle, hasStart := strings.CutPrefix(header, "n,")
	middle, hasEnd := strings.CutSuffix(middle, ",")
	if !hasStart || !hasEnd {
		return "", badInitial("has no valid header")
	}
	if middle == "" {
		return "", nil
	}
	escaped, found := strings.CutPrefix(middle, "a=")
	if !found || escaped == "" || strings.Contains(escaped, ",") {
		return "", badInitial("has an authorization id that is not valid")
	}
	return strings.NewReplacer("=2C", ",", "=3D", "=").Replace(escaped), nil
}

// parseFields parses what follows the header, and returns the values by name.
func parseFields(text string) (map[string]string, error) {
	text, found := strings.CutSuffix(text, separator)
	if !found {
		return nil, badInitial("has no end")
	}
	fields := map[string]string{}
	for text != "" {
		field, rest, found := strings.Cut(text, separator)
		if !found {
			return nil, badInitial("has no end")
		}
		name, value, _ := strings.Cut(field, "=")
		if err := checkExtension(name, value); err != nil {
			return nil, badInitial("has a field that is not valid")
		}
		fields[name] = value
		text = rest
	}
	return fields, nil
}

// isToken reports whether a text can be a JSON web token.
func isToken(text string) bool {
	isForbidden := func(r rune) bool {
		isDigit := r >= '0' && r <= '9'
		return !isLetter(r) && !isDigit && !strings.ContainsRune("-_.", r)
	}
	return text != "" && !strings.ContainsFunc(text, isForbidden)
}

func isLetter(r rune) bool { return (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') }

// isValueChar reports whether r may be part of a field's value: printable ASCII, or white space.
func isValueChar(r rune) bool { return (r >= ' ' && r <= '~') || r == '\t' || r == '\r' || r == '\n' }

// checkExtension checks a field of a message. The error does not quote the value, which may be a secret.
func checkExtension(name, value string) error {
	if name == "" || strings.ContainsFunc(name, func(r rune) bool { return !isLetter(r) }) {
		return fmt.Errorf("an extension cannot have the name %q: it may only have letters", name)
	}
	if value == "" || strings.ContainsFunc(value, func(r rune) bool { return !isValueChar(r) }) {
		return fmt.Errorf("the value of the extension %s is empty or has characters that are not allowed", name)
	}
	return nil
}

// refusal is a server's response to a token that it does not accept.
func refusal(err error) string {
	if scope, ok := errors.AsType[*scopeError](err); ok {
		return `{"status":"insufficient_scope", "scope":"[` + strings.Join(scope.required, ", ") + `]"}`
	}
	return `{"status":"invalid_token"}`
}

type scopeError struct {
	required []string
}

func (e *scopeError) Error() string {
	return "the token lacks one of the scopes " + strings.Join(e.required, ", ")
}
