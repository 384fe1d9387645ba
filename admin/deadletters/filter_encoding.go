package deadletters

import (
	"encoding/base64"
	"encoding/binary"
	"strings"
)

// This file turns a condition, the comparable form of a Filter, into a short name for the metadata of a committed offset.

// filterPrefix begins the name of a condition. A topic's name cannot have this character.
const filterPrefix = "?"

// encode returns the name of a condition, a short text. Each bound is XORed with its unset value, which is in the
// variable noFilter. That turns an unset bound, such as MaxInt64, into 0, whose varint has only one byte.
// An unset key takes no bytes.
func (c condition) encode() string {
	var data []byte
	for i, bound := range c.bounds() {
		value, unset := *bound, *noFilter.bounds()[i]
		data = binary.AppendUvarint(data, uint64(value^unset))
	}
	if c.Key != noFilter.Key {
		data = append(data, c.Key[:]...)
	}
	return filterPrefix + base64.RawStdEncoding.EncodeToString(data)
}

// parseCondition is the inverse of encode.
func parseCondition(name string) (c condition, ok bool) {
	text, isFilter := strings.CutPrefix(name, filterPrefix)
	data, err := base64.RawStdEncoding.DecodeString(text)
	if !isFilter || err != nil {
		return c, false
	}
	c = noFilter
	for _, bound := range c.bounds() {
		n, size := binary.Uvarint(data)
		if size <= 0 {
			return c, false
		}
		*bound ^= int64(n)
		data = data[size:]
	}
	copy(c.Key[:], data)
	return c, len(data) == 0 || len(data) == len(c.Key)
}

// bounds returns pointers to the four numbers of a condition, in the order in which encode writes them.
func (c *condition) bounds() [4]*int64 {
	return [...]*int64{&c.FromOffset, &c.ToOffset, &c.FromMS, &c.ToMS}
}
