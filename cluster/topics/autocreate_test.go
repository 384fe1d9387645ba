package topics

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// While a topic is being created, another request for it gets an error and is to be
// retried. It must not use ZooKeeper, which this Manager does not have.
func TestAutoCreateWhileItIsBeingCreated(t *testing.T) {
	m := &Manager{cfg: Config{CheckNewPartitions: func(string) error { return nil }}, creating: map[string]bool{}}
	if !m.startCreating("a") {
		t.Fatal("startCreating failed for a new topic")
	}
	if err := m.AutoCreate(t.Context(), "a"); !errors.Is(err, ErrBeingCreated) || !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("AutoCreate during the creation: error %v, want UnknownTopicOrPartition", err)
	}
	m.doneCreating("a")
	if !m.startCreating("a") {
		t.Error("startCreating failed after the creation had ended")
	}
}
