package zkmeta

import (
	"slices"
	"sync"
)

// journalSize is how many writes a topicJournal keeps at least. A reader that is further behind lists
// all topics, and shares that cost among so many writes.
const journalSize = 4096

// topicJournal has the topics that this process has created or deleted last. ZooKeeper's watch tells
// only that the list of topics has changed. The journal tells a [TopicList] where to look first. It is
// safe for concurrent use.
type topicJournal struct {
	mu      sync.Mutex
	first   int      // the number of names[0]
	names   []string // of finished writes, whatever their result
	writing []string // of creations in progress. The watch can fire before they end.
}

// creating notes a creation in progress. The caller calls done when it has ended.
func (j *topicJournal) creating(name string) (done func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.writing = append(j.writing, name)
	return func() {
		j.wrote(name)
		j.mu.Lock()
		defer j.mu.Unlock()
		i := slices.Index(j.writing, name)
		j.writing = slices.Delete(j.writing, i, i+1)
	}
}

// wrote notes a finished write.
func (j *topicJournal) wrote(name string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.names) == 2*journalSize {
		j.first, j.names = j.first+journalSize, slices.Delete(j.names, 0, journalSize)
	}
	j.names = append(j.names, name)
}

// end returns the number of the next write that finishes.
func (j *topicJournal) end() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.first + len(j.names)
}

// from returns the topics of the writes from a number on, and of those in progress, without duplicates.
func (j *topicJournal) from(number int) []string {
	j.mu.Lock()
	names := slices.Concat(j.names[max(number-j.first, 0):], j.writing)
	j.mu.Unlock()
	slices.Sort(names)
	return slices.Compact(names)
}
