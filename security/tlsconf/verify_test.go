package tlsconf_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// issued is a certificate that Go may be unable to parse.
type issued struct {
	template x509.Certificate
	key      *ecdsa.PrivateKey
	pem      string // the certificate
	chain    string // the certificate and its intermediate CAs
}

type option func(*x509.Certificate)

func isCA(c *x509.Certificate) {
	c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, x509.KeyUsageCertSign
}

// issue returns a certificate that parent has signed, or a self-signed one if parent is nil.
func issue(t *testing.T, parent *issued, subject []byte, options ...option) *issued {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &issued{key: key, template: x509.Certificate{RawSubject: subject, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}}
	for _, o := range options {
		o(&c.template)
	}
	signer := parent
	if parent == nil {
		signer = c
	}
	der, err := x509.CreateCertificate(rand.Reader, &c.template, &signer.template, &key.PublicKey, signer.key)
	if err != nil {
		t.Fatal(err)
	}
	c.pem = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	if parent != nil {
		c.chain = c.pem + parent.chain
	}
	return c
}

// spelled returns a CA that writes its name in another way into the certificates that it signs.
func (c *issued) spelled(name []byte) *issued {
	other := *c
	other.template.RawSubject = name
	return &other
}

func (c *issued) keyStore(t *testing.T) config.Store {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(c.key)
	if err != nil {
		t.Fatal(err)
	}
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	return config.Store{Properties: "ssl.keystore", Type: "PEM", Key: config.Secret(key), Certificates: config.Secret(c.chain)}
}

func trustStore(cas ...*issued) config.Store {
	s := config.Store{Properties: "ssl.truststore", Type: "PEM"}
	for _, c := range cas {
		s.Certificates += config.Secret(c.pem)
	}
	return s
}

func element(class, tag int, compound bool, content ...[]byte) []byte {
	der, err := asn1.Marshal(asn1.RawValue{Class: class, Tag: tag, IsCompound: compound, Bytes: slices.Concat(content...)})
	if err != nil {
		panic(err)
	}
	return der
}

func sequence(content ...[]byte) []byte { return element(0, asn1.TagSequence, true, content...) }

// typedName encodes a name such as "O=Example/CN=app" with one string type.
func typedName(tag int, text string) []byte {
	types := map[string]string{"CN": "\x55\x04\x03", "O": "\x55\x04\x0a", "OU": "\x55\x04\x0b", "E": "\x2a\x86\x48\x86\xf7\x0d\x01\x09\x01"}
	var parts [][]byte
	for part := range strings.SplitSeq(text, "/") {
		keyword, value, _ := strings.Cut(part, "=")
		parts = append(parts, element(0, asn1.TagSet, true, sequence(element(0, asn1.TagOID, false, []byte(types[keyword])), element(0, tag, false, []byte(value)))))
	}
	return sequence(parts...)
}

func name(text string) []byte      { return typedName(asn1.TagUTF8String, text) }
func printable(text string) []byte { return typedName(asn1.TagPrintableString, text) }

func directoryName(text string) []byte {
	return element(asn1.ClassContextSpecific, 4, true, name(text))
}

// userPrincipalName is the otherName that Active Directory uses.
func userPrincipalName(text string) []byte {
	return element(asn1.ClassContextSpecific, 0, true, element(0, asn1.TagOID, false, []byte("\x2b\x06\x01\x04\x01\x82\x37\x14\x02\x03")),
		element(asn1.ClassContextSpecific, 0, true, element(0, asn1.TagUTF8String, false, []byte(text))))
}

func extension(critical bool, value []byte, id ...int) option {
	return func(c *x509.Certificate) {
		c.ExtraExtensions = append(c.ExtraExtensions, pkix.Extension{Id: id, Critical: critical, Value: value})
	}
}

const permitted, excluded = 0, 1

func constraint(critical bool, kind int, names ...[]byte) option {
	var subtrees [][]byte
	for _, n := range names {
		subtrees = append(subtrees, sequence(n))
	}
	return extension(critical, sequence(element(asn1.ClassContextSpecific, kind, true, subtrees...)), 2, 5, 29, 30)
}

