package storage

import (
	"errors"

	"github.com/gracchus-mq/gracchus/protocol"
)

// errStopped is returned after Stop.
var errStopped = errors.New("the log directories have been closed")

// claim waits until no other goroutine creates, deletes or moves tp. It then locks tp until release is called. It returns the
// partition's log, or nil.
func (t *logTable) claim(tp protocol.TopicPartition) (release func(), pl *partitionLog, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.awaitUnclaimed(tp); err != nil {
		return nil, nil, err
	}
	released := make(chan struct{})
	t.claims[tp] = released
	release = func() {
		t.mu.Lock()
		delete(t.claims, tp)
		t.mu.Unlock()
		close(released)
	}
	return release, t.logs[tp.Topic][tp.Partition], nil
}

// awaitUnclaimed waits until nobody has a claim on tp. The caller holds mu, which is released during the wait.
func (t *logTable) awaitUnclaimed(tp protocol.TopicPartition) error {
	for !t.stopped.Load() {
		released, isClaimed := t.claims[tp]
		if !isClaimed {
			return nil
		}
		t.mu.Unlock()
		<-released
		t.mu.Lock()
	}
	return errStopped
}
