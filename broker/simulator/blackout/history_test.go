package blackout

import (
	"fmt"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/protocol"
)

// place is an offset of a partition.
type place struct {
	protocol.TopicPartition
	offset int64
}

func (p place) String() string { return fmt.Sprintf("%v at %d", p.TopicPartition, p.offset) }

// content is a record or a marker. Each value that a client writes is unique.
type content struct {
	key, value    string
	transactional bool // false for a marker
}

// entry is a record in its place.
type entry struct {
	place
	content
}

// transaction is one transaction of a producer.
type transaction struct {
	id string // the transactional id
	// name is the value of its records, and the group for which it commits an offset.
	name    string
	topics  []string // each gets recordsPerTopic records
	synced  bool     // all these topics have flush.messages=1
	era     int      // in which it began
	outcome outcome
	// failure is the error with which the broker has refused it before its timeout, or nil.
	failure error
}

const recordsPerTopic = 2

// outcome is what a producer knows about its transaction.
type outcome int

const (
	aborted outcome = iota // no broker has accepted a request to commit it
	unknown
	committed
)

// history is what has happened in a run. Its methods may be called concurrently, and the checker holds mu.
type history struct {
	mu    sync.Mutex
	fault fault
	era   int
	// committed has all that was committed at a place, according to clients and to the leaders' logs before each failure.
	committed map[place][]content
	// acknowledged has the records of the present era whose producers got a response.
	acknowledged []entry
	// seen has the values that each reader has got from each topic.
	seen         map[string]map[sighting]bool
	transactions map[string]transaction // by name
}

type sighting struct{ topic, value string }

func newHistory(f fault) *history {
	return &history{
		fault:        f,
		committed:    map[place][]content{},
		seen:         map[string]map[sighting]bool{},
		transactions: map[string]transaction{},
	}
}

func (h *history) currentEra() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.era
}

// beginEra is called after each failure.
func (h *history) beginEra() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.era++
	h.acknowledged = nil
}

func (h *history) addCommitted(e entry) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Contains(h.committed[e.place], e.content) {
		h.committed[e.place] = append(h.committed[e.place], e.content)
	}
}

// addAcknowledged records the response to a request that was sent in this era.
func (h *history) addAcknowledged(e entry, era int) {
	h.addCommitted(e)
	h.mu.Lock()
	defer h.mu.Unlock()
	if era == h.era {
		h.acknowledged = append(h.acknowledged, e)
	}
}

func (h *history) addSeen(reader string, e entry) {
	h.addCommitted(e)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.seen[reader] == nil {
		h.seen[reader] = map[sighting]bool{}
	}
	h.seen[reader][sighting{e.Topic, e.value}] = true
}

func (h *history) setTransaction(t transaction) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.transactions[t.name] = t
}

func (h *history) transactionNames() (names []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for name := range h.transactions {
		names = append(names, name)
	}
	return names
}
