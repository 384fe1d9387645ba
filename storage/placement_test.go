package storage

import (
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestPlacementOrder(t *testing.T) {
	s := loaded(t, vfstest.NewMem(), "/a", "/b", "/c")
	defer stop(t, s)
	name := tp("t", 0)
	check := func(when string, want ...string) {
		t.Helper()
		var got []string
		for _, d := range s.Placement.candidates(name) {
			got = append(got, d.path)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", when, got, want)
		}
	}
	mustCreate(t, s, tp("other", 0))
	check("with a partition in /a", "/b", "/c", "/a")
	s.Directories[1].space.full.Store(true)
	check("while /b is full", "/c", "/a", "/b")
	s.Placement.PreferDir(name, "/b")
	check("while /b is preferred", "/b", "/c", "/a")
	s.Directories[1].space.full.Store(false)
	mustCreate(t, s, name)
	s.Placement.PreferDir(name, "/a")
	check("after the creation", "/c", "/a", "/b")
}

// The partitions of a topic all choose their directories before the first one exists.
func TestPlacementCountsPartitionsThatAreBeingCreated(t *testing.T) {
	s := loaded(t, vfstest.NewMem(), "/a", "/b")
	defer stop(t, s)
	var got []string
	for partition := range int32(4) {
		got = append(got, s.Placement.reserve(tp("t", partition), nil).path)
	}
	if want := []string{"/a", "/b", "/a", "/b"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
