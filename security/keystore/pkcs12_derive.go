package keystore

import (
	"bytes"
	"hash"
	"slices"
)

// deriveKey derives size bytes from a password, as in RFC 7292, appendix B.2. purpose is 1 for a key, 2 for an initialization vector
// and 3 for a MAC. Each round hashes the purpose, the salt and the password for the given iterations, and yields one digest. If that
// is not enough, the digest is mixed into the input for another round.
func deriveKey(newHash func() hash.Hash, purpose byte, password, salt []byte, iterations, size int) []byte {
	h := newHash()
	block := h.BlockSize()
	diversifier := bytes.Repeat([]byte{purpose}, block)
	input := append(repeat(salt, block), repeat(password, block)...)
	var key []byte
	for {
		h.Reset()
		h.Write(diversifier)
		h.Write(input)
		sum := h.Sum(nil)
		for range iterations - 1 {
			h.Reset()
			h.Write(sum)
			sum = h.Sum(sum[:0])
		}
		key = append(key, sum...)
		if len(key) >= size {
			return key[:size]
		}
		addend := repeat(sum, block)[:block]
		for number := range slices.Chunk(input, block) {
			addPlusOne(number, addend)
		}
	}
}

// addPlusOne adds addend + 1 to number, and ignores an overflow. Both are big-endian, and have the same length.
func addPlusOne(number, addend []byte) {
	carry := 1
	for i := len(number) - 1; i >= 0; i-- {
		carry += int(number[i]) + int(addend[i])
		number[i] = byte(carry)
		carry >>= 8
	}
}

// repeat repeats b until it fills whole blocks.
func repeat(b []byte, block int) []byte {
	if len(b) == 0 {
		return nil
	}
	size := (len(b) + block - 1) / block * block
	return bytes.Repeat(b, size/len(b)+1)[:size]
}

// bmpString returns a password as PKCS #12 uses it: in big-endian UTF-16, with a zero character at the end.
func bmpString(password string) []byte { return append(utf16BE(password), 0, 0) }
