package inflate

// symbol is the meaning of a Huffman code word, packed into one number. The bytes, from the lowest:
//
//	0     the length in bits of the code word plus its extra bits
//	1     the length in bits of the code word alone
//	2     the kind
//	3     unused
//	4, 5  the mask of the extra bits
//	6, 7  the base
type symbol uint64

// The kinds of symbols. An invalid symbol has none.
const (
	literal symbol = 1 << (16 + iota) // one byte of output
	match                             // the length or the distance of a repetition of earlier output
	endOfBlock
)

// newSymbol returns a symbol that has no code word yet, so its byte 0 counts only the extra bits. The mask has one bit set for
// each extra bit: it is 0b111 for three.
func newSymbol(kind symbol, base, extraBits int) symbol {
	return symbol(base)<<48 | (1<<extraBits-1)<<32 | kind | symbol(extraBits)
}

// withWord returns s for a code word of the given length. It adds the length to the bytes 0 and 1.
func (s symbol) withWord(length uint8) symbol { return s + symbol(length)<<8 + symbol(length) }

func (s symbol) is(kind symbol) bool { return s&kind != 0 }

// width returns the number of input bits that the symbol takes. That is byte 0, whose value is always below 64.
func (s symbol) width() uint { return uint(s & 63) }

func (s symbol) base() uint { return uint(s >> 48) }

// value returns the base plus the extra bits. input has the code word in its lowest bits, and the extra bits above it.
func (s symbol) value(input uint64) uint {
	wordBits := s >> 8 & 63
	mask := uint16(s >> 32)
	return s.base() + uint(uint16(input>>wordBits)&mask)
}
