package objects

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestKeyFiles(t *testing.T) {
	public, private := string(must(os.ReadFile("testdata/public.pem"))), string(must(os.ReadFile("testdata/private.pem")))
	key, small := inMemory(settingsOf("encrypted")).keyPairs["first"], must(rsa.GenerateKey(rand.Reader, 1024))
	block := func(label string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
	}
	publicOf := func(k *rsa.PrivateKey) string {
		return block("RSA PUBLIC KEY", x509.MarshalPKCS1PublicKey(&k.PublicKey))
	}
	privateOf := func(k *rsa.PrivateKey) string { return block("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(k)) }
	for name, c := range map[string]struct{ public, private, want string }{
		"BOM and CRLF":   {"\ufeff" + public, "\ufeff" + strings.ReplaceAll(private, "\n", "\r\n"), ""},
		"UTF-16":         {"\xff\xfe" + strings.Join(strings.Split(public, ""), "\x00") + "\x00", private, ""},
		"indented":       {strings.TrimSpace(public), strings.ReplaceAll("comment\n"+private, "\n", " \n  "), ""},
		"one file":       {private + public, public + private, ""},
		"PKCS #1":        {publicOf(key), privateOf(key), ""},
		"swapped":        {private, public, "public.pem: there is no complete PEM block"},
		"cut":            {public, private[:500], "private.pem: there is no complete PEM block"},
		"DER":            {public, string(x509.MarshalPKCS1PrivateKey(key)), "PEM block"},
		"mismatched":     {publicOf(small), private, "does not belong"},
		"small":          {publicOf(small), privateOf(small), "2048 bits"},
		"password":       {public, block("ENCRYPTED PRIVATE KEY", []byte{1}), "has a password"},
		"elliptic curve": {public, block("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, 32))))), "no valid RSA key"},
	} {
		disk := vfstest.NewMem()
		check(errors.Join(vfs.WriteFile(disk, "/public.pem", []byte(c.public), false), vfs.WriteFile(disk, "/private.pem", []byte(c.private), false)))
		_, err := New(nil, remoteconfig.Objects{KeyPairs: map[string]remoteconfig.KeyPair{"a": {PublicKeyFile: "/public.pem", PrivateKeyFile: "/private.pem"}}}, disk)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestInvalidSettings(t *testing.T) {
	for want, settings := range map[string]remoteconfig.Objects{
		"encryption.key.pair.id": {KeyPairID: "missing"},
		"colon":                  {KeyPairs: map[string]remoteconfig.KeyPair{"a:b": {}}},
		"chunk.size":             {Compress: true, ChunkBytes: maxChunkBytes + 1},
		"custom.metadata":        {CustomFields: []string{"SIZE"}},
	} {
		if _, err := New(nil, settings, vfs.OS()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestOldSegmentsNeedOnlyTheirKeyPair(t *testing.T) {
	segment, files := sample()
	settings := settingsOf("encrypted")
	settings.KeyPairID = ""
	wantFiles(t, inFolder("testdata/plugin", settings), segment, files)

	settings.KeyPairs = nil
	s := inFolder("testdata/plugin", settings)
	if _, err := s.OpenLog(t.Context(), segment, must(s.Manifest(t.Context(), segment)), 0, 1); !errors.Is(err, ErrUnknownKeyPair) {
		t.Errorf("got %v", err)
	}
}
