package tlsconf_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

func settings(keys, trusted config.Store) config.TLS {
	return config.TLS{KeyStore: keys, TrustStore: trusted, ClientAuth: "required", MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13, CheckHostname: true}
}

func endpoint(t *testing.T, s config.TLS) *tlsconf.Endpoint {
	t.Helper()
	e, err := tlsconf.New(s, false)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// connect returns the client's error, and its certificate as the server sees it.
func connect(t *testing.T, server *tls.Config, client *tls.Config) (seen tls.ConnectionState, err error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	accepted := make(chan tls.ConnectionState, 1)
	go func() {
		far, err := l.Accept()
		if err != nil {
			return
		}
		defer far.Close()
		s := tls.Server(far, server)
		if s.Handshake() == nil {
			_, _ = s.Write([]byte("x"))
		}
		accepted <- s.ConnectionState()
	}()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c := tls.Client(near, client)
	if err = c.Handshake(); err == nil {
		_, err = c.Read(make([]byte, 1)) // with TLS 1.3 the server may still refuse
	}
	near.Close()
	return <-accepted, err
}

func TestHostNames(t *testing.T) {
	ca := tlsconftest.NewCA(t, "ca")
	only := func(names []string, ips []net.IP) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.DNSNames, c.IPAddresses = names, ips }
	}
	for _, c := range []struct {
		name   string
		change func(*x509.Certificate)
		hosts  []string
		ok     bool
	}{
		{"a.example", only([]string{"b.example"}, nil), []string{"b.example"}, true},
		{"a.example", only([]string{"*.example"}, nil), []string{"b.example"}, true},
		{"a.example", only([]string{"b.example"}, nil), []string{"a.example"}, false}, // the common name counts only alone
		{"a.example", only(nil, nil), []string{"a.example"}, true},
		{"*.example", only(nil, nil), []string{"A.example"}, true},
		{"a.example", only(nil, []net.IP{{127, 0, 0, 1}}), []string{"a.example"}, true},
		{"a.example", only(nil, nil), []string{"b.example"}, false},
		{"127.0.0.1", only(nil, nil), []string{"127.0.0.1"}, false},
		{"x", only(nil, []net.IP{{127, 0, 0, 1}}), []string{"127.0.0.1"}, true},
		{"x", only(nil, []net.IP{{127, 0, 0, 1}}), []string{"b.example", "127.0.0.1"}, true},
		{"x", only(nil, nil), nil, true},
	} {
		s := settings(ca.Issue(t, c.name, c.change), ca.TrustStore())
		e := endpoint(t, s)
		if _, err := connect(t, e.Server(), e.Client(c.hosts...)); (err == nil) != c.ok {
			t.Errorf("certificate for %s, host %v: %v", c.name, c.hosts, err)
		}
		s.CheckHostname = false
		e = endpoint(t, s)
		if _, err := connect(t, e.Server(), e.Client(c.hosts...)); err != nil {
			t.Errorf("certificate for %s, host %v, unchecked: %v", c.name, c.hosts, err)
		}
	}
}

func TestWhoIsTrusted(t *testing.T) {
	ca, other := tlsconftest.NewCA(t, "ca"), tlsconftest.NewCA(t, "other")
	good := endpoint(t, settings(ca.Issue(t, "broker", nil), ca.TrustStore()))
	if seen, err := connect(t, good.Server(), good.Client("localhost")); err != nil {
		t.Error(err)
	} else if p, err := good.Principal(seen); err != nil || p.String() != "User:CN=broker" {
		t.Errorf("%v, %v", p, err)
	}
	expired := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
	for name, keys := range map[string]config.Store{
		"another CA":      other.Issue(t, "broker", nil),
		"expired":         ca.Issue(t, "broker", expired),
		"not for clients": ca.Issue(t, "broker", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }),
	} {
		bad := endpoint(t, settings(keys, ca.TrustStore()))
		client := bad.Client("localhost")
		client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &client.Certificates[0], nil }
		if _, err := connect(t, good.Server(), client); err == nil {
			t.Errorf("%s: accepted as a client", name)
		}
		if _, err := connect(t, bad.Server(), good.Client("localhost")); (err == nil) != (name == "not for clients") {
			t.Errorf("%s: as a server %v", name, err)
		}
	}
	// Java accepts a certificate that is in the trust store itself, whatever its dates, and CAs
	// that have expired.
	former := tlsconftest.NewExpiredCA(t, "former")
	itself := endpoint(t, settings(former.KeyStore(t), former.TrustStore()))
	if _, err := connect(t, itself.Server(), itself.Client("former")); err != nil {
		t.Errorf("an expired certificate that is trusted itself: %v", err)
	}
	outlived := endpoint(t, settings(former.Issue(t, "broker", nil), former.TrustStore()))
	if _, err := connect(t, outlived.Server(), outlived.Client("localhost")); err != nil {
		t.Errorf("an expired CA: %v", err)
	}
	warned := endpoint(t, settings(ca.Issue(t, "broker", expired), ca.TrustStore())).Warnings()
	if len(warned) != 1 || !strings.Contains(warned[0], "CN=broker expired on ") {
		t.Errorf("warnings %q", warned)
	}
	if len(good.Warnings()) != 0 {
		t.Errorf("warnings %q", good.Warnings())
	}
}

