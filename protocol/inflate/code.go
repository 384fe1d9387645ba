package inflate

import "math/bits"

// This file decodes the Huffman codes of DEFLATE (RFC 1951). The functions get the next bits of the compressed input in a uint64,
// with the first bit in the lowest place. A code word has 1 to 15 bits, and stands for a symbol. Short words, which are the frequent
// ones, are found with one lookup in a table. Long words are searched by their length.

const (
	maxWordBits = 15
	tableBits   = 10
)

// code is a canonical Huffman code. In such a code, the lengths of the words determine the words themselves. The words of one
// length are consecutive numbers. The first word of the next length is the number after them, with a zero bit appended. For
// example, the lengths 1, 2, 3, 3 give the words 0, 10, 110 and 111.
type code struct {
	table  [1 << tableBits]symbol // by the next bits of the input; 0 if they hold no whole code word
	sorted [literalSymbols]symbol // in the order of the code words
	groups [maxWordBits + 1]group // by the length of the code words
}

// group describes the code words of one length. They are consecutive numbers.
type group struct {
	firstWord, count uint
	start            uint // the index of the first word's symbol in code.sorted
}

// build makes the code. lengths[i] is the length of the code word for alphabet[i], or 0 if that symbol is unused. build reports
// whether the code is valid. A valid code is complete: every sequence of bits begins with exactly one word. An empty code,
// and a single word of one bit, are valid too.
func (c *code) build(lengths []uint8, alphabet []symbol) bool {
	clear(c.groups[:])
	for _, length := range lengths {
		if length > 0 {
			c.groups[length].count++
		}
	}
	var next [maxWordBits + 1]uint // for each length, the next free index in c.sorted
	var word uint                  // the number after the last word so far
	var used uint                  // the number of words so far
	for length := 1; length <= maxWordBits; length++ {
		g := &c.groups[length]
		g.firstWord = 2 * word // appends a zero bit
		g.start = used
		next[length] = used
		word = g.firstWord + g.count
		used += g.count
	}
	complete := word == 1<<maxWordBits                // the words use up exactly all numbers of maxWordBits bits
	trivial := used <= 1 && used == c.groups[1].count // empty, or a single word of one bit
	if !complete && !trivial {
		return false
	}
	for i, length := range lengths {
		if length > 0 {
			c.sorted[next[length]] = alphabet[i].withWord(length)
			next[length]++
		}
	}
	c.fillTable()
	return true
}

// fillTable fills the lookup table. A word that is shorter than tableBits needs an entry for each value of the bits that
// follow it. fillTable therefore begins with a table for zero bits, and extends it by one bit at a time. It copies the filled part
// into the upper half, so that the shorter words match whatever the new bit is. Then it adds the words of the new length.
//
// A word's index is the word with its bits reversed, because the input has the first bit of a word in its lowest bit.
func (c *code) fillTable() {
	c.table[0] = 0
	for length := 1; length <= tableBits; length++ {
		half := 1 << (length - 1)
		copy(c.table[half:], c.table[:half])
		g := c.groups[length]
		for i := range g.count {
			c.table[bits.Reverse16(uint16(g.firstWord+i))>>(16-length)] = c.sorted[g.start+i]
		}
	}
}

// short returns the first symbol of the input if its word has at most tableBits bits, else 0.
func (c *code) short(input uint64) symbol { return c.table[input%(1<<tableBits)] }

// long returns the first symbol of the input if its word has more than tableBits bits, else 0.
func (c *code) long(input uint64) symbol {
	reversed := uint(bits.Reverse16(uint16(input))) // the first bit of the input is now the highest of 16
	for length := tableBits + 1; length <= maxWordBits; length++ {
		g := &c.groups[length]
		word := reversed >> (16 - length)         // the first length bits of the input
		if i := word - g.firstWord; i < g.count { // i is unsigned, so a word below firstWord fails this test too
			return c.sorted[g.start+i]
		}
	}
	return 0
}
