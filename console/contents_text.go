package console

import (
	"unicode"
	"unicode/utf8"
)

// The keys, values and headers of records are bytes, and a page may have only a range of them. This file finds out whether they are text.

// isText reports whether people can read the bytes. A control character suggests binary data, such as a number.
// The colour codes of terminals count as text, although they begin with the control character ESC.
func isText(b []byte) bool {
	const escape = 0x1b
	for i, r := range string(b) {
		isPlain := !unicode.IsControl(r) || r == '\n' || r == '\r' || r == '\t'
		if isPlain {
			continue
		}
		if r != escape || !isColourCode(b, i) {
			return false
		}
	}
	return utf8.Valid(b)
}

// isColourCode reports whether the escape character at b[i] begins a colour code, such as ESC [31m or ESC (B.
func isColourCode(b []byte, i int) bool {
	if i+1 == len(b) {
		// ESC is the last byte, so the rest of the code may have been cut off. But if b has at most 8 bytes, it is more likely a
		// binary number that ends in 0x1b.
		const longestNumber = 8
		return len(b) > longestNumber
	}
	return b[i+1] == '[' || b[i+1] == '('
}

// wholeRunes removes parts of characters that were cut off at the beginning and the end. b is the range that begins at the
// position "from" in contents of the given size. Where b begins or ends with the contents, nothing was cut off, so all bytes stay.
func wholeRunes(b []byte, from, size int) []byte {
	reachesEnd := len(b) >= size-from
	if from > 0 {
		b = trimPartialFirstRune(b)
	}
	if !reachesEnd {
		b = trimPartialLastRune(b)
	}
	return b
}

func trimPartialFirstRune(b []byte) []byte {
	const maxContinuationBytes = utf8.UTFMax - 1
	for range maxContinuationBytes {
		if len(b) == 0 || utf8.RuneStart(b[0]) {
			break
		}
		b = b[1:]
	}
	return b
}

func trimPartialLastRune(b []byte) []byte {
	for start := len(b) - 1; start >= max(len(b)-utf8.UTFMax, 0); start-- {
		if !utf8.RuneStart(b[start]) {
			continue
		}
		if utf8.FullRune(b[start:]) {
			return b
		}
		return b[:start]
	}
	return b
}
