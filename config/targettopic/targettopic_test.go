package targettopic

import (
	"maps"
	"slices"
	"testing"
)

func TestInherit(t *testing.T) {
	source := map[string]string{maxBytes: "2000", minInsync: " 3", flushMessages: "1", "retention.ms": "-1"}
	want := map[string]string{maxBytes: "1048588", minInsync: "2", flushMessages: "1"}
	if got := Inherit(source, 2); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLacks(t *testing.T) {
	strong := Topic{Replicas: 3, Settings: map[string]string{maxBytes: "5000", minInsync: "2", flushMessages: "1", flushMS: "900", unclean: "false"}}
	weak := Topic{Replicas: 1, Settings: map[string]string{maxBytes: "1000", minInsync: "1", flushMessages: "9", flushMS: "100", unclean: "true"}}
	want := []string{
		"replication factor 1 instead of 3", "max.message.bytes=1000 instead of 5000", "min.insync.replicas=1 instead of 2",
		"flush.messages=9 instead of 1", "unclean.leader.election.enable=true instead of false",
	}
	if got := Lacks(strong, weak); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := LacksSafety(strong, weak), []string{want[0], want[2], want[4]}; !slices.Equal(got, want) {
		t.Errorf("a dead letter topic lacks %q, want %q", got, want)
	}
	if got := slices.Concat(Lacks(weak, strong), Lacks(strong, Topic{}), Lacks(Topic{}, weak)); got != nil {
		t.Errorf("a stronger or an unknown topic lacks %q", got)
	}
}
