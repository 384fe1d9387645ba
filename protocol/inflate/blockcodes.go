package inflate

import (
	"bytes"
	"slices"
	"sync"
)

// This file builds the Huffman codes of a DEFLATE block. A code maps code words, or just words, to
// the symbols of an alphabet. It is fully defined by the length of each symbol's word. Section numbers
// refer to RFC 1951.

// The sizes of the alphabets. The literal alphabet also has the end of the block and the lengths of matches. The last two symbols
// of the literal alphabet and of the distance alphabet are invalid. Only the fixed codes, which the RFC defines, have words for them.
const (
	literalSymbols    = 288
	distanceSymbols   = 32
	wordLengthSymbols = 19 // the alphabet of a block's header: the word lengths 0 to 15, and three symbols for repetitions
	validLiterals     = literalSymbols - 2
	validDistances    = distanceSymbols - 2
)

// blockCodes are the codes of one block.
type blockCodes struct {
	literals  code // also the lengths of matches, and the end of the block
	distances code
}

// The alphabets are those of section 3.2.5 of the RFC.
var literalAlphabet, distanceAlphabet = alphabets()

func alphabets() (literals [literalSymbols]symbol, distances [distanceSymbols]symbol) {
	const noExtraBits = 0
	for i := range 256 {
		literals[i] = newSymbol(literal, i, noExtraBits)
	}
	literals[256] = endOfBlock
	fillRanges(literals[257:285], 3, 4)                     // the lengths of matches, from 3
	literals[285] = newSymbol(match, maxMatch, noExtraBits) // the longest match has a symbol of its own
	fillRanges(distances[:validDistances], 1, 2)            // the distances, from 1
	return literals, distances
}

// fillRanges gives the symbols adjacent ranges of values, beginning at base. The first 2*step
// symbols have no extra bits. After those, each run of step symbols has one extra bit more. With base 1
// and step 2, the ranges are 1, 2, 3, 4, 5-6, 7-8, 9-12, 13-16, and so on.
func fillRanges(symbols []symbol, base, step int) {
	for i := range symbols {
		extraBits := max(i/step-1, 0)
		symbols[i] = newSymbol(match, base, extraBits)
		base += 1 << extraBits
	}
}

// fixedCodes returns the codes of section 3.2.6.
var fixedCodes = sync.OnceValue(func() *blockCodes {
	// words returns the lengths of n words that all have the same length.
	words := func(n int, length uint8) []uint8 { return bytes.Repeat([]uint8{length}, n) }
	codes := new(blockCodes)
	literalLengths := slices.Concat(words(144, 8), words(112, 9), words(24, 7), words(8, 8))
	codes.literals.build(literalLengths, literalAlphabet[:])
	codes.distances.build(words(distanceSymbols, 5), distanceAlphabet[:])
	return codes
})

// The header of a dynamic block has the word lengths of the literal code and of the distance code. These lengths are themselves
// encoded with a third code, the "header code". Its own word lengths come first, for its symbols in this order.
var wordLengthOrder = [wordLengthSymbols]uint8{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}

// readCodes reads the header of a dynamic block (section 3.2.7), and builds its codes. It returns
// false if the header is invalid.
func (d *decoder) readCodes(codes *blockCodes) bool {
	// How many word lengths the header gives for each of the three codes.
	literalCount := 257 + d.take(5)
	distanceCount := 1 + d.take(5)
	headerCount := 4 + d.take(4)
	if literalCount > validLiterals || distanceCount > validDistances {
		return false
	}
	var headerWordLengths [wordLengthSymbols]uint8
	for _, i := range wordLengthOrder[:headerCount] {
		headerWordLengths[i] = uint8(d.take(3))
	}
	// The header code borrows the memory of the distance code, which is built last. It also borrows the
	// literal alphabet, whose first symbols stand for the numbers 0 to 18.
	header := &codes.distances
	if ok := header.build(headerWordLengths[:], literalAlphabet[:]); !ok {
		return false
	}
	var wordLengths [validLiterals + validDistances]uint8 // those of the literal code, directly followed by those of the distance code
	if ok := d.readWordLengths(wordLengths[:literalCount+distanceCount], header); !ok {
		return false
	}
	if ok := codes.literals.build(wordLengths[:literalCount], literalAlphabet[:]); !ok {
		return false
	}
	return codes.distances.build(wordLengths[literalCount:][:distanceCount], distanceAlphabet[:])
}

// The symbols of a header that stand for several lengths. A few bits after the symbol say how many.
const (
	repeatPrevious = 16
	fewZeros       = 17
	manyZeros      = 18
)

// readWordLengths fills lengths with the length of each symbol's word. It decodes them with the header
// code, and returns false if they are invalid.
func (d *decoder) readWordLengths(lengths []uint8, header *code) bool {
	for i := 0; i < len(lengths); {
		s, value := d.takeSymbol(header)
		length := uint8(value)
		count := uint(1)
		switch value {
		case repeatPrevious:
			if i == 0 {
				return false
			}
			length = lengths[i-1]
			count = 3 + d.take(2)
		case fewZeros:
			length = 0
			count = 3 + d.take(3)
		case manyZeros:
			length = 0
			count = 11 + d.take(7)
		}
		// All symbols of the header code are literals, so anything else means that the bits were no word of it.
		if !s.is(literal) || count > uint(len(lengths)-i) {
			return false
		}
		for range count {
			lengths[i] = length
			i++
		}
	}
	return true
}