func TestAnonymousWithoutCertificate(t *testing.T) {
	if p, err := endpoint(t, config.TLS{}).Principal(tls.ConnectionState{}); err != nil || p.String() != "User:ANONYMOUS" {
		t.Errorf("%v, %v", p, err)
	}
}

// A broker must be able to connect to one with its own settings.
func TestBrokersMustTrustThemselves(t *testing.T) {
	ca, other := tlsconftest.NewCA(t, "ca"), tlsconftest.NewCA(t, "other")
	keys := ca.Issue(t, "broker", nil)
	if _, err := tlsconf.New(settings(keys, ca.TrustStore()), true); err != nil {
		t.Error(err)
	}
	if _, err := tlsconf.New(settings(keys, other.TrustStore()), true); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("a broker that does not trust itself: %v", err)
	}
	if _, err := tlsconf.New(settings(config.Store{}, ca.TrustStore()), true); err == nil {
		t.Error("a broker without a certificate")
	}
	onlyServer := ca.Issue(t, "broker", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} })
	if _, err := tlsconf.New(settings(onlyServer, ca.TrustStore()), true); err == nil || !strings.Contains(err.Error(), "extended key usage") {
		t.Errorf("a certificate that is not for clients: %v", err)
	}
}

// These are Kafka's rules for new stores of a running listener.
func TestRenewalRules(t *testing.T) {
	ca, other := tlsconftest.NewCA(t, "ca"), tlsconftest.NewCA(t, "other")
	old := settings(ca.Issue(t, "Broker", nil), ca.TrustStore())
	more := func(c *x509.Certificate) { c.DNSNames = append(c.DNSNames, "more.example") }
	fewer := func(c *x509.Certificate) { c.IPAddresses = nil }
	for _, c := range []struct {
		name         string
		keys, trust  config.Store
		dn, san      bool
		errorMessage string
	}{
		{"another key", ca.Issue(t, "broker", more), old.TrustStore, false, false, ""},
		{"another subject", ca.Issue(t, "x", nil), old.TrustStore, false, false, "ssl.allow.dn.changes"},
		{"another subject, allowed", ca.Issue(t, "x", nil), old.TrustStore, true, false, ""},
		{"a name less", ca.Issue(t, "Broker", fewer), old.TrustStore, false, false, "ssl.allow.san.changes"},
		{"a name less, allowed", ca.Issue(t, "Broker", fewer), old.TrustStore, false, true, ""},
		{"no key store", config.Store{}, old.TrustStore, true, true, "cannot lose its key store"},
		{"another CA", other.Issue(t, "Broker", nil), other.TrustStore(), true, true, "could not connect to each other"},
		{"damaged", config.Store{Properties: "ssl.keystore", Type: "PEM", Certificates: "x", Key: "y"}, old.TrustStore, true, true, "ssl.keystore: the PEM text cannot be used"},
	} {
		before := old
		before.AllowDNChanges, before.AllowSANChanges = c.dn, c.san
		e, err := tlsconf.New(before, true)
		if err != nil {
			t.Fatal(err)
		}
		next := before
		next.KeyStore, next.TrustStore = c.keys, c.trust
		checked := e.Check(next)
		config := e.Server()
		changed, err := e.Reload(next)
		if (err == nil) != (c.errorMessage == "") || err != nil && !strings.Contains(err.Error(), c.errorMessage) || (checked == nil) != (err == nil) {
			t.Errorf("%s: %v, checked %v", c.name, err, checked)
		}
		if changed != (err == nil) || (e.Server() != config) != changed {
			t.Errorf("%s: changed %v, error %v", c.name, changed, err)
		}
	}
	e := endpoint(t, config.TLS{})
	if _, err := e.Reload(old); err == nil || !strings.Contains(err.Error(), "cannot get one") {
		t.Errorf("a key store for a listener without one: %v", err)
	}
}

