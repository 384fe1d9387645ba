package share

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// entry is a partition of a session.
type entry struct {
	id   PartitionID
	part *partition // nil if it could not be attached
	// forgotten means that the client has removed the partition. It is no longer fetched, but the entry stays while the member holds
	// its records.
	forgotten bool
	failed    bool // the last response had an error for it
}

// maxUnknownPartitions is how many more partitions a session may have than the cluster.
const maxUnknownPartitions = 1000

// update adds and forgets the partitions of a fetch. The caller holds mu.
func (s *session) update(req *Request) error {
	for i := range req.Partitions {
		id := req.Partitions[i].PartitionID
		if e := s.byID[id]; e != nil {
			if e.forgotten && e.part != nil {
				// The member fetches this partition again. The group's offsets may have been reset meanwhile, so ask the share
				// coordinator whether the loaded state is still valid.
				e.part.validateState()
			}
			e.forgotten = false
			continue
		}
		if len(s.entries) >= maxUnknownPartitions+s.manager.cfg.View.Snapshot().PartitionCount() {
			return apierror.New(kerr.InvalidRequest, "The share session has %d partitions, far more than the cluster.", len(s.entries))
		}
		if !s.manager.memory.reserve(entryBytes) {
			return errSessionRoom
		}
		e := &entry{id: id}
		s.entries = append(s.entries, e)
		s.byID[id] = e
	}
	for _, id := range req.Forgotten {
		if e := s.byID[id]; e != nil {
			e.forgotten = true
		}
	}
	return nil
}

// prune removes the forgotten partitions of which the member holds nothing. The caller holds mu.
func (s *session) prune() {
	s.entries = slices.DeleteFunc(s.entries, func(e *entry) bool {
		if !e.forgotten {
			return false
		}
		if e.part != nil && e.part.sessionHoldsRecords(s.holder) {
			return false
		}
		e.detach()
		delete(s.byID, e.id)
		s.manager.memory.release(entryBytes)
		return true
	})
}

// resolve returns the share-partition of an entry, or the error for the client, such as a missing right. It attaches the
// share-partition if necessary, and replaces one that has failed. The caller holds mu.
func (s *session) resolve(e *entry, rights *rights) (*partition, error) {
	if e.part != nil && e.part.closeErr() != nil {
		e.detach()
	}
	if e.part != nil {
		return e.part, rights.checkName(e.part.name.Topic)
	}
	if err := rights.check(s.manager.cfg.View, e.id.Topic); err != nil {
		return nil, err
	}
	var err error
	e.part, err = s.manager.attach(s.key.group, e.id)
	return e.part, err
}

func (e *entry) detach() {
	if e.part != nil {
		e.part.detach()
		e.part = nil
	}
}

// attached returns the share-partitions of the session. It leaves out the entries that have no share-partition, for example after
// an error. The caller holds the session's lock.
func (s *session) attached() []*partition {
	parts := make([]*partition, 0, len(s.entries))
	for _, e := range s.entries {
		if e.part != nil {
			parts = append(parts, e.part)
		}
	}
	return parts
}

// fetched returns the share-partitions from which the member fetches. It takes mu.
func (s *session) fetched() (parts []*partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if e.part != nil && !e.forgotten {
			parts = append(parts, e.part)
		}
	}
	return parts
}

// held returns the number of records that the member has not acknowledged. It takes mu.
func (s *session) held() (records int64) {
	s.mu.Lock()
	parts := s.attached()
	s.mu.Unlock()
	for _, p := range parts {
		records += p.countHeld(s.holder)
	}
	return records
}

// holdsLastDelivery reports whether the member still holds a record in its last delivery.
func (s *session) holdsLastDelivery() bool {
	p := s.lastDelivery.Load()
	if p == nil {
		return false
	}
	stillHolds := p.sessionHoldsLastDelivery(s.holder)
	if !stillHolds {
		s.lastDelivery.CompareAndSwap(p, nil) // later calls need not look again
	}
	return stillHolds
}
