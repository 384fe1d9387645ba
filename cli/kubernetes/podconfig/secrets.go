package podconfig

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The Helm chart's values auth.secret and tls.secret name the two Secrets that are mounted into a broker's pod. A mounted
// Secret is a folder with one file for each key.

// BrokerUser is the SCRAM user of the brokers, and of the commands in their pods.
const BrokerUser = "broker"

// ReadUsers returns the passwords in the Secret auth.secret, by user. A line end after a password does not count.
func (d Dirs) ReadUsers() (map[string]string, error) {
	files, err := readSecret(d.users())
	if err != nil {
		return nil, err
	}
	users := map[string]string{}
	for name, content := range files {
		password := strings.TrimRight(content, "\r\n")
		if password == "" || !utf8.ValidString(password) || strings.ContainsFunc(password, unicode.IsControl) {
			return nil, fmt.Errorf("the password of %q in the Secret of auth.secret must be one line of UTF-8 text", name)
		}
		users[name] = password
	}
	if users[BrokerUser] == "" {
		return nil, fmt.Errorf("the Secret of auth.secret is missing, or has no key %q: "+
			"add it, with the password that the brokers use among themselves", BrokerUser)
	}
	return users, nil
}

// Certificate is the content of the Secret tls.secret, in PEM format.
type Certificate struct {
	KeyStore string // the key and its certificate chain
	CA       string
	Subject  string

	forClients bool // its extended key usage lets a client use it
}

// ReadCertificate returns the certificate of the Secret, if the pod's broker can use it.
func (p Pod) ReadCertificate() (Certificate, error) {
	files, err := readSecret(p.Dirs.tls())
	if err != nil {
		return Certificate{}, err
	}
	if files["tls.crt"] == "" || files["tls.key"] == "" || files["ca.crt"] == "" {
		return Certificate{}, errors.New("the Secret of tls.secret is missing, or needs the keys tls.crt, tls.key and ca.crt")
	}
	pair, err := tls.X509KeyPair([]byte(files["tls.crt"]), []byte(files["tls.key"]))
	if err != nil {
		return Certificate{}, fmt.Errorf("the Secret of tls.secret needs a certificate and its unencrypted key in PEM format: %w", err)
	}
	if err := pair.Leaf.VerifyHostname(p.Host()); err != nil {
		return Certificate{}, fmt.Errorf("the certificate in the Secret of tls.secret needs the name *.%s: %w", p.Spec.Domain, err)
	}
	usages := pair.Leaf.ExtKeyUsage
	// A certificate without extended key usages may be used for anything.
	forClients := len(usages) == 0 || slices.Contains(usages, x509.ExtKeyUsageClientAuth) || slices.Contains(usages, x509.ExtKeyUsageAny)
	// BROKER and INTERNAL are listeners of the chart. clientAuth is their property ssl.client.auth.
	needsClientCertificate := p.Spec.property("BROKER", clientAuth) == "required" || p.Spec.property("INTERNAL", clientAuth) == "required"
	if needsClientCertificate && !forClients {
		return Certificate{}, errors.New("the certificate in the Secret of tls.secret needs the extended key usage clientAuth, " +
			"because ssl.client.auth is required, and the brokers are clients of each other")
	}
	// Build a key store in Kafka's PEM format: the key as PKCS #8, whatever its form in the Secret, and then the chain.
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return Certificate{}, err
	}
	store := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	for _, der := range pair.Certificate {
		store = append(store, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return Certificate{KeyStore: string(store), CA: files["ca.crt"], Subject: pair.Leaf.Subject.String(), forClients: forClients}, nil
}

// WriteStores writes the files of the key store and the trust store, which the broker and the commands in its pod read.
func (d Dirs) WriteStores(c Certificate) error {
	keyErr := writeFile(d.keyStore(), []byte(c.KeyStore))
	trustErr := writeFile(d.trustStore(), []byte(c.CA))
	return errors.Join(keyErr, trustErr)
}

// readSecret returns the content of a mounted Secret by key, without byte order marks.
func readSecret(dir string) (map[string]string, error) {
	// The kubelet updates a Secret by pointing the link ..data to a new folder. Then it deletes the old folder, file by file.
	// So the keys are complete only if the link has not changed while they were read.
	link := filepath.Join(dir, "..data")
	for {
		before, err := os.Readlink(link)
		if errors.Is(err, fs.ErrNotExist) {
			return readFiles(dir) // a folder without the link is read directly
		} else if err != nil {
			return nil, err
		}
		files, err := readFiles(filepath.Join(dir, before))
		if after, _ := os.Readlink(link); after == before {
			return files, err
		}
	}
}

func readFiles(dir string) (map[string]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		files[entry.Name()] = strings.TrimPrefix(string(content), "\ufeff")
	}
	return files, nil
}
