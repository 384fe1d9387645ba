package share

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

// acknowledge applies the acknowledgements of a request in memory, and returns the share-partitions that have got some. The caller
// holds the session's lock. After releasing it, the caller starts their writes with partition.step.
//
// prefetch is nil unless the group is a job queue. cleanStop is nil unless the member stops, and gives back unprocessed records.
func (c *Call) acknowledge(s *session, req *Request, rights *rights, prefetch *prefetch, cleanStop *cleanStop) (changed []*partition) {
	for i := range req.Partitions {
		q := &req.Partitions[i]
		if req.Fetch && len(q.Acks) == 0 {
			continue
		}
		if c.acks == nil {
			c.acks = make([]Result, 0, len(req.Partitions)-i) // the slice must never grow, because pendingAck points into it
		}
		c.acks = append(c.acks, Result{PartitionID: q.PartitionID})
		result := &c.acks[len(c.acks)-1]
		p, err := s.ackTarget(q, req.Renew, rights)
		acks := q.Acks
		if p != nil && cleanStop != nil {
			acks = cleanStop.filterAcks(p, acks)
		}
		if p != nil && len(acks) > 0 {
			if prefetch != nil {
				err = prefetch.acknowledge(p, acks, pendingAck{c, result}) // also notes the member's progress
			} else {
				err = p.acknowledge(s.holder, acks, pendingAck{c, result})
			}
			changed = append(changed, p)
		}
		if err != nil {
			result.AckErr = err
		}
	}
	return changed
}

// ackTarget checks the acknowledgements for a partition, and returns their share-partition. It returns nil if there are
// no acknowledgements. renew says whether the request is allowed to renew the locks of records.
func (s *session) ackTarget(q *PartitionRequest, renew bool, rights *rights) (*partition, error) {
	if err := rights.check(s.manager.cfg.View, q.Topic); err != nil {
		return nil, err
	}
	if q.Refusal != nil {
		return nil, q.Refusal
	}
	if err := queue.CheckAcks(q.Acks, renew); err != nil {
		return nil, err
	}
	if len(q.Acks) == 0 {
		return nil, nil
	}
	// Use the session's share-partition unless it has closed. Otherwise look for one that is loaded now.
	if e := s.byID[q.PartitionID]; e != nil && e.part != nil && e.part.closeErr() == nil {
		return e.part, nil
	}
	if _, err := s.manager.leadership(q.PartitionID); err != nil {
		return nil, err
	}
	if p := s.manager.loaded(state.Key{Group: s.key.group, TopicID: q.Topic, Partition: q.Partition}); p != nil {
		return p, nil
	}
	return nil, errNotFetched
}

var errNotFetched = apierror.New(kerr.UnknownTopicOrPartition,
	"No member of the group has fetched the partition since this broker became its leader.")

// pendingAck stands for the acknowledgements of one request for one partition, until they are stored.
type pendingAck struct {
	call   *Call
	result *Result
}

func (a pendingAck) complete(err error) {
	a.result.AckErr = err
	a.call.done()
}
