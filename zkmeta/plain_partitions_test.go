package zkmeta

import (
	"maps"
	"testing"
)

const usualPartitions = `{"1":[2,1],"0":[1,2],"12":[3]}`

func TestPlainPartitions(t *testing.T) {
	want := map[int32]ReplicaAssignment{0: {Replicas: []int32{1, 2}}, 1: {Replicas: []int32{2, 1}}, 12: {Replicas: []int32{3}}}
	if got := plainPartitions([]byte(usualPartitions)); !maps.EqualFunc(got, want, ReplicaAssignment.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Whatever the fast decoder accepts, the general one must read in the same way.
func FuzzPlainPartitions(f *testing.F) {
	seed(f, func(path string) bool { return parent(path) == TopicsPath })
	for _, partitions := range []string{
		usualPartitions, `{}`, `null`, `{"0":[]}`, `{"0":null}`, `{"0":[1],"0":[2]}`, `{"0":[1],"00":[2]}`, `{"-1":[1]}`, `{"+1":[1]}`, `{"0":[[1]]}`,
		`{"0":[1], "1":[2]}`, `{"0":[1],"}":[2]}`, `{"0":{"1":[2]}}`, `{"0":[1.0]}`, `{"4294967296":[1]}`, `{"\u0030":[1]}`,
	} {
		f.Add([]byte(`{"partitions":` + partitions + `}`))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		o, err := decodeObject(data)
		if err != nil {
			return
		}
		got := plainPartitions(o["partitions"])
		r := reader{o, &err}
		want := readPartitions(r, r.nested(nil), r.nested(nil))
		if got != nil && (err != nil || !maps.EqualFunc(got, want, ReplicaAssignment.Equal)) {
			t.Errorf("%s: %v, want %v and error %v", data, got, want, err)
		}
	})
}
