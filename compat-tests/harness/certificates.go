package harness

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

// CA issues certificates for 127.0.0.1 and localhost. They are PEM files in a folder of the
// test.
type CA struct {
	File string // its own certificate

	t           TB
	dir         string
	certificate *x509.Certificate
	key         crypto.Signer
}

// NewCA returns a CA with a new key.
func NewCA(t TB, name string) *CA {
	t.Helper()
	a := &CA{t: t, dir: t.TempDir()}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	a.File = filepath.Join(a.dir, "authority.pem")
	a.certificate, a.key = a.create(a.File, a.newKey(false), template, nil)
	return a
}

// Issue writes a new key and its certificate, and returns the file. A second certificate for the same
// name replaces the first one. A negative time means that the certificate has expired.
func (a *CA) Issue(name string, valid time.Duration) string {
	a.t.Helper()
	return a.issue(name, valid, a.newKey(false), "localhost", "127.0.0.1")
}

// IssueFor is Issue for other host names and IP addresses. The certificate is valid for a day.
func (a *CA) IssueFor(name string, hosts ...string) string {
	a.t.Helper()
	return a.issue(name, 24*time.Hour, a.newKey(false), hosts...)
}

// IssueRSA is Issue with an RSA key of 2048 bits. Issue uses ECDSA with P-256.
func (a *CA) IssueRSA(name string, valid time.Duration) string {
	a.t.Helper()
	return a.issue(name, valid, a.newKey(true), "localhost", "127.0.0.1")
}

func (a *CA) issue(name string, valid time.Duration, key crypto.Signer, hosts ...string) string {
	a.t.Helper()
	file := filepath.Join(a.dir, name+".pem")
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name, Organization: []string{"Example"}}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(valid),
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	a.create(file, key, template, a.certificate)
	return file
}

func (a *CA) newKey(rsaKey bool) (key crypto.Signer) {
	a.t.Helper()
	var err error
	if rsaKey {
		key, err = rsa.GenerateKey(rand.Reader, 2048)
	} else {
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err != nil {
		a.t.Fatal(err)
	}
	return key
}

// create writes a file with a key and a certificate that parent has signed; nil means that it is the
// CA's own.
func (a *CA) create(file string, key crypto.Signer, template, parent *x509.Certificate) (*x509.Certificate, crypto.Signer) {
	a.t.Helper()
	must := func(err error) {
		a.t.Helper()
		if err != nil {
			a.t.Fatal(err)
		}
	}
	signer := a.key
	if parent == nil {
		parent, signer = template, key
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 64))
	must(err)
	template.SerialNumber = serial
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	must(err)
	certificate, err := x509.ParseCertificate(der)
	must(err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if a.certificate != nil {
		private, err := x509.MarshalPKCS8PrivateKey(key)
		must(err)
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	}
	// Replace the file at once, because a broker may read it now.
	must(os.WriteFile(file+".new", text, 0o600))
	must(os.Rename(file+".new", file))
	return certificate, key
}

// Properties returns the properties of a broker or a Java client that uses a file of Issue. An empty
// file means no certificate.
func (a *CA) Properties(file string) []string {
	all := []string{"ssl.truststore.type=PEM", "ssl.truststore.location=" + a.File}
	if file != "" {
		all = append(all, "ssl.keystore.type=PEM", "ssl.keystore.location="+file)
	}
	return all
}

// Client returns the settings of a Go client. An empty file means no certificate.
func (a *CA) Client(file string) *tls.Config {
	a.t.Helper()
	c := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	c.RootCAs.AddCert(a.certificate)
	if file != "" {
		pair, err := tls.LoadX509KeyPair(file, file)
		if err != nil {
			a.t.Fatal(err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c
}
