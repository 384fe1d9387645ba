package keystore

import (
	"crypto"
	"crypto/x509"
	"slices"

	"github.com/gracchus-mq/gracchus/security/internal/pki"
)

// chainOf puts the certificates of a private key in order: its own first, then the issuer of each.
// The result is nil if none is for this key.
func chainOf(key crypto.Signer, all []*x509.Certificate) []*x509.Certificate {
	i := slices.IndexFunc(all, func(c *x509.Certificate) bool { return belongs(c, key) })
	if i < 0 {
		return nil
	}
	return withIssuers(all[i], all)
}

func belongs(c *x509.Certificate, key crypto.Signer) bool {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(c.PublicKey)
}

// withIssuers returns the chain that begins with c. It follows the issuers as long as the list "all" has their certificates.
func withIssuers(c *x509.Certificate, all []*x509.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{c}
	for !isRoot(c) {
		var issuer *x509.Certificate
		for _, other := range all {
			if !pki.SameName(other.RawSubject, c.RawIssuer) || slices.Contains(chain, other) {
				continue
			}
			// There may be several with this name, such as a CA's old and new certificate. Prefer the one whose key has signed c.
			if issuer == nil || c.CheckSignatureFrom(other) == nil {
				issuer = other
			}
		}
		if issuer == nil {
			break
		}
		chain = append(chain, issuer)
		c = issuer
	}
	return chain
}

// isRoot reports whether a certificate is self-signed. Equal names of issuer and subject are not enough: a CA that changes its key
// issues a certificate to itself, but signs it with the old key.
func isRoot(c *x509.Certificate) bool {
	return pki.SameName(c.RawIssuer, c.RawSubject) && c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}
