package zkmeta

import (
	"slices"
	"sync"
)

// journalSize is the least number of writes that a topicJournal keeps. A reader that is further behind must list all
// topics. That happens at most once per journalSize writes.
const journalSize = 4096

// topicJournals has a journal for each znode whose children are named after topics.
type topicJournals struct {
	topics           topicJournal
	deletionRequests topicJournal
}

// topicJournal lists the topics whose znodes this process has recently created or deleted. ZooKeeper's watch reports only that the
// list of topics has changed. A reader, a [TopicList], checks the topics in the journal first. If they explain the change, it need
// not list all topics. The journal is safe for concurrent use.
type topicJournal struct {
	mu      sync.Mutex
	first   int      // writes are numbered from 0; this is the number of names[0]
	names   []string // the topics of finished writes, whatever their result
	writing []string // the topics of creations in progress, for which the watch may fire before they end
}

// creating records a creation in progress. The caller calls done when it has ended.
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

func (j *topicJournal) wrote(name string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.names) == 2*journalSize { // drop the older half at once, so that names are seldom moved
		j.first += journalSize
		j.names = slices.Delete(j.names, 0, journalSize)
	}
	j.names = append(j.names, name)
}

// end returns the number of the next write that finishes.
func (j *topicJournal) end() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.first + len(j.names)
}

// from returns the topics of all writes with this number or a higher one, and of the creations in progress. The list has no
// duplicates. It lacks the writes that the journal has dropped; the reader then finds that the list does not explain the change.
func (j *topicJournal) from(number int) []string {
	j.mu.Lock()
	names := slices.Concat(j.names[max(number-j.first, 0):], j.writing)
	j.mu.Unlock()
	slices.Sort(names)
	return slices.Compact(names)
}
