package config

import (
	"slices"
	"testing"
)

func TestTopicsToCreate(t *testing.T) {
	got, _, err := parseNewTopics("orders:3, payments:1:2,plain")
	want := []NewTopic{{"orders", 3, -1}, {"payments", 1, 2}, {"plain", -1, -1}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for _, wrong := range []string{"a b", "orders:", "orders:0", "orders:x", "orders:3:2:1", "orders:3:2:", "orders:3:2:no.such=1", "orders:3:2:retention.ms=x", "orders:3:40000", ":3", "orders:3,orders:4", "orders:99999999999"} {
		if got, _, err := parseNewTopics(wrong); err == nil {
			t.Errorf("%q is accepted as %v", wrong, got)
		}
	}
}
