package txn

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file serves DescribeTransactions and ListTransactions. Both hide an id that has no record in the transaction log yet
// (inLog is false), and an id that was removed or has moved to another coordinator (its state is Dead).

// DescribedTransaction is a transactional id in DescribeTransactions.
type DescribedTransaction struct {
	State      State
	ProducerID int64
	Epoch      int16
	TimeoutMS  int32
	StartMS    int64                     // when the transaction began, in ms since 1970; −1 if there was none
	Partitions []protocol.TopicPartition // shared, must not be changed
}

// Describe handles a DescribeTransactions request for one id. Errors are
// kerr.TransactionalIDNotFound, InvalidRequest, CoordinatorNotAvailable,
// CoordinatorLoadInProgress, NotCoordinator.
func (c *Coordinator) Describe(id string) (DescribedTransaction, error) {
	if err := checkID(id); err != nil {
		return DescribedTransaction{}, err
	}
	e, err := c.ids.Get(id)
	switch {
	case err != nil:
		return DescribedTransaction{}, err
	case e == nil:
		return DescribedTransaction{}, kerr.TransactionalIDNotFound
	}
	t := e.Lock()
	defer e.Unlock()
	if !t.inLog || t.state == Dead {
		return DescribedTransaction{}, kerr.TransactionalIDNotFound
	}
	return DescribedTransaction{
		State:      t.state,
		ProducerID: t.producerID,
		Epoch:      t.epoch,
		TimeoutMS:  t.timeoutMS,
		StartMS:    t.startMS,
		Partitions: t.partitions,
	}, nil
}

// ListFilter selects the ids in ListTransactions. To select all, set AnyState and a negative
// LongerMS.
type ListFilter struct {
	ProducerIDs []int64 // any if empty
	States      []State // ignored with AnyState
	AnyState    bool
	// LongerMS selects transactions that began more than this many ms ago. As in Kafka 3.9, it also
	// selects ids without a transaction. If it is negative, it selects all.
	LongerMS int64
}

func (f *ListFilter) shows(t *transaction, now time.Time) bool {
	if !t.inLog || t.state == Dead {
		return false
	}
	producerMatches := len(f.ProducerIDs) == 0 || slices.Contains(f.ProducerIDs, t.producerID)
	stateMatches := f.AnyState || slices.Contains(f.States, t.state)
	ageMatches := f.LongerMS < 0 || now.UnixMilli()-t.startMS > f.LongerMS
	return producerMatches && stateMatches && ageMatches
}

// ListedTransaction is a transactional id in ListTransactions.
type ListedTransaction struct {
	ID         string
	ProducerID int64
	State      State
}

// List handles a ListTransactions request. It returns the ids that this broker coordinates, sorted.
// Errors are kerr.CoordinatorNotAvailable, and CoordinatorLoadInProgress while any partition is
// still loading.
func (c *Coordinator) List(f ListFilter) (list []ListedTransaction, err error) {
	if !c.ids.Running() {
		return nil, errNotAvailable
	}
	now := time.Now()
	for _, p := range c.ids.Partitions() { // the partitions of the transaction log that this broker leads
		if p.Loading() {
			return nil, errLoading
		}
		for _, e := range p.Entries() {
			t := e.Lock()
			if f.shows(t, now) {
				list = append(list, ListedTransaction{ID: t.id, ProducerID: t.producerID, State: t.state})
			}
			e.Unlock()
		}
	}
	slices.SortFunc(list, func(a, b ListedTransaction) int { return cmp.Compare(a.ID, b.ID) })
	return list, nil
}