// A reload compares the content of the files. Tools such as cp -p and rsync keep the modification time.
func TestRenewedFiles(t *testing.T) {
	ca := tlsconftest.NewCA(t, "ca")
	file := filepath.Join(t.TempDir(), "broker.pem")
	write := func(name string, change func(*x509.Certificate)) {
		s := ca.Issue(t, name, change)
		then := time.Unix(1e9, 0)
		if err := errors.Join(os.WriteFile(file, []byte(string(s.Key)+string(s.Certificates)), 0o600), os.Chtimes(file, then, then)); err != nil {
			t.Fatal(err)
		}
	}
	write("broker", nil)
	s := settings(config.Store{Properties: "ssl.keystore", Type: "PEM", Location: file}, ca.TrustStore())
	e := endpoint(t, s)
	reload := func(what string, wantChange bool, wantErr string) {
		t.Helper()
		before := e.Server()
		changed, err := e.Reload(s)
		expect(t, what, err, wantErr)
		if changed != wantChange || (e.Server() != before) != wantChange {
			t.Errorf("%s: changed %v", what, changed)
		}
	}
	expired := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
	reload("nothing has changed", false, "")
	write("other", nil)
	reload("a new subject", false, "ssl.allow.dn.changes")
	write("broker", nil)
	reload("a new certificate", true, "")
	write("broker", expired)
	reload("an expired certificate", false, "CN=broker expired on")
	write("broker", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(30 * time.Minute) })
	reload("a future certificate", false, "CN=broker is not valid before")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	reload("a missing file", false, "no such file")
	expect(t, "other settings while the file is missing", e.Check(s), "")

	write("broker", expired)
	e = endpoint(t, s)
	s.TrustStore = tlsconftest.NewCA(t, "other").TrustStore()
	reload("a new trust store beside an expired certificate", true, "")
}

func TestWarningAboutCertificateThatExpiresLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := tlsconftest.NewCA(t, "ca")
		e := endpoint(t, settings(ca.Issue(t, "broker", nil), config.Store{}))
		time.Sleep(2 * time.Hour)
		if w := e.Warnings(); len(w) != 1 || !strings.Contains(w[0], "CN=broker expired on") {
			t.Errorf("warnings %q", w)
		}
	})
}

// No broker can connect with the old stores any more, so they must not keep the new ones out.
func TestRenewalAfterExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := tlsconftest.NewCA(t, "ca")
		short := ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Minute) })
		e, err := tlsconf.New(settings(short, ca.TrustStore()), true)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		other := tlsconftest.NewCA(t, "other")
		if _, err := e.Reload(settings(other.Issue(t, "broker", nil), ca.TrustStore())); err == nil {
			t.Error("a certificate that the trust store refuses was accepted")
		}
		if changed, err := e.Reload(settings(ca.Issue(t, "broker", nil), ca.TrustStore())); !changed || err != nil {
			t.Errorf("changed %v and error %v, want the new certificate", changed, err)
		}
	})
}

func TestUnusableFiles(t *testing.T) {
	dir := t.TempDir()
	for location, want := range map[string]string{filepath.Join(dir, "none"): "no such file", dir: "it is not a file"} {
		_, err := tlsconf.New(config.TLS{KeyStore: config.Store{Properties: "ssl.keystore", Type: "JKS", Location: location, Password: "verysecret"}}, false)
		if err == nil || !strings.Contains(err.Error(), "ssl.keystore: "+location) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "verysecret") {
			t.Errorf("%s: %v", location, err)
		}
	}
}
