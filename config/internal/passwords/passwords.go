// Package passwords encrypts the passwords among the dynamic configurations in ZooKeeper, as Kafka's
// PasswordEncoder does. Gracchus and Kafka read each other's passwords if they have the same
// password.encoder.secret.
//
// An encrypted value includes its parameters, as name:value separated by commas. It can therefore
// be read after the settings have changed.
package passwords

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Config has the settings for new values. Reading needs only the secret.
type Config struct {
	Secret     string // password.encoder.secret
	KeyFactory string // password.encoder.keyfactory.algorithm; "" is PBKDF2WithHmacSHA512
	Cipher     string // password.encoder.cipher.algorithm
	KeyLength  int    // password.encoder.key.length, in bits
	Iterations int    // password.encoder.iterations
}

// Encoder encrypts and decrypts passwords. It is safe for concurrent use.
type Encoder struct{ cfg Config }

const (
	cbc = "AES/CBC/PKCS5Padding"
	gcm = "AES/GCM/NoPadding"
)

// hashes are the key derivations that Java knows.
var hashes = map[string]func() hash.Hash{
	"PBKDF2WithHmacSHA1":   sha1.New,
	"PBKDF2WithHmacSHA224": sha256.New224,
	"PBKDF2WithHmacSHA256": sha256.New,
	"PBKDF2WithHmacSHA384": sha512.New384,
	"PBKDF2WithHmacSHA512": sha512.New,
}

// maxIterations keeps the derivation of a key within a few seconds, even for a value that somebody else has written.
const maxIterations = 1 << 23

// New checks the settings. The error names the property that is wrong.
func New(cfg Config) (*Encoder, error) {
	cfg.KeyFactory = cmp.Or(cfg.KeyFactory, "PBKDF2WithHmacSHA512")
	switch {
	case hashes[cfg.KeyFactory] == nil:
		return nil, fmt.Errorf("password.encoder.keyfactory.algorithm: %q is not accepted; it takes PBKDF2WithHmacSHA1, "+
			"SHA224, SHA256, SHA384 or SHA512", cfg.KeyFactory)
	case cfg.Cipher != cbc && cfg.Cipher != gcm:
		return nil, fmt.Errorf("password.encoder.cipher.algorithm: %q is not accepted; it takes %s or %s", cfg.Cipher, cbc, gcm)
	case !isKeyLength(cfg.KeyLength):
		return nil, fmt.Errorf("password.encoder.key.length: %d is not accepted; it takes 128, 192 or 256", cfg.KeyLength)
	case cfg.Iterations > maxIterations:
		return nil, fmt.Errorf("password.encoder.iterations: %d is not accepted; it takes at most %d", cfg.Iterations, maxIterations)
	}
	return &Encoder{cfg}, nil
}

func isKeyLength(bits int) bool { return bits == 128 || bits == 192 || bits == 256 }

// Encode encrypts a password.
func (e *Encoder) Encode(password string) (string, error) {
	v := value{
		keyFactory: e.cfg.KeyFactory,
		cipher:     e.cfg.Cipher,
		keyLength:  e.cfg.KeyLength,
		iterations: e.cfg.Iterations,
		salt:       make([]byte, 256),
		iv:         make([]byte, aes.BlockSize),
		tagBits:    128,
		length:     javaLength(password),
	}
	if v.cipher == gcm {
		v.iv = v.iv[:12] // the standard size of a GCM nonce
	}
	rand.Read(v.salt) // never fails
	rand.Read(v.iv)
	block, err := v.block(e.cfg.Secret)
	if err != nil {
		return "", err
	}
	if v.cipher == gcm {
		aead, err := v.gcm(block)
		if err != nil {
			return "", err
		}
		v.encrypted = aead.Seal(nil, v.iv, []byte(password), nil)
		return v.String(), nil
	}
	// CBC needs whole blocks. PKCS #5 padding adds n bytes with the value n, and at least one.
	padding := aes.BlockSize - len(password)%aes.BlockSize
	v.encrypted = append([]byte(password), strings.Repeat(string(rune(padding)), padding)...)
	cipher.NewCBCEncrypter(block, v.iv).CryptBlocks(v.encrypted, v.encrypted)
	return v.String(), nil
}

// errSecret is returned if the password cannot be decrypted.
var errSecret = errors.New("the password was encrypted with another secret, or has been changed")

// Decode decrypts a password. Its error shows no part of the value.
func (e *Encoder) Decode(encoded string) (string, error) {
	v, err := parse(encoded)
	if err != nil {
		return "", err
	}
	block, err := v.block(e.cfg.Secret)
	if err != nil {
		return "", err
	}
	decrypt := v.decryptCBC
	if v.cipher == gcm {
		decrypt = v.decryptGCM
	}
	plain, err := decrypt(block)
	if err != nil {
		return "", err
	}
	// A wrong secret passes the test of the padding once in 256 times, so check the encoding and the stored length too.
	if !utf8.Valid(plain) || javaLength(string(plain)) != v.length {
		return "", errSecret
	}
	return string(plain), nil
}