func alternativeName(critical bool, n []byte) option {
	return extension(critical, sequence(n), 2, 5, 29, 17)
}

func keyUsage(u x509.KeyUsage) option { return func(c *x509.Certificate) { c.KeyUsage = u } }

// accept returns the error of a listener with this trust store about a client with this key store.
func accept(t *testing.T, trust, keys config.Store) error {
	t.Helper()
	own := issue(t, nil, name("CN=root of the broker"), isCA)
	server := endpoint(t, settings(issue(t, own, name("CN=broker")).keyStore(t), trust))
	client := endpoint(t, settings(keys, trustStore(own)))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- tls.Client(near, client.Client()).Handshake() }()
	err = tls.Server(far, server.Server()).Handshake()
	far.Close()
	<-done
	return tlsconf.Explain(err)
}

// expect checks that err has a text, or is nil if the text is "".
func expect(t *testing.T, what string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want %q", what, err, text)
	}
}

func TestNameConstraints(t *testing.T) {
	const refused = "name constraint"
	root := issue(t, nil, name("CN=root"), isCA)
	ca := func(o option) *issued { return issue(t, root, name("CN=issuing CA"), isCA, o) }
	for _, critical := range []bool{false, true} {
		only := ca(constraint(critical, permitted, directoryName("O=Example"), directoryName("O=Partner/OU=Kafka")))
		except := ca(constraint(critical, excluded, directoryName("O=Example/OU=Admins")))
		mixed := ca(constraint(critical, permitted, directoryName("O=Example"), element(asn1.ClassContextSpecific, 2, false, []byte("example.com")), userPrincipalName("@example.com")))
		dns := ca(func(c *x509.Certificate) {
			c.PermittedDNSDomains, c.PermittedDNSDomainsCritical = []string{"example.com"}, critical
		})
		mail := ca(func(c *x509.Certificate) { c.PermittedEmailAddresses = []string{"example.com"} })
		ip := ca(func(c *x509.Certificate) {
			c.PermittedIPRanges = []*net.IPNet{{IP: net.IP{127, 0, 0, 0}, Mask: net.CIDRMask(24, 32)}}
		})
		host := func(c *x509.Certificate) { c.DNSNames = []string{"a.example.com"} }
		for what, c := range map[string]struct {
			client *issued
			want   string
		}{
			"permitted":                 {issue(t, only, name("O=Example/CN=app")), ""},
			"second subtree":            {issue(t, only, name("O=Partner/OU=Kafka/CN=app")), ""},
			"other spelling":            {issue(t, only, printable("O= EXAMPLE/CN=app")), ""},
			"elsewhere":                 {issue(t, only, name("O=Elsewhere/CN=app")), refused},
			"longer value":              {issue(t, only, name("O=Examples/CN=app")), refused},
			"above the subtree":         {issue(t, only, name("O=Partner")), refused},
			"other order":               {issue(t, only, name("CN=app/O=Example")), refused},
			"alternative name":          {issue(t, only, name("O=Example/CN=app"), alternativeName(false, directoryName("O=Elsewhere"))), refused},
			"critical alternative name": {issue(t, only, name("O=Example/CN=app"), alternativeName(true, directoryName("O=Example/CN=x"))), ""},
			"through a further CA":      {issue(t, issue(t, only, name("O=Example/CN=sub CA"), isCA), name("O=Elsewhere/CN=app")), refused},
			"a further CA elsewhere":    {issue(t, issue(t, only, name("O=Elsewhere/CN=sub CA"), isCA), name("O=Example/CN=app")), refused},
			"a new key of the CA":       {issue(t, issue(t, only, name("CN=issuing CA"), isCA), name("O=Example/CN=app")), ""},
			"the name of the CA":        {issue(t, only, name("CN=issuing CA")), refused},
			"not excluded":              {issue(t, except, name("O=Example/CN=app")), ""},
			"excluded":                  {issue(t, except, printable("O=example/OU=admins/CN=app")), refused},
			"several forms":             {issue(t, mixed, name("O=Example/CN=app"), host), ""},
			"several forms, other host": {issue(t, mixed, name("O=Example/CN=app"), func(c *x509.Certificate) { c.DNSNames = []string{"other.org"} }), "not permitted"},
			"common name inside":        {issue(t, dns, name("CN=A.example.com")), ""},
			"common name outside":       {issue(t, dns, name("CN=admin")), refused},
			"common name, same suffix":  {issue(t, dns, name("CN=badexample.com")), refused},
			"common name and host name": {issue(t, dns, name("CN=admin"), host), ""},
			"common name of a person":   {issue(t, dns, name("CN=Ada Lovelace")), ""},
			"address inside":            {issue(t, ip, name("CN=127.0.0.1")), ""},
			"address outside":           {issue(t, ip, name("CN=127.0.1.1")), refused},
			"mailbox inside":            {issue(t, mail, name("CN=app/E=app@example.com")), ""},
			"mailbox outside":           {issue(t, mail, name("CN=app/E=app@other.org")), refused},
		} {
			expect(t, what, accept(t, trustStore(root), c.client.keyStore(t)), c.want)
		}
		// The constraint also holds if the CA itself is in the trust store.
		expect(t, "trusted CA, permitted", accept(t, trustStore(root, only), issue(t, only, name("O=Example/CN=app")).keyStore(t)), "")
		expect(t, "trusted CA, elsewhere", accept(t, trustStore(root, only), issue(t, only, name("O=Elsewhere/CN=app")).keyStore(t)), refused)
		expect(t, "trusted CA, common name", accept(t, trustStore(dns), issue(t, dns, name("CN=admin")).keyStore(t)), "")
		expect(t, "empty subject", accept(t, trustStore(root), issue(t, only, sequence(), host).keyStore(t)), "")
		if critical {
			other := issue(t, mixed, name("O=Example/CN=app"), alternativeName(false, userPrincipalName("app@other.org")))
			expect(t, "a form that is not supported", accept(t, trustStore(root), other.keyStore(t)), refused)
		}
	}
}

