package pki

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"slices"
)

// link says that the key of issuer has signed child.
type link struct{ child, issuer *x509.Certificate }

// replacePSSSignatures verifies the RSA-PSS signatures that crypto/x509 does not know, such as those of OpenSSL 3.0. sent are the
// peer's certificates, its own first, and anchors are those of the trust store. It modifies sent and options, so that crypto/x509
// accepts each valid signature, and still makes all its other checks.
//
// crypto/x509 cannot be told that a signature is valid. So this function replaces each verified signature by one that crypto/x509 knows.
// It signs the certificate (the child) again with a new Ed25519 key. Then it adds a copy of the issuer to options, with that key as
// its public key. The new key signs nothing else.
//
// An error need not be fatal, because a valid chain may not need the certificate that caused it. The caller reports it only if
// the verification fails.
func replacePSSSignatures(sent, anchors []*x509.Certificate, options *x509.VerifyOptions) error {
	links, linkErr := verifiedLinks(sent, anchors)
	keys := map[*x509.Certificate]ed25519.PublicKey{} // the new key of each child, which may have several issuers
	for _, l := range links {
		if keys[l.child] != nil {
			continue
		}
		key, err := signWithNewKey(l.child)
		if err != nil {
			return err
		}
		keys[l.child] = key
	}
	// An issuer can be a child too. The issuers are copied only now, so that the copies have their new signatures.
	for _, l := range links {
		issuer := copyWithKey(l.issuer, keys[l.child])
		if slices.Contains(anchors, l.issuer) {
			options.Roots = options.Roots.Clone() // all verifications share the original pool
			options.Roots.AddCert(issuer)
		} else {
			options.Intermediates.AddCert(issuer)
		}
	}
	return linkErr
}

// signWithNewKey replaces the signature of a certificate, and returns the key that verifies the new signature.
func signWithNewKey(c *x509.Certificate) (ed25519.PublicKey, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	c.SignatureAlgorithm = x509.PureEd25519
	c.Signature = ed25519.Sign(private, c.RawTBSCertificate)
	return public, nil
}

func copyWithKey(original *x509.Certificate, key ed25519.PublicKey) *x509.Certificate {
	c := *original
	c.PublicKey = key
	c.PublicKeyAlgorithm = x509.Ed25519
	// A CertPool ignores a certificate whose Raw bytes it has already. Appending the key makes each copy unique.
	c.Raw = slices.Concat(c.Raw, key)
	return &c
}

// maxSignatureChecks limits the work that a peer can cause, as in crypto/x509.
const maxSignatureChecks = 100

// verifiedLinks verifies the RSA-PSS signatures that crypto/x509 does not know, and returns a link for each issuer whose key fits.
// It skips a signature with unsupported parameters, and returns the last such error beside the links. If it would need more than
// maxSignatureChecks checks, it returns only an error.
func verifiedLinks(sent, anchors []*x509.Certificate) (links []link, linkErr error) {
	checks := 0
	for _, c := range sent {
		pss, err := pssOptions(c)
		if err != nil {
			linkErr = err
		}
		if pss == nil {
			continue
		}
		h := pss.Hash.New()
		h.Write(c.RawTBSCertificate)
		for _, issuer := range slices.Concat(anchors, sent[1:]) { // sent[0] is the peer's own certificate, and not a CA
			key, isRSA := issuer.PublicKey.(*rsa.PublicKey)
			if !isRSA || !bytes.Equal(issuer.RawSubject, c.RawIssuer) {
				continue
			}
			checks++
			if checks > maxSignatureChecks {
				return nil, errors.New("the chain has too many RSA-PSS signatures")
			}
			if rsa.VerifyPSS(key, pss.Hash, h.Sum(nil), c.Signature, pss) == nil {
				links = append(links, link{c, issuer})
			}
		}
	}
	return links, linkErr
}