func (v *value) decryptGCM(block cipher.Block) ([]byte, error) {
	aead, err := v.gcm(block)
	if err != nil {
		return nil, err
	}
	plain, err := aead.Open(nil, v.iv, v.encrypted, nil)
	if err != nil {
		return nil, errSecret
	}
	return plain, nil
}

func (v *value) decryptCBC(block cipher.Block) ([]byte, error) {
	if len(v.iv) != aes.BlockSize || len(v.encrypted) == 0 || len(v.encrypted)%aes.BlockSize != 0 {
		return nil, errors.New("the encrypted password has a wrong length")
	}
	plain := make([]byte, len(v.encrypted))
	cipher.NewCBCDecrypter(block, v.iv).CryptBlocks(plain, v.encrypted)
	padding := int(plain[len(plain)-1]) // the padding must be n bytes with the value n
	if padding == 0 || padding > aes.BlockSize {
		return nil, errSecret
	}
	if !strings.HasSuffix(string(plain), strings.Repeat(string(rune(padding)), padding)) {
		return nil, errSecret
	}
	return plain[:len(plain)-padding], nil
}

// javaLength returns the length that Java's String has, which counts UTF-16 code units.
func javaLength(s string) int { return len(utf16.Encode([]rune(s))) }

// value is an encrypted password with its parameters.
type value struct {
	keyFactory, cipher            string
	keyLength, iterations, length int // length is the javaLength of the password
	tagBits                       int // for GCM
	salt, iv, encrypted           []byte
}

func (v *value) String() string {
	text := func(b []byte) string { return base64.StdEncoding.EncodeToString(b) }
	fields := []string{
		"keyFactoryAlgorithm:" + v.keyFactory, "cipherAlgorithm:" + v.cipher, "keyLength:" + strconv.Itoa(v.keyLength),
		"salt:" + text(v.salt), "iterations:" + strconv.Itoa(v.iterations), "encryptedPassword:" + text(v.encrypted),
		"passwordLength:" + strconv.Itoa(v.length), "initializationVector:" + text(v.iv),
	}
	if v.cipher == gcm {
		fields = append(fields, "authenticationTagLength:"+strconv.Itoa(v.tagBits))
	}
	return strings.Join(fields, ",")
}

func parse(encoded string) (*value, error) {
	fields := map[string]string{}
	for item := range strings.SplitSeq(encoded, ",") {
		name, text, ok := strings.Cut(strings.TrimSpace(item), ":")
		if !ok {
			return nil, errors.New("it is not an encrypted password: a part has no name")
		}
		fields[strings.TrimSpace(name)] = strings.TrimSpace(text)
	}
	v := &value{keyFactory: fields["keyFactoryAlgorithm"], cipher: fields["cipherAlgorithm"], tagBits: 128}
	numbers := map[string]*int{
		"keyLength":               &v.keyLength,
		"iterations":              &v.iterations,
		"passwordLength":          &v.length,
		"authenticationTagLength": &v.tagBits,
	}
	for name, number := range numbers {
		text, given := fields[name]
		if !given && name == "authenticationTagLength" { // only GCM has it
			continue
		}
		n, err := strconv.Atoi(text)
		if err != nil {
			return nil, fmt.Errorf("it is not an encrypted password: %s is missing or not a number", name)
		}
		*number = n
	}
	for name, bytes := range map[string]*[]byte{"salt": &v.salt, "initializationVector": &v.iv, "encryptedPassword": &v.encrypted} {
		b, err := base64.StdEncoding.DecodeString(fields[name])
		if err != nil || fields[name] == "" {
			return nil, fmt.Errorf("it is not an encrypted password: %s is missing or not base64", name)
		}
		*bytes = b
	}
	switch {
	case hashes[v.keyFactory] == nil:
		return nil, errors.New("its keyFactoryAlgorithm is not known")
	case v.cipher != cbc && v.cipher != gcm:
		return nil, fmt.Errorf("its cipherAlgorithm is not supported, only %s and %s", cbc, gcm)
	case !isKeyLength(v.keyLength):
		return nil, errors.New("its keyLength is not 128, 192 or 256")
	case v.iterations < 1 || v.iterations > maxIterations:
		return nil, fmt.Errorf("its iterations are not from 1 to %d", maxIterations)
	}
	return v, nil
}

// block returns AES with the key of the value.
func (v *value) block(secret string) (cipher.Block, error) {
	key, err := pbkdf2.Key(hashes[v.keyFactory], secret, v.salt, v.iterations, v.keyLength/8)
	if err != nil {
		return nil, fmt.Errorf("derive a key: %w", err)
	}
	return aes.NewCipher(key)
}

// gcm returns GCM with the value's sizes. Go lets either the tag (128 bits) or the nonce (12 bytes) differ from its standard
// size, but not both.
func (v *value) gcm(block cipher.Block) (cipher.AEAD, error) {
	switch {
	case len(v.iv) == 12 && v.tagBits%8 == 0:
		return cipher.NewGCMWithTagSize(block, v.tagBits/8) // refuses sizes that are not allowed
	case len(v.iv) > 0 && v.tagBits == 128:
		return cipher.NewGCMWithNonceSize(block, len(v.iv))
	}
	return nil, errors.New("its initializationVector and authenticationTagLength are not supported together")
}
