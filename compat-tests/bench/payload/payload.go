// Package payload makes the values of records.
package payload

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
)

const (
	MessageBytes    = 1 << 10
	MessagesInBatch = 100
)

// Cache caches the record values of each size.
type Cache map[int][][]byte

// payloadBytes is the size of the values before they repeat. It is larger than a batch and than
// the window of any codec.
const payloadBytes = 16 << 20

func (p Cache) Values(size int) [][]byte {
	if p[size] == nil {
		p[size] = Make(size, payloadBytes/size)
	}
	return p[size]
}

// Make generates record values of one size. They resemble logs and events: JSON with
// repeated words and varying numbers. They are the same in each run.
func Make(size, n int) [][]byte {
	words := []string{
		"order", "customer", "payment", "shipped", "pending", "warehouse", "invoice", "address", "delivery", "cancelled",
		"refund", "express", "standard", "berlin", "lisbon", "prague", "vienna", "helsinki", "accepted", "returned",
	}
	random := rand.New(rand.NewPCG(1, 2))
	all := make([][]byte, n)
	for i := range all {
		v := fmt.Appendf(make([]byte, 0, size+64), `{"id":%d,"at":%d`, random.Uint32(), 1700000000000+random.Int64N(1e9))
		for len(v) < size {
			v = fmt.Appendf(v, `,"%s":"%s-%d"`, words[random.IntN(len(words))], words[random.IntN(len(words))], random.IntN(1e6))
		}
		all[i] = v[:size]
	}
	return all
}

// Message returns a value that begins with its number and its due time in Unix ms.
func Message(values [][]byte, number int, dueMS int64) []byte {
	value := slices.Clone(values[number%len(values)])
	binary.BigEndian.PutUint64(value, uint64(number))
	binary.BigEndian.PutUint64(value[8:], uint64(dueMS))
	return value
}
