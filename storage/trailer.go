package storage

import (
	"bytes"
	"errors"
	"hash/crc32"
)

// A trailer gives a small text file a checksum that its other readers do not see. It is white space at the end of the last line:
// some 32-bit numbers, and then the CRC32C of everything before it. A space is the bit 0, and a tab the bit 1. Kafka skips that
// white space, and leaves it out when it rewrites the file. So a trailer never outlasts the content that it describes.

const trailerWordBytes = 32 // one byte for each bit of a number

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errChecksum = errors.New("the checksum is wrong")

// appendTrailer appends a trailer with these numbers to text, and then a line end.
func appendTrailer(text []byte, words ...uint32) []byte {
	for _, word := range words {
		text = appendBlanks(text, word)
	}
	text = appendBlanks(text, crc32.Checksum(text, castagnoli))
	return append(text, '\n')
}

func appendBlanks(dst []byte, word uint32) []byte {
	for bit := trailerWordBytes - 1; bit >= 0; bit-- {
		dst = append(dst, " \t"[word>>bit&1])
	}
	return dst
}

// hasTrailer reports whether data ends with a trailer, even a damaged one. One flipped bit can turn a space into the digit 0, and so
// make an offset ten times as high. That must not pass for a file without a trailer.
func hasTrailer(data []byte) bool {
	end := data[max(0, len(data)-trailerWordBytes):]
	blanks := bytes.Count(end, []byte(" ")) + bytes.Count(end, []byte("\t"))
	return blanks >= trailerWordBytes*3/4
}

// cutTrailer checks the trailer of data, and returns the text before it. It fills words with the trailer's numbers. If there is
// no trailer, it returns all of data, and leaves words as they are. The only error is errChecksum.
func cutTrailer(data []byte, words []uint32) (text []byte, err error) {
	if !hasTrailer(data) {
		return data, nil
	}
	checksumAt := len(data) - len("\n") - trailerWordBytes
	textEnd := checksumAt - len(words)*trailerWordBytes
	if textEnd < 0 {
		return nil, errChecksum
	}
	want := appendBlanks(nil, crc32.Checksum(data[:checksumAt], castagnoli))
	if !bytes.Equal(data[checksumAt:], append(want, '\n')) {
		return nil, errChecksum
	}
	for i := range words {
		words[i] = parseBlanks(data[textEnd+i*trailerWordBytes:])
	}
	return data[:textEnd], nil
}

func parseBlanks(blanks []byte) (word uint32) {
	for _, blank := range blanks[:trailerWordBytes] {
		word <<= 1
		if blank == '\t' {
			word |= 1
		}
	}
	return word
}
