package zkmeta

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
)

// This file decodes lists of broker ids in the JSON of znodes.

func (r reader) ids(key string) []int32 {
	if r.object[key] == nil {
		r.failf("%q is missing", key)
	}
	return r.optionalIDs(key)
}

// optionalIDs decodes key into a list of ids. The list is nil if the key is missing.
func (r reader) optionalIDs(key string) []int32 {
	if r.object[key] == nil {
		return nil
	}
	ids, err := int32s(r.object[key])
	if err != nil {
		r.failf("%q: %w", key, err)
	}
	return ids
}

// int32s decodes a list of ids. A null in the list is an error: encoding/json would read it
// as 0, which is a valid id.
func int32s(raw json.RawMessage) ([]int32, error) {
	if ids, ok := plainInt32s(raw); ok {
		return ids, nil
	}
	var boxed []*int32
	if err := json.Unmarshal(raw, &boxed); err != nil {
		return nil, err
	}
	if boxed == nil {
		return nil, errors.New("null instead of a list")
	}
	ids := make([]int32, len(boxed))
	for i, p := range boxed {
		if p == nil {
			return nil, errors.New("null in a list of ids")
		}
		ids[i] = *p
	}
	return ids, nil
}

// plainInt32s decodes valid JSON such as [1,2,3], which is how brokers write ids. A new controller reads
// two such lists for each partition, and encoding/json would allocate for each id. ok is false for anything else, even
// for a list with spaces.
func plainInt32s(raw json.RawMessage) (ids []int32, ok bool) {
	list, ok := bytes.CutPrefix(raw, []byte("["))
	if !ok {
		return nil, false
	}
	if string(list) == "]" { // an empty list, which is frequent after a restore: all ISRs are empty then
		return []int32{}, true
	}
	ids = make([]int32, 0, bytes.Count(list, []byte(","))+1)
	for number := range bytes.SplitSeq(bytes.TrimSuffix(list, []byte("]")), []byte(",")) {
		id, ok := plainInt32(number)
		if !ok {
			return nil, false
		}
		ids = append(ids, id)
	}
	return ids, true
}

// plainInt32 decodes a valid JSON number that has only digits and a sign.
func plainInt32(number []byte) (n int32, ok bool) {
	wide, err := strconv.ParseInt(string(number), 10, 32)
	return int32(wide), err == nil
}
