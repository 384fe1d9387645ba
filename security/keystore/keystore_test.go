package keystore_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/gracchus-mq/gracchus/security/keystore"
)

func file(tb testing.TB, name string) []byte {
	tb.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		tb.Fatal(err)
	}
	return content
}

// describe returns the entries as "alias key: certificate < issuer".
func describe(store keystore.Store) string {
	var all []string
	for _, e := range store.Entries {
		kind := "trusted"
		if e.Key != nil {
			kind = "key"
		}
		var chain []string
		for _, c := range e.Chain {
			chain = append(chain, c.Subject.CommonName)
		}
		all = append(all, e.Alias+" "+kind+": "+strings.Join(chain, " < "))
	}
	return strings.Join(all, ", ")
}

var (
	both     = keystore.Passwords{Store: "storepass", Key: "keypass"}
	onlyKey  = keystore.Passwords{Key: "keypass"}
	onlyOne  = keystore.Passwords{Store: "storepass"}
	wrong    = keystore.Passwords{Store: "verywrong"}
	wrongKey = keystore.Passwords{Store: "storepass", Key: "verywrong"}
)

func TestKeyStores(t *testing.T) {
	for _, c := range []struct {
		name      string
		format    keystore.Format
		passwords keystore.Passwords
		want      string
	}{
		{"plain.pem", keystore.PEM, keystore.Passwords{}, "kafka key: broker < authority"},
		{"plain.pem", keystore.Any, onlyOne, "kafka key: broker < authority"},
		{"encrypted.pem", keystore.PEM, onlyKey, "kafka key: broker < authority"},
		{"encrypted-md5.pem", keystore.PEM, onlyKey, "kafka key: broker"},
		{"empty-password.pem", keystore.PEM, onlyOne, "kafka key: broker < authority"},
		{"ec.pem", keystore.PEM, onlyKey, "kafka key: broker"},
		{"openssl.p12", keystore.Binary, onlyOne, "broker key: broker < authority"},
		{"openssl-legacy.p12", keystore.Binary, onlyOne, "broker key: broker < authority"},
		{"bouncycastle.p12", keystore.Binary, onlyOne, "broker key: broker < authority"}, // in BER
		{"empty-password.p12", keystore.Binary, keystore.Passwords{}, "broker key: broker < authority"},
		{"empty-password-legacy.p12", keystore.Binary, keystore.Passwords{}, "broker key: broker < authority"},
		{"java.p12", keystore.Binary, onlyOne, "authority trusted: authority, broker key: broker < authority"},
		{"java8.p12", keystore.Binary, onlyOne, "authority trusted: authority, broker key: broker < authority"},
		{"java.jks", keystore.Binary, both, "authority trusted: authority, broker key: broker < authority"},
		{"java.jks", keystore.Any, onlyKey, "authority trusted: authority, broker key: broker < authority"},
	} {
		store, err := keystore.Keys(file(t, c.name), c.format, c.passwords)
		if got := describe(store); err != nil || got != c.want {
			t.Errorf("%s: %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

// As in Java, a trust store may have keys, and it may be read without its password.
func TestTrustStores(t *testing.T) {
	for _, c := range []struct {
		name     string
		format   keystore.Format
		password string
		want     string
	}{
		{"ca.pem", keystore.PEM, "", "kafka0 trusted: authority"},
		{"encrypted.pem", keystore.PEM, "", "kafka0 trusted: broker, kafka1 trusted: authority"},
		{"negative.pem", keystore.PEM, "", "kafka0 trusted: old"}, // its serial number is -5
		{"ca.der", keystore.PEM, "", "kafka0 trusted: authority"},
		{"ca.der", keystore.Binary, "storepass", "kafka0 trusted: authority"},
		{"bouncycastle.p12", keystore.Binary, "storepass", "broker trusted: broker"},
		{"trust.p12", keystore.Binary, "storepass", "authority trusted: authority"},
		{"trust.jks", keystore.Binary, "storepass", "authority trusted: authority"},
		{"trust.jks", keystore.Binary, "", "authority trusted: authority"},
		{"java.jks", keystore.Binary, "", "authority trusted: authority, broker trusted: broker"},
		{"java.p12", keystore.Binary, "storepass", "authority trusted: authority, broker trusted: broker"},
		{"java8.p12", keystore.Binary, "storepass", "authority trusted: authority, broker trusted: broker"},
	} {
		store, err := keystore.Trusted(file(t, c.name), c.format, c.password)
		if got := describe(store); err != nil || got != c.want {
			t.Errorf("%s: %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

func TestErrors(t *testing.T) {
	plain := string(file(t, "plain.pem"))
	key := plain[strings.Index(plain, "-----BEGIN PRIVATE KEY"):]
	key = key[:strings.Index(key, "-----BEGIN CERT")]
	for _, c := range []struct {
		name      string
		content   []byte
		format    keystore.Format
		passwords keystore.Passwords
		contains  string
	}{
		{"java.p12", nil, keystore.Binary, wrong, keystore.ErrPassword.Error()},
		{"java8.p12", nil, keystore.Binary, wrong, keystore.ErrPassword.Error()},
		{"java.jks", nil, keystore.Binary, wrong, keystore.ErrPassword.Error()},
		{"java.jks", nil, keystore.Binary, onlyOne, `entry "broker": the password of the private key is wrong`},
		{"java.p12", nil, keystore.Binary, wrongKey, `entry "broker": the password of the private key is wrong`},
		{"encrypted.pem", nil, keystore.PEM, wrong, "the password of the private key is wrong"},
		{"encrypted.pem", nil, keystore.PEM, keystore.Passwords{}, "its password is not set"},
		{"openssl.p12", nil, keystore.Binary, keystore.Passwords{}, "its password is not set"},
		{"bouncycastle.p12", nil, keystore.Binary, wrong, keystore.ErrPassword.Error()},
		{"cut BER", file(t, "bouncycastle.p12")[:1100], keystore.Binary, onlyOne, "damaged"},
		{"nested BER", bytes.Repeat([]byte{0x30, 0x80}, 1<<20), keystore.Binary, onlyOne, "damaged"},
		{"ca.der", nil, keystore.PEM, onlyOne, "a certificate in DER format, without a private key"},
		{"ca.der", nil, keystore.Binary, onlyOne, "a certificate in DER format, without a private key"},
		{"ca.p7b", nil, keystore.PEM, onlyOne, "openssl pkcs7"},
		{"key.der", nil, keystore.Binary, onlyOne, "neither a PKCS12 file nor a certificate"},
		{"java.jceks", nil, keystore.Binary, both, "JCEKS"},
		{"trust.p12", nil, keystore.Binary, onlyOne, "it has no private key"},
		{"trust.jks", nil, keystore.Binary, onlyOne, "it has no private key"},
		{"ca.pem", nil, keystore.PEM, onlyOne, "it has no private key"},
		{"ca.pem", nil, keystore.Binary, onlyOne, "set the store's type to PEM"},
		{"java.p12", nil, keystore.PEM, onlyOne, "set the store's type to PKCS12"},
		{"java.jks", nil, keystore.PEM, onlyOne, "set the store's type to JKS"},
		{"empty", []byte{}, keystore.Any, onlyOne, "empty"},
		{"text", []byte("hello"), keystore.PEM, onlyOne, "no certificate"},
		{"two keys", []byte(plain + key), keystore.PEM, onlyOne, "more than one private key"},
		{"foreign key", []byte(key + string(file(t, "ca.pem"))), keystore.PEM, onlyOne, "none of its certificates belongs to the private key"},
		{"cut", []byte(plain[:len(plain)-40]), keystore.PEM, onlyOne, "has no end"},
		{"damaged", []byte(strings.Replace(plain, "MII", "M*I", 1)), keystore.PEM, onlyOne, "the text is damaged"},
		{"too many iterations", bytes.ReplaceAll(file(t, "java.p12"), []byte{2, 2, 0x27, 0x10}, []byte{2, 2, 0x80, 0}), keystore.Binary, onlyOne, "iterations"},
		{"cut JKS", file(t, "java.jks")[:300], keystore.Binary, onlyKey, "ends too early"},
	} {
		if c.content == nil {
			c.content = file(t, c.name)
		}
		_, err := keystore.Keys(c.content, c.format, c.passwords)
		if err == nil || !strings.Contains(err.Error(), c.contains) || strings.Contains(err.Error(), "verywrong") || strings.Contains(err.Error(), "asn1:") {
			t.Errorf("%s: %v, want …%s…", c.name, err, c.contains)
		}
	}
	if _, err := keystore.Trusted(file(t, "trust.jks"), keystore.Binary, "verywrong"); !errors.Is(err, keystore.ErrPassword) {
		t.Errorf("a trust store with a wrong password: %v", err)
	}
	if _, err := keystore.Trusted(file(t, "unmarked.p12"), keystore.Binary, "storepass"); err == nil || !strings.Contains(err.Error(), "no trusted certificate") {
		t.Errorf("certificates that Java does not trust: %v", err)
	}
}

// In a properties file, PEM text is often on one line. Editors and shells of Windows write other line
// ends, marks and encodings.
func TestPEMAsPeopleHaveIt(t *testing.T) {
	plain := string(file(t, "plain.pem"))
	wide := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(plain)) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for name, content := range map[string][]byte{
		"one line":        []byte(strings.ReplaceAll(plain, "\n", " ")),
		"a digit first":   []byte("0 s:CN=broker\n" + plain),
		"CRLF":            []byte(strings.ReplaceAll(plain, "\n", "\r\n")),
		"UTF-8 with mark": append([]byte{0xef, 0xbb, 0xbf}, plain...),
		"UTF-16":          wide,
		"headers":         []byte(strings.ReplaceAll(plain, "-----BEGIN CERTIFICATE-----\n", "-----BEGIN CERTIFICATE-----\nComment: x\n\n")),
		"inline":          keystore.Inline(plain[strings.Index(plain, "-----BEGIN PRIVATE"):], string(file(t, "ca.pem"))),
	} {
		store, err := keystore.Keys(content, keystore.PEM, keystore.Passwords{})
		if got := describe(store); err != nil || got != "kafka key: broker < authority" {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// A damaged store gives an error, and never takes more memory or time than its size justifies.
func FuzzParse(f *testing.F) {
	names, err := filepath.Glob("testdata/*.*")
	if err != nil || len(names) < 10 {
		f.Fatalf("%d files, %v", len(names), err)
	}
	for _, name := range names {
		f.Add(file(f, filepath.Base(name)))
	}
	keystore.SetMaxIterations(10_000) // keytool's number
	f.Fuzz(func(t *testing.T, content []byte) {
		keys, err := keystore.Keys(content, keystore.Any, both)
		if err == nil && !slices.ContainsFunc(keys.Entries, func(e keystore.Entry) bool { return e.Key != nil }) {
			t.Error("a key store without a key")
		}
		trusted, err := keystore.Trusted(content, keystore.Any, "")
		if err == nil && len(trusted.Entries) == 0 {
			t.Error("a trust store without a certificate")
		}
		for _, e := range slices.Concat(keys.Entries, trusted.Entries) {
			if len(e.Chain) == 0 || !bytes.Contains(content, e.Chain[0].Raw) && len(content) < len(e.Chain[0].Raw) {
				t.Errorf("entry %q has a certificate that is not in the file", e.Alias)
			}
		}
	})
}
