package damagetest

import (
	"bytes"
	"fmt"
	"math/rand/v2"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// bit is a bit of a file.
type bit struct {
	position int    // of its byte
	number   int    // 0 is the lowest
	field    string // where the bit lies, in words for a report
}

// field is a range of bytes in a batch.
type field struct {
	name     string
	from, to int
}

// uncovered has the fields that the checksum of a batch does not cover.
var uncovered = []field{{"base offset", 0, 8}, {"length", 8, 12}, {"leader epoch", 12, 16}, {"magic", 16, 17}}

// chooseBit favours low bits. They leave a value plausible, so only a comparison with other values can find them.
func chooseBit(rnd *rand.Rand, kind fileKind, content []byte) bit {
	number := pick(rnd, rnd.IntN(3), rnd.IntN(8))
	if kind == segments {
		if batches := split(content); len(batches) > 0 {
			return bitOfBatch(rnd, batches, number)
		}
	}
	if digits := digitsOf(content); len(digits) > 0 && rnd.IntN(4) > 0 {
		position := pick(rnd, digits...)
		return bit{position: position, number: number, field: "a digit in " + lineAt(content, position)}
	}
	used := max(1, len(bytes.TrimRight(content, "\x00"))) // an index may end with unused zeros
	position := rnd.IntN(used)
	if isText(content) {
		return bit{position: position, number: number, field: "in " + lineAt(content, position)}
	}
	if rnd.IntN(2) == 0 { // the numbers in indexes end at multiples of four
		position = min(position|3, len(content)-1)
	}
	return bit{position: position, number: number, field: fmt.Sprintf("it was %#02x", content[position])}
}

func bitOfBatch(rnd *rand.Rand, batches Log, number int) bit {
	chosen := pick(rnd, rnd.IntN(len(batches)), rnd.IntN(len(batches)), len(batches)-1)
	start := 0
	for _, b := range batches[:chosen] {
		start += len(b)
	}
	f := pick(rnd, uncovered...)
	if rnd.IntN(5) < 2 {
		f = pick(rnd, field{"checksum or rest of the header", 17, record.HeaderSize}, field{"records", record.HeaderSize, len(batches[chosen])})
	}
	inBatch := f.to - 1 // the lowest byte of a number
	if f.from < f.to && rnd.IntN(2) == 0 {
		inBatch = f.from + rnd.IntN(f.to-f.from)
	}
	return bit{position: start + inBatch, number: number, field: fmt.Sprintf("%s, batch %d of %d", f.name, chosen+1, len(batches))}
}

func isText(content []byte) bool {
	return !bytes.ContainsFunc(content, func(r rune) bool { return r != '\n' && (r < ' ' || r > '~') })
}

// digitsOf returns the positions of the digits in a text file.
func digitsOf(content []byte) (positions []int) {
	if !isText(content) {
		return nil
	}
	for i, c := range content {
		if '0' <= c && c <= '9' {
			positions = append(positions, i)
		}
	}
	return positions
}

// lineAt quotes the line around a position. Brackets mark the byte.
func lineAt(text []byte, position int) string {
	const shown = 60
	before := text[max(0, position-shown):position]
	before = before[bytes.LastIndexByte(before, '\n')+1:]
	after, _, _ := bytes.Cut(text[position+1:min(len(text), position+shown)], []byte("\n"))
	return fmt.Sprintf("%q", fmt.Sprintf("%s[%c]%s", before, text[position], after))
}

// split returns the batches of a segment, up to the first one that is cut off or malformed.
func split(segment []byte) (batches Log) {
	for {
		b, rest, err := record.Next(segment)
		if err != nil {
			return batches
		}
		batches = append(batches, b)
		segment = rest
	}
}

// offsetsAt returns the offsets of the batches that have bytes in a range of a segment.
func offsetsAt(segment []byte, begin, end int) (from, to int64) {
	position := 0
	for _, b := range split(segment) {
		if position < end && begin < position+len(b) {
			if from == to {
				from = b.BaseOffset()
			}
			to = b.NextOffset()
		}
		position += len(b)
	}
	return from, to
}