func TestKeyUsage(t *testing.T) {
	root := issue(t, nil, name("CN=root"), isCA)
	netscape := func(bits byte) option {
		return extension(false, []byte{asn1.TagBitString, 2, 6, bits}, 2, 16, 840, 1, 113730, 1, 1)
	}
	for what, c := range map[string]struct {
		option         option
		client, server string
	}{
		"none":            {keyUsage(0), "", ""},
		"signature":       {keyUsage(x509.KeyUsageDigitalSignature | x509.KeyUsageKeyAgreement), "", ""},
		"encipherment":    {keyUsage(x509.KeyUsageKeyEncipherment), "digitalSignature", "digitalSignature"},
		"no bit":          {extension(true, []byte{asn1.TagBitString, 1, 0}, 2, 5, 29, 15), "digitalSignature", "digitalSignature"},
		"Netscape client": {netscape(0x80), "", "Netscape"},
		"Netscape server": {netscape(0x40), "Netscape", ""},
		"unknown":         {extension(true, asn1.NullBytes, 1, 2, 3), "critical extension", "critical extension"},
	} {
		keys := issue(t, root, name("CN=app"), c.option).keyStore(t)
		expect(t, what+" of a client", accept(t, trustStore(root), keys), c.client)
		s := settings(keys, trustStore(root))
		s.ClientAuth = "none"
		e := endpoint(t, s)
		_, err := connect(t, e.Server(), e.Client())
		expect(t, what+" of a server", err, c.server)
	}
}

func TestStringTypesOfNames(t *testing.T) {
	root := issue(t, nil, printable("O=Example/CN=Root CA"), isCA)
	middle := issue(t, root.spelled(name("O=example/CN=Root  CA")), name("CN=issuing CA"), isCA)
	client := issue(t, middle.spelled(printable("CN=issuing CA")), name("CN=app"))
	expect(t, "other string types", accept(t, trustStore(root), client.keyStore(t)), "")
	_, err := tlsconf.New(settings(client.keyStore(t), trustStore(root)), true)
	expect(t, "between brokers", err, "")
	namesake := issue(t, nil, name("O=Example/CN=Root CA"), isCA)
	expect(t, "a CA with the same name", accept(t, trustStore(root), issue(t, namesake, name("CN=app")).keyStore(t)), "unknown authority")
}

