package keystore

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"fmt"
	"hash"
)

// This file decrypts the parts of a key store that a password protects. The store names the scheme by an object identifier (OID),
// and the tables below map OIDs to implementations. Each scheme derives a key from the password and a salt. Most repeat a hash for
// many iterations, to make guessing slow.

// maxIterations is Java's limit. A file with more would only keep the broker busy. It is a variable so that tests can lower it.
var maxIterations = 5_000_000

func checkIterations(n int) error {
	if n < 1 || n > maxIterations {
		return fmt.Errorf("it derives keys with %d iterations; 1 to %d are supported", n, maxIterations)
	}
	return nil
}

// hashes maps OIDs to hash functions. The first seven are the OIDs of the plain digests, and the others those of their HMACs.
var hashes = map[string]func() hash.Hash{
	"1.3.14.3.2.26":          sha1.New,
	"2.16.840.1.101.3.4.2.4": sha256.New224,
	"2.16.840.1.101.3.4.2.1": sha256.New,
	"2.16.840.1.101.3.4.2.2": sha512.New384,
	"2.16.840.1.101.3.4.2.3": sha512.New,
	"2.16.840.1.101.3.4.2.5": sha512.New512_224,
	"2.16.840.1.101.3.4.2.6": sha512.New512_256,
	"1.2.840.113549.2.7":     sha1.New,
	"1.2.840.113549.2.8":     sha256.New224,
	"1.2.840.113549.2.9":     sha256.New,
	"1.2.840.113549.2.10":    sha512.New384,
	"1.2.840.113549.2.11":    sha512.New,
	"1.2.840.113549.2.12":    sha512.New512_224,
	"1.2.840.113549.2.13":    sha512.New512_256,
}

type blockCipher struct {
	keySize, blockSize int
	new                func(key []byte) (cipher.Block, error)
}

var tripleDES = blockCipher{keySize: 24, blockSize: des.BlockSize, new: des.NewTripleDESCipher}

// pkcs12Ciphers are the algorithms of PKCS #12 itself, all with SHA-1. Java 8 and OpenSSL 1 write
// them.
var pkcs12Ciphers = map[string]blockCipher{
	"1.2.840.113549.1.12.1.3": tripleDES,
	"1.2.840.113549.1.12.1.5": {keySize: 16, blockSize: rc2BlockSize, new: newRC2},
	"1.2.840.113549.1.12.1.6": {keySize: 5, blockSize: rc2BlockSize, new: newRC2},
}

// pbes2Ciphers are the ciphers of PBES2 (RFC 8018).
var pbes2Ciphers = map[string]blockCipher{
	"2.16.840.1.101.3.4.1.2":  {keySize: 16, blockSize: aes.BlockSize, new: aes.NewCipher},
	"2.16.840.1.101.3.4.1.22": {keySize: 24, blockSize: aes.BlockSize, new: aes.NewCipher},
	"2.16.840.1.101.3.4.1.42": {keySize: 32, blockSize: aes.BlockSize, new: aes.NewCipher},
	"1.2.840.113549.3.7":      tripleDES,
}

const (
	oidJKSKey    = "1.3.6.1.4.1.42.2.17.1.1" // the scheme of Java's own format, JKS
	oidMD5AndDES = "1.2.840.113549.1.5.3"    // the default of openssl pkcs8 before OpenSSL 1.1
	oidPBES2     = "1.2.840.113549.1.5.13"
	oidPBKDF2    = "1.2.840.113549.1.5.12"
)

// decrypt decrypts data with a password. A wrong password usually gives ErrPassword. But most schemes notice it only by invalid
// padding, so it can also give garbage without an error.
func decrypt(algorithm pkix.AlgorithmIdentifier, data []byte, password string) ([]byte, error) {
	name := algorithm.Algorithm.String()
	switch name {
	case oidJKSKey:
		return decryptJKS(data, password)
	case oidPBES2:
		return decryptPBES2(algorithm.Parameters.FullBytes, data, password)
	case oidMD5AndDES:
		return decryptPBES1(algorithm.Parameters.FullBytes, data, password)
	}
	if c, known := pkcs12Ciphers[name]; known {
		return decryptPKCS12(c, algorithm.Parameters.FullBytes, data, password)
	}
	return nil, unsupported(name)
}

