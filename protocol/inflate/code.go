package inflate

import "math/bits"

// symbol is the meaning of a code word. From the lowest byte on, it has the bits of the code word plus
// its extra bits, the bits of the code word alone, the kind, and one unused byte. Then follow two bytes
// each for the mask of the extra bits, and for the base of the value.
type symbol uint64

// The kinds of symbols. An invalid symbol has none.
const (
	literal symbol = 1 << (16 + iota)
	match          // its length or its distance
	endOfBlock
)

func newSymbol(kind symbol, base, extraBits int) symbol {
	return symbol(base)<<48 | (1<<extraBits-1)<<32 | kind | symbol(extraBits)
}

// withWord returns s for a code word of the given length.
func (s symbol) withWord(length uint8) symbol { return s + symbol(length)<<8 + symbol(length) }

func (s symbol) is(kind symbol) bool { return s&kind != 0 }
func (s symbol) bits() uint          { return uint(s & 63) }
func (s symbol) base() uint          { return uint(s >> 48) }

// value returns the base plus the extra bits. input begins with the code word.
func (s symbol) value(input uint64) uint {
	return s.base() + uint(uint16(input>>(s>>8&63))&uint16(s>>32))
}

const (
	maxWordBits = 15
	tableBits   = 10
)

// code is a canonical Huffman code.
type code struct {
	table  [1 << tableBits]symbol // by the next bits of the input; 0 if they hold no whole code word
	sorted [literalSymbols]symbol // in the order of the code words
	groups [maxWordBits + 1]group // by length
}

// group describes the code words of one length. They are consecutive numbers.
type group struct {
	firstWord, count uint
	start            uint // in sorted
}

// build makes the code from the length of each symbol's code word. Unused symbols have length 0. It
// reports whether the code is complete. It also accepts an empty code, and a single word of one bit.
func (c *code) build(lengths []uint8, alphabet []symbol) bool {
	clear(c.groups[:])
	for _, length := range lengths {
		if length > 0 {
			c.groups[length].count++
		}
	}
	var next [maxWordBits + 1]uint
	var word, used uint
	for length := 1; length <= maxWordBits; length++ {
		g := &c.groups[length]
		g.firstWord, g.start, next[length] = 2*word, used, used
		word = g.firstWord + g.count
		used += g.count
	}
	if word != 1<<maxWordBits && (used > 1 || used != c.groups[1].count) {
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

// fillTable doubles the table for each length, and adds the words of that length. The input has the
// first bit of a word in its lowest bit.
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

// short returns the first symbol of the input if its word has at most tableBits, else 0.
func (c *code) short(input uint64) symbol { return c.table[input%(1<<tableBits)] }

// long returns the first symbol of the input if its word has more than tableBits, else 0.
func (c *code) long(input uint64) symbol {
	reversed := uint(bits.Reverse16(uint16(input)))
	for length := tableBits + 1; length <= maxWordBits; length++ {
		g := &c.groups[length]
		if i := reversed>>(16-length) - g.firstWord; i < g.count {
			return c.sorted[g.start+i]
		}
	}
	return 0
}