// Go's TLS refuses "_" in a PrintableString when it receives a certificate, but it can send one.
func TestUnderscoreInPrintableString(t *testing.T) {
	root := issue(t, nil, printable("CN=root_ca"), isCA)
	expect(t, "in the trust store", accept(t, trustStore(root), issue(t, root.spelled(name("CN=root_ca")), name("CN=app")).keyStore(t)), "")
	plain := issue(t, nil, name("CN=root"), isCA)
	odd := issue(t, plain, printable("CN=my_app"))
	expect(t, "from a client", accept(t, trustStore(plain), odd.keyStore(t)), "UTF8String")
	e := endpoint(t, settings(odd.keyStore(t), trustStore(plain)))
	block, _ := pem.Decode([]byte(odd.pem))
	if sent := e.Server().Certificates[0].Certificate[0]; !slices.Equal(sent, block.Bytes) {
		t.Error("the listener sends a changed certificate")
	}
	if w := e.Warnings(); len(w) != 1 || !strings.Contains(w[0], "CN=my_app") || !strings.Contains(w[0], "UTF8String") {
		t.Errorf("warnings %q", w)
	}
	_, err := tlsconf.New(settings(odd.keyStore(t), trustStore(plain)), true)
	expect(t, "between brokers", err, "UTF8String")
}

// testdata/make-pss has made the files.
func TestRSAPSS(t *testing.T) {
	file := func(name string) config.Store {
		return config.Store{Properties: "ssl.keystore", Type: "PEM", Location: "testdata/" + name}
	}
	trust := file("pss-ca.pem")
	for _, name := range []string{"pss-long-salt.pem", "pss-usual-salt.pem"} {
		expect(t, name, accept(t, trust, file(name)), "")
		// Block 1 is the client's certificate, and block 2 that of the intermediate CA.
		for damaged := 1; damaged <= 2; damaged++ {
			rest, err := os.ReadFile(file(name).Location)
			if err != nil {
				t.Fatal(err)
			}
			keys := config.Store{Properties: "ssl.keystore", Type: "PEM"}
			for i := range 3 {
				var block *pem.Block
				if block, rest = pem.Decode(rest); i == damaged {
					block.Bytes[len(block.Bytes)-1] ^= 1
				}
				keys.Certificates += config.Secret(pem.EncodeToMemory(block))
			}
			keys.Key = "\n" // the key is in the other text
			expect(t, name+" with a wrong signature", accept(t, trust, keys), "unknown authority")
		}
	}
	_, err := tlsconf.New(settings(file("pss-key.pem"), trust), false)
	expect(t, "an RSA-PSS key", err, "RSA-PSS key")
}

func TestUnparsableCAIsSkipped(t *testing.T) {
	root := issue(t, nil, name("CN=root"), isCA)
	// Go refuses a subject key identifier that is critical.
	odd := issue(t, nil, name("CN=odd CA"), isCA, extension(true, []byte{asn1.TagOctetString, 1, 1}, 2, 5, 29, 14))
	keys := issue(t, root, name("CN=app")).keyStore(t)
	expect(t, "beside a usable CA", accept(t, trustStore(odd, root), keys), "")
	keys.Certificates += config.Secret(odd.pem)
	w := endpoint(t, settings(keys, trustStore(odd, root))).Warnings()
	if len(w) != 2 || !strings.HasPrefix(w[0], "ssl.keystore: ") || !strings.HasPrefix(w[1], "ssl.truststore: ") || !strings.Contains(w[1], "CN=odd CA") {
		t.Errorf("warnings %q", w)
	}
	_, err := tlsconf.New(settings(keys, trustStore(odd)), false)
	expect(t, "the only CA", err, "subject key identifier")
}
