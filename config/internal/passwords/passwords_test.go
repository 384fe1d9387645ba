package passwords_test

import (
	"os"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config/internal/passwords"
)

func encoder(t *testing.T, cfg passwords.Config) *passwords.Encoder {
	t.Helper()
	if cfg.Cipher == "" {
		cfg.Cipher = "AES/CBC/PKCS5Padding"
	}
	cfg.KeyLength, cfg.Iterations = max(cfg.KeyLength, 128), 1024
	e, err := passwords.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// kafkasSecret is the secret of the passwords that kafkasPasswords returns.
const kafkasSecret = "the sëcret"

// kafkasPasswords returns passwords that Kafka 3.9.2 has encrypted. Each line has the password, a tab,
// and what Kafka made of it.
func kafkasPasswords(t testing.TB) []string {
	t.Helper()
	content, err := os.ReadFile("testdata/kafka-3.9.2.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSuffix(string(content), "\n"), "\n")
	if len(lines) != 12 {
		t.Fatalf("%d passwords", len(lines))
	}
	return lines
}

func TestKafkasPasswords(t *testing.T) {
	right, wrong := encoder(t, passwords.Config{Secret: kafkasSecret}), encoder(t, passwords.Config{Secret: "the secret"})
	for _, line := range kafkasPasswords(t) {
		password, encoded, _ := strings.Cut(line, "\t")
		if got, err := right.Decode(encoded); err != nil || got != password {
			t.Errorf("%q: got %q, %v", password, got, err)
		}
		if got, err := wrong.Decode(encoded); err == nil {
			t.Errorf("%q: got %q with a wrong secret", password, got)
		}
	}
}

func TestEncode(t *testing.T) {
	for _, cfg := range []passwords.Config{
		{Secret: "s"}, {Secret: "s", KeyFactory: "PBKDF2WithHmacSHA1", KeyLength: 256}, {Secret: "s", Cipher: "AES/GCM/NoPadding", KeyLength: 192},
	} {
		e := encoder(t, cfg)
		for _, password := range []string{"", "x", strings.Repeat("x", 16), "päss, wörd:😀"} {
			a, err := e.Encode(password)
			if err != nil {
				t.Fatal(err)
			}
			b, _ := e.Encode(password)
			if a == b || strings.Contains(a, "wörd") {
				t.Errorf("%+v: %s", cfg, a)
			}
			if got, err := encoder(t, passwords.Config{Secret: "s"}).Decode(a); err != nil || got != password {
				t.Errorf("%+v: %q became %q, %v", cfg, password, got, err)
			}
		}
	}
}

func TestErrors(t *testing.T) {
	for property, cfg := range map[string]passwords.Config{
		"password.encoder.cipher.algorithm":     {Secret: "s", Cipher: "AES/ECB/PKCS5Padding", KeyLength: 128},
		"password.encoder.key.length":           {Secret: "s", Cipher: "AES/CBC/PKCS5Padding", KeyLength: 56},
		"password.encoder.keyfactory.algorithm": {Secret: "s", Cipher: "AES/CBC/PKCS5Padding", KeyLength: 128, KeyFactory: "DES"},
		"password.encoder.iterations":           {Secret: "s", Cipher: "AES/CBC/PKCS5Padding", KeyLength: 128, Iterations: 1 << 30},
	} {
		if _, err := passwords.New(cfg); err == nil || !strings.Contains(err.Error(), property) {
			t.Errorf("%s: %v", property, err)
		}
	}
	e := encoder(t, passwords.Config{Secret: "s"})
	good, err := e.Encode("password")
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range [][2]string{
		{"iterations:1024", "iterations:2000000000"}, {"iterations:1024", "iterations:0"}, {"keyLength:128", "keyLength:-8"}, {"passwordLength:8", "passwordLength:7"},
		{"passwordLength:8", "passwordLength:x"}, {"cipherAlgorithm:AES/CBC", "cipherAlgorithm:AES/CTR"}, {"salt:", "pepper:"}, {"initializationVector:", "initializationVector:AAAA"},
		{"encryptedPassword:", "encryptedPassword:AAAA"}, {"keyFactoryAlgorithm:", "keyFactoryAlgorithm:x"}, {good, ""}, {good, "plain text"},
	} {
		bad := strings.Replace(good, change[0], change[1], 1)
		if got, err := e.Decode(bad); err == nil {
			t.Errorf("%s instead of %s: got %q", change[1], change[0], got)
		}
	}
}

func FuzzDecode(f *testing.F) {
	e, err := passwords.New(passwords.Config{Secret: kafkasSecret, Cipher: "AES/GCM/NoPadding", KeyLength: 128, Iterations: 1})
	if err != nil {
		f.Fatal(err)
	}
	for _, line := range kafkasPasswords(f) {
		_, encoded, _ := strings.Cut(line, "\t")
		f.Add(encoded)
	}
	good, err := e.Encode("password")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add("salt:AA==,iterations:1,keyLength:128,passwordLength:1,encryptedPassword:AA==,initializationVector:AA==,cipherAlgorithm:AES/CBC/PKCS5Padding,keyFactoryAlgorithm:PBKDF2WithHmacSHA1")
	f.Fuzz(func(t *testing.T, encoded string) {
		if strings.Contains(encoded, "iterations:") && !strings.Contains(encoded, "iterations:1,") && !strings.Contains(encoded, "iterations:1024,") {
			return // too slow
		}
		e.Decode(encoded) //nolint:errcheck // it must not panic
	})
}
