package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"fmt"
	"hash"
	"math/big"
	"strings"
)

// Mechanism is a SCRAM mechanism. Its value is the number that Kafka's requests use.
type Mechanism int8

// The mechanisms that Kafka has.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

// Mechanisms are all mechanisms, in the order of their numbers.
var Mechanisms = [...]Mechanism{SHA256, SHA512}

const (
	// MinIterations is the smallest number of iterations with which clients and servers authenticate.
	MinIterations = 4096
	// MaxIterations is the largest number that AlterUserScramCredentials accepts. Kafka's tools for
	// ZooKeeper store larger ones.
	MaxIterations = 16384
)

// String returns the name of the mechanism, such as "SCRAM-SHA-512".
func (m Mechanism) String() string {
	switch m {
	case SHA256:
		return "SCRAM-SHA-256"
	case SHA512:
		return "SCRAM-SHA-512"
	}
	return fmt.Sprintf("unknown SCRAM mechanism %d", int8(m))
}

// ParseMechanism returns the mechanism with a name. The case of letters does not matter.
func ParseMechanism(name string) (Mechanism, error) {
	for _, m := range Mechanisms {
		if strings.EqualFold(strings.TrimSpace(name), m.String()) {
			return m, nil
		}
	}
	return 0, fmt.Errorf("%q is not a SCRAM mechanism: use %v or %v", name, SHA256, SHA512)
}

// Known reports whether m is one of Mechanisms.
func (m Mechanism) Known() bool { return m == SHA256 || m == SHA512 }

func (m Mechanism) newHash() hash.Hash {
	if m == SHA256 {
		return sha256.New()
	}
	return sha512.New()
}

func (m Mechanism) size() int {
	if m == SHA256 {
		return sha256.Size
	}
	return sha512.Size
}

func (m Mechanism) hmac(key []byte, text string) []byte {
	h := hmac.New(m.newHash, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

func (m Mechanism) hash(data []byte) []byte {
	h := m.newHash()
	h.Write(data)
	return h.Sum(nil)
}

// saltedPassword derives the key of a password. That takes most of the time of an exchange: about a millisecond for 4096
// iterations.
func (m Mechanism) saltedPassword(password string, salt []byte, iterations int) ([]byte, error) {
	return pbkdf2.Key(m.newHash, password, salt, iterations, m.size())
}

// xor returns a xor b. Both have the same length.
func xor(a, b []byte) []byte {
	out := make([]byte, len(a))
	subtle.XORBytes(out, a, b)
	return out
}

// randomText returns 130 random bits as digits and small letters, like Kafka's nonces and salts.
func randomText() string {
	var bits [17]byte
	rand.Read(bits[:]) // never fails
	return text130(bits[:])
}

// text130 takes 17 bytes, which are 136 bits. It returns the first 130 bits as a number in base 36: digits and small letters.
func text130(bits []byte) string {
	const excessBits = 17*8 - 130
	n := new(big.Int).SetBytes(bits)
	return n.Rsh(n, excessBits).Text(36)
}
