package zkmeta

import (
	"encoding/json"
	"slices"
	"testing"
)

// The shortcut for plain lists accepts only what encoding/json reads in the same way.
func FuzzPlainInt32s(f *testing.F) {
	for _, seed := range []string{
		`[1,2,3]`, `[]`, `[-1]`, `[-0]`, `[1, 2]`, `[1,null]`, `[1.0]`, `[1e1]`, `["1"]`, `[[1]]`, `[1,[2]]`, `["1,2"]`, `[2147483648]`, `1`, `null`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		got, ok := plainInt32s(raw)
		if !ok || !json.Valid(raw) {
			return
		}
		var want []int32
		if err := json.Unmarshal(raw, &want); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s was read as %v, want %v, %v", raw, got, want, err)
		}
	})
}
