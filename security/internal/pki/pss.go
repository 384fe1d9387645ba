package pki

import (
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
)

// crypto/x509 knows RSA-PSS only with an ordinary RSA key and a salt as long as the hash. But OpenSSL 3.0 uses the longest salt by
// default, and some CAs have a key that is marked for RSA-PSS. This file parses such keys and signatures, and pss_verify.go uses them.

var (
	// OIDRSAPSS identifies RSA-PSS keys and signatures.
	OIDRSAPSS = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 10}
	oidMGF1   = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 8} // the usual mask generation function of RSA-PSS
)

// maxRSABits limits the work that a peer can cause, as in crypto/tls.
const maxRSABits = 8192

// pssPublicKey returns the key of a certificate if it is an RSA-PSS key, and otherwise nil.
func pssPublicKey(c *x509.Certificate) *rsa.PublicKey {
	if c.PublicKey != nil {
		return nil
	}
	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Key       asn1.BitString
	}
	if _, err := asn1.Unmarshal(c.RawSubjectPublicKeyInfo, &info); err != nil || !info.Algorithm.Algorithm.Equal(OIDRSAPSS) {
		return nil
	}
	key, err := x509.ParsePKCS1PublicKey(info.Key.RightAlign())
	if err != nil || key.N.BitLen() > maxRSABits {
		return nil
	}
	return key
}

var pssHashes = map[string]crypto.Hash{
	"2.16.840.1.101.3.4.2.1": crypto.SHA256, "2.16.840.1.101.3.4.2.2": crypto.SHA384, "2.16.840.1.101.3.4.2.3": crypto.SHA512,
}

// pssOptions returns the parameters of a certificate's signature. They are nil unless it is an RSA-PSS
// signature that crypto/x509 does not know.
func pssOptions(c *x509.Certificate) (*rsa.PSSOptions, error) {
	if c.SignatureAlgorithm != x509.UnknownSignatureAlgorithm {
		return nil, nil
	}
	o, _ := parseOutline(c.Raw) // crypto/x509 does not keep the parameters of an unknown algorithm
	var algorithm, maskHash pkix.AlgorithmIdentifier
	if _, err := asn1.Unmarshal(o.Algorithm.FullBytes, &algorithm); err != nil || !algorithm.Algorithm.Equal(OIDRSAPSS) {
		return nil, nil
	}
	var p struct { // RFC 4055, section 3.1
		Hash    pkix.AlgorithmIdentifier `asn1:"optional,explicit,tag:0"`
		Mask    pkix.AlgorithmIdentifier `asn1:"optional,explicit,tag:1"`
		Salt    int                      `asn1:"optional,explicit,tag:2,default:20"`
		Trailer int                      `asn1:"optional,explicit,tag:3,default:1"`
	}
	_, err := asn1.Unmarshal(algorithm.Parameters.FullBytes, &p)
	if err == nil {
		_, err = asn1.Unmarshal(p.Mask.Parameters.FullBytes, &maskHash)
	}
	hash, known := pssHashes[p.Hash.Algorithm.String()]
	maskIsUsual := p.Mask.Algorithm.Equal(oidMGF1) && maskHash.Algorithm.Equal(p.Hash.Algorithm)
	saltInRange := p.Salt >= 0 && p.Salt <= maxRSABits/8 // the salt's bytes must fit into the largest key
	const onlyTrailer = 1                                // the RFC allows no other value
	if err != nil || !known || !maskIsUsual || !saltInRange || p.Trailer != onlyTrailer {
		return nil, errors.New("an RSA-PSS signature must use SHA-256, SHA-384 or SHA-512, and the same hash for its mask")
	}
	return &rsa.PSSOptions{Hash: hash, SaltLength: p.Salt}, nil
}