func unsupported(algorithm string) error {
	return fmt.Errorf("the algorithm %s is not supported: write the file again with keytool or openssl", algorithm)
}

// pbeParameters are the parameters of the older schemes of password-based encryption: those of PKCS #12, and oidMD5AndDES.
type pbeParameters struct {
	Salt       []byte
	Iterations int
}

func parsePBEParameters(parameters []byte) (p pbeParameters, err error) {
	if err := unmarshal(parameters, &p); err != nil {
		return p, err
	}
	return p, checkIterations(p.Iterations)
}

func decryptPBES1(parameters, data []byte, password string) ([]byte, error) {
	p, err := parsePBEParameters(parameters)
	if err != nil {
		return nil, err
	}
	derived := md5.Sum(append([]byte(password), p.Salt...))
	for range p.Iterations - 1 {
		derived = md5.Sum(derived[:])
	}
	key, iv := derived[:8], derived[8:]
	return decryptCBC(blockCipher{keySize: 8, blockSize: des.BlockSize, new: des.NewCipher}, key, iv, data)
}

func decryptPKCS12(c blockCipher, parameters, data []byte, password string) ([]byte, error) {
	p, err := parsePBEParameters(parameters)
	if err != nil {
		return nil, err
	}
	const forKey, forIV = 1, 2 // the purposes for deriveKey
	secret := bmpString(password)
	key := deriveKey(sha1.New, forKey, secret, p.Salt, p.Iterations, c.keySize)
	iv := deriveKey(sha1.New, forIV, secret, p.Salt, p.Iterations, c.blockSize)
	return decryptCBC(c, key, iv, data)
}

// decryptPBES2 decrypts with the scheme PBES2. Its parameters name the function that derives the key, and the cipher.
func decryptPBES2(parameters, data []byte, password string) ([]byte, error) {
	var p struct{ Derivation, Encryption pkix.AlgorithmIdentifier }
	if err := unmarshal(parameters, &p); err != nil {
		return nil, err
	}
	if name := p.Derivation.Algorithm.String(); name != oidPBKDF2 {
		return nil, unsupported(name)
	}
	var d struct {
		Salt       []byte
		Iterations int
		KeySize    int                      `asn1:"optional"`
		PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
	}
	if err := unmarshal(p.Derivation.Parameters.FullBytes, &d); err != nil {
		return nil, err
	}
	if err := checkIterations(d.Iterations); err != nil {
		return nil, err
	}
	prf := sha1.New // the hash of PBKDF2's pseudorandom function; SHA-1 is the default
	if len(d.PRF.Algorithm) > 0 {
		prf = hashes[d.PRF.Algorithm.String()]
		if prf == nil {
			return nil, unsupported(d.PRF.Algorithm.String())
		}
	}
	c, known := pbes2Ciphers[p.Encryption.Algorithm.String()]
	if !known {
		return nil, unsupported(p.Encryption.Algorithm.String())
	}
	key, err := pbkdf2.Key(prf, password, d.Salt, d.Iterations, c.keySize)
	if err != nil {
		return nil, err
	}
	var iv []byte
	if err := unmarshal(p.Encryption.Parameters.FullBytes, &iv); err != nil {
		return nil, err
	}
	return decryptCBC(c, key, iv, data)
}

// decryptCBC decrypts data and removes the padding, which is n bytes of the value n. Invalid padding indicates a wrong password.
func decryptCBC(c blockCipher, key, iv, data []byte) ([]byte, error) {
	if len(iv) != c.blockSize || len(data) == 0 || len(data)%c.blockSize != 0 {
		return nil, errEndsEarly
	}
	b, err := c.new(key)
	if err != nil {
		return nil, err
	}
	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(b, iv).CryptBlocks(plain, data)
	padding := int(plain[len(plain)-1])
	if padding < 1 || padding > c.blockSize || !bytes.HasSuffix(plain, bytes.Repeat([]byte{byte(padding)}, padding)) {
		return nil, ErrPassword
	}
	return plain[:len(plain)-padding], nil
}
