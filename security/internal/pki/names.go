package pki

import (
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// attribute is a part of a name, such as its country. A relative name has one or more of them, and
// a whole name is a list of relative names. encoding/asn1 reads a slice as an ASN.1 SET only if the name of its
// type ends with SET.
type (
	attribute struct {
		Type  asn1.ObjectIdentifier
		Value asn1.RawValue
	}
	relativeNameSET []attribute
)

// keywords has the short names that Java uses for attributes, by object identifier. All other attributes
// appear as their identifiers, with their values in hexadecimal.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// Name returns a distinguished name as Java's X500Principal.getName writes it. ACLs
// and super.users compare this text, so every character matters.
func Name(der []byte) (string, error) {
	name, err := parseName(der)
	if err != nil {
		return "", err
	}
	var parts []string
	for _, relative := range slices.Backward(name) { // the text has the reverse order of the encoding (RFC 2253)
		var attributes []string
		for _, a := range relative {
			attributes = append(attributes, a.text())
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ","), nil
}

// DisplayName returns the name of a certificate for logs and errors.
func DisplayName(c *x509.Certificate) string {
	if name, err := Name(c.RawSubject); err == nil && name != "" {
		return name
	}
	return fmt.Sprintf("serial number %x", c.SerialNumber)
}

func parseName(der []byte) (name []relativeNameSET, err error) {
	rest, err := asn1.Unmarshal(der, &name)
	if err == nil && len(rest) > 0 {
		err = errors.New("there is something after the end of the name")
	}
	return name, err
}

// text returns an attribute in a form such as CN=alice. If its type has no keyword or its value is not text, the value is written in
// hexadecimal, as in 2.5.4.5=#130131.
func (a attribute) text() string {
	keyword, known := keywords[a.Type.String()]
	if !known || !a.isText() {
		return cmp.Or(keyword, a.Type.String()) + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	return keyword + "=" + escape(string(a.Value.Bytes))
}

func (a attribute) isText() bool {
	switch a.Value.Tag {
	case asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, asn1.TagGeneralString, asn1.TagBMPString, asn1.TagUTF8String:
		return a.Value.Class == asn1.ClassUniversal
	}
	return false
}

// escape returns a value with a backslash before special characters, and before spaces at both
// ends. It reads value as UTF-8 whatever its ASN.1 type is, because Java does so.
func escape(value string) string {
	var b strings.Builder
	isSpace := func(r rune) bool { return r == ' ' || r == '\r' }
	inner := strings.TrimFunc(value, isSpace)
	begin := len(value) - len(strings.TrimLeftFunc(value, isSpace))
	end := begin + len(inner)
	for i, r := range value {
		switch {
		case r == 0:
			b.WriteString(`\00`)
			continue
		case strings.ContainsRune(`,=+<>#;"\`, r), i < begin, i >= end:
			b.WriteByte('\\')
		}
		b.WriteRune(r) // invalid bytes become U+FFFD, as in Java
	}
	return b.String()
}
