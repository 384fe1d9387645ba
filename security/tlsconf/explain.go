package tlsconf

import (
	"fmt"
	"strings"
)

// limits are the things that Java's TLS can do and Go's cannot, by a part of Go's error text.
// crypto/tls does not wrap these errors, so there is no type to look for.
var limits = []struct{ text, advice string }{
	{"invalid PrintableString", `a name in the certificate is a PrintableString with a character such as "_", which Go's TLS cannot receive: issue the certificate again with UTF8String names`},
	{"unsupported public key of type", "Go's TLS needs an RSA, EC or Ed25519 key, and cannot use RSA-PSS or DSA keys: issue the certificate for another key"},
	{"unsupported type of public key", "Go's TLS needs an RSA, EC or Ed25519 key, and cannot use RSA-PSS or DSA keys: issue the certificate for another key"},
	{"unsupported elliptic curve", "Go's TLS has only the curves P-256, P-384 and P-521: issue the certificate for another key"},
	{"insecure algorithm", "Go's TLS refuses signatures with SHA-1 or MD5: issue the certificate again with SHA-256"},
	{"failed to parse client certificate", "Go's TLS refuses certificates that break RFC 5280 in this way: issue the certificate again"},
	{"failed to parse certificate from server", "Go's TLS refuses certificates that break RFC 5280 in this way: issue the certificate again"},
}

// Explain adds advice to the error of a handshake if its cause is a limit of Go's TLS. It returns
// other errors, and nil, unchanged.
func Explain(err error) error {
	if err == nil {
		return nil
	}
	for _, l := range limits {
		if strings.Contains(err.Error(), l.text) {
			return fmt.Errorf("%w (%s)", err, l.advice)
		}
	}
	return err
}
