package storage

import (
	"errors"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// errStopped is returned after Stop.
var errStopped = errors.New("the log directories have been closed")

// claim waits until no other goroutine creates, deletes or moves tp. It then locks tp until release is called. It returns the
// partition's log, or nil.
//
// Partitions whose names differ only in case share one lock, because they may compete for one directory.
func (t *logTable) claim(tp protocol.TopicPartition) (release func(), pl *partitionLog, err error) {
	key := protocol.TopicPartition{Topic: strings.ToLower(tp.Topic), Partition: tp.Partition}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.awaitUnclaimed(key); err != nil {
		return nil, nil, err
	}
	released := make(chan struct{})
	t.claims[key] = released
	release = func() {
		t.mu.Lock()
		delete(t.claims, key)
		t.mu.Unlock()
		close(released)
	}
	return release, t.logs[tp.Topic][tp.Partition], nil
}

// awaitUnclaimed waits until nobody has a claim with this key. The caller holds mu, which is released during the wait.
func (t *logTable) awaitUnclaimed(key protocol.TopicPartition) error {
	for !t.stopped.Load() {
		released, isClaimed := t.claims[key]
		if !isClaimed {
			return nil
		}
		t.mu.Unlock()
		<-released
		t.mu.Lock()
	}
	return errStopped
}
