package coordinators

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
)

const (
	// maxFlushedTopics bounds the cache, which never hears of deleted topics.
	maxFlushedTopics = 100_000
	// maxConfigWait is how long a transaction waits for ZooKeeper. Then its topic counts as flushed for guessLifetime.
	maxConfigWait = 500 * time.Millisecond
	guessLifetime = 30 * time.Second
)

// FlushedTopics implements txn.FlushedTopics. A topic is "flushed" if it has flush.messages=1. The transaction coordinator needs to
// know that, because it then syncs the topic's transactions to disk too. The type caches what it has read, because a broker keeps only
// the configurations of its own logs.
type FlushedTopics struct {
	view *cluster.View
	read func(ctx context.Context, topic string) (bool, error)

	mu      sync.RWMutex
	topics  map[string]flushedTopic
	changes uint64 // counts the changes of configurations, so that a read which has overlapped one is not cached
}

type flushedTopic struct {
	id        protocol.TopicID // a new topic of the same name has its own configuration
	isFlushed bool
	expires   time.Time // only for a guess
}

// NewFlushedTopics returns an empty cache. read reports whether a topic has flush.messages=1.
func NewFlushedTopics(view *cluster.View, read func(ctx context.Context, topic string) (bool, error)) *FlushedTopics {
	return &FlushedTopics{view: view, read: read, topics: map[string]flushedTopic{}}
}

// Cached implements txn.FlushedTopics.
func (f *FlushedTopics) Cached(topic string) (isFlushed, isKnown bool) {
	id := f.idOf(topic)
	f.mu.RLock()
	defer f.mu.RUnlock()
	t, found := f.topics[topic]
	if !found || t.id != id || !t.expires.IsZero() && time.Now().After(t.expires) {
		return false, false
	}
	return t.isFlushed, true
}

// Read implements txn.FlushedTopics.
func (f *FlushedTopics) Read(ctx context.Context, topic string) (isFlushed bool) {
	f.mu.RLock()
	changes := f.changes
	f.mu.RUnlock()
	t := flushedTopic{id: f.idOf(topic)}
	ctx, cancel := context.WithTimeout(ctx, maxConfigWait)
	defer cancel()
	var err error
	if t.isFlushed, err = f.read(ctx, topic); err != nil {
		t.isFlushed = true
		t.expires = time.Now().Add(guessLifetime)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.topics) >= maxFlushedTopics {
		clear(f.topics)
	}
	if f.changes == changes {
		f.topics[topic] = t
	}
	return t.isFlushed
}

func (f *FlushedTopics) idOf(topic string) protocol.TopicID {
	if t, found := f.view.Snapshot().Topic(topic); found {
		return t.ID
	}
	return protocol.TopicID{}
}

// Forget must be called when the configuration of a topic has changed.
func (f *FlushedTopics) Forget(topic string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changes++
	delete(f.topics, topic)
}

// ForgetAll must be called when the defaults of topics have changed.
func (f *FlushedTopics) ForgetAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changes++
	clear(f.topics)
}
