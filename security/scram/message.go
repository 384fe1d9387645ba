package scram

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// This file parses and encodes the messages of SCRAM (RFC 5802). They are lists of name=value fields with commas in between.

// clientFirst is the first message of a client: n,[a=authzid],n=user,r=nonce[,name=value]…
//
// The first two fields are the "header". Its n says that the client does not bind the authentication to the TLS channel.
type clientFirst struct {
	authzid    string // the user for whom the client wants to act, or ""
	user       string
	nonce      string
	extensions map[string]string
	bare       string // the message after the header, which is part of the signed text
}

// errMalformed means that a message breaks the syntax of SCRAM. It never stands for a wrong password.
var errMalformed = errors.New("malformed SCRAM message")

func parseClientFirst(message []byte) (m clientFirst, err error) {
	fail := func(what string) (clientFirst, error) {
		return clientFirst{}, fmt.Errorf("%w: the client's first message %s", errMalformed, what)
	}
	if !utf8.Valid(message) || strings.IndexByte(string(message), 0) >= 0 {
		return fail("is not a text")
	}
	binding, rest, _ := strings.Cut(string(message), ",")
	if binding != "n" {
		return fail("asks for channel binding, which Kafka does not have")
	}
	authzid, bare, found := strings.Cut(rest, ",")
	if !found {
		return fail("is too short")
	}
	m.bare = bare
	if authzid != "" {
		if m.authzid, err = decodeName(authzid, "a="); err != nil {
			return fail("has an authorization id that is not valid")
		}
	}
	fields := strings.Split(bare, ",")
	if len(fields) < 2 {
		return fail("is too short")
	}
	if m.user, err = decodeName(fields[0], "n="); err != nil {
		return fail("has no valid user name")
	}
	m.nonce, found = strings.CutPrefix(fields[1], "r=")
	if !found || !printable(m.nonce) {
		return fail("has no valid nonce")
	}
	m.extensions = map[string]string{}
	for _, field := range fields[2:] {
		name, value, found := strings.Cut(field, "=")
		if !found || !letters(name) || value == "" {
			return fail("has an extension that is not valid")
		}
		m.extensions[name] = value
	}
	return m, nil
}

// serverFirst is the server's response to clientFirst: r=nonce,s=salt,i=iterations
type serverFirst struct {
	nonce      string
	salt       []byte
	iterations int
}

func (m serverFirst) encode() string {
	return fmt.Sprintf("r=%s,s=%s,i=%d", m.nonce, base64.StdEncoding.EncodeToString(m.salt), m.iterations)
}

func parseServerFirst(message string) (m serverFirst, err error) {
	fields := strings.Split(message, ",")
	if len(fields) < 3 || !strings.HasPrefix(fields[0], "r=") || !strings.HasPrefix(fields[1], "s=") || !strings.HasPrefix(fields[2], "i=") {
		return m, fmt.Errorf("%w: the server's first message has no nonce, salt and iterations", errMalformed)
	}
	m.nonce = fields[0][2:]
	if m.salt, err = base64.StdEncoding.DecodeString(fields[1][2:]); err != nil {
		return m, fmt.Errorf("%w: the server's salt is not base64", errMalformed)
	}
	if m.iterations, err = strconv.Atoi(fields[2][2:]); err != nil {
		return m, fmt.Errorf("%w: the server's iterations are no number", errMalformed)
	}
	return m, nil
}

// clientFinal is the client's last message: c=header,r=nonce[,name=value]…,p=proof The proof signs the text of the messages so far.
type clientFinal struct {
	nonce        string
	proof        []byte
	withoutProof string // part of the signed text
}

func parseClientFinal(message []byte) (m clientFinal, err error) {
	fail := func(what string) (clientFinal, error) {
		return clientFinal{}, fmt.Errorf("%w: the client's final message %s", errMalformed, what)
	}
	text := string(message)
	at := strings.LastIndex(text, ",p=")
	if at < 0 {
		return fail("has no proof")
	}
	if m.proof, err = base64.StdEncoding.DecodeString(text[at+len(",p="):]); err != nil {
		return fail("has a proof that is not base64")
	}
	m.withoutProof = text[:at]
	// The field c repeats the header of the first message. As in Kafka, the two are not compared: without channel binding that protects
	// nothing, and some clients always send the same value.
	fields := strings.Split(m.withoutProof, ",")
	if len(fields) < 2 || !strings.HasPrefix(fields[0], "c=") || !strings.HasPrefix(fields[1], "r=") {
		return fail("has no header and nonce")
	}
	m.nonce = fields[1][2:]
	return m, nil
}

var (
	escapeName   = strings.NewReplacer("=", "=3D", ",", "=2C")
	unescapeName = strings.NewReplacer("=3D", "=", "=2C", ",")
)

// decodeName reads a name after its prefix. In names, =2C stands for a comma and =3D for =.
func decodeName(field, prefix string) (string, error) {
	name, found := strings.CutPrefix(field, prefix)
	escapes := strings.Count(name, "=2C") + strings.Count(name, "=3D") // each = must begin one of these
	if !found || name == "" || strings.Count(name, "=") != escapes {
		return "", errMalformed
	}
	return unescapeName.Replace(name), nil
}

// printable reports whether s is a valid nonce: visible ASCII characters without a comma.
func printable(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r < '!' || r > '~' || r == ',' })
}

func letters(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') })
}
