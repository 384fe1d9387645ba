package blackout

import (
	"fmt"
	"slices"
	"sync"
	"time"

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
	timestamp     int64
	transactional bool // false for a marker
}

func newContent(key, value string) content {
	return content{key: key, value: value, timestamp: time.Now().UnixMilli()}
}

func (c content) String() string {
	return fmt.Sprintf("%q=%q with time %d", c.key, c.value, c.timestamp)
}

func (c content) isTombstone() bool { return c.value == "" }

// entry is a record in its place.
type entry struct {
	place
	content
}

// transaction is one transaction of a producer.
type transaction struct {
	id string // the transactional id
	// name is the value of its records, and the group for which it commits an offset.
	name     string
	topics   []string // each gets recordsPerTopic records
	synced   bool     // all these topics have flush.messages=1
	era      int      // in which it began
	version2 bool     // of the protocol of transactions
	outcome  outcome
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
	mu                                sync.Mutex
	fault                             fault
	isDurable, hasDurableCoordinators bool // as in plan
	era                               int
	// committed has all that was committed at a place, according to clients and to the leaders' logs before each failure.
	committed map[place][]content
	// acknowledged has the records of the present era whose producers got a response.
	acknowledged []entry
	// seen has the values that each reader has got from each topic.
	seen         map[string]map[sighting]bool
	transactions map[string]transaction // by name
	// epochs has the leader epochs with which clients have got the batch that begins at a place.
	epochs map[place][]int32
	// malformed describes the batches with which a client could do nothing.
	malformed map[string]bool
	// offsets has the acknowledged offset of each group that commits only once.
	offsets map[string]int64
}

type sighting struct{ topic, value string }

func newHistory(f fault) *history {
	return &history{
		fault:        f,
		committed:    map[place][]content{},
		seen:         map[string]map[sighting]bool{},
		transactions: map[string]transaction{},
		epochs:       map[place][]int32{},
		malformed:    map[string]bool{},
		offsets:      map[string]int64{},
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

func (h *history) addEpoch(p place, epoch int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Contains(h.epochs[p], epoch) {
		h.epochs[p] = append(h.epochs[p], epoch)
	}
}

func (h *history) addMalformed(text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.malformed[text] = true
}

func (h *history) addOffset(group string, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.offsets[group] = offset
}

func (h *history) setTransaction(t transaction) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.transactions[t.name] = t
}

// groups returns the groups that commit only once: those of transactions, and those of offsets.
func (h *history) groups() (names []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for name := range h.transactions {
		names = append(names, name)
	}
	for name := range h.offsets {
		names = append(names, name)
	}
	return names
}
