package txn

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// submit checks the names in a request, and dispatches it.
func (c *Coordinator) submit(r *request) {
	tooLong := func(tp protocol.TopicPartition) bool { return len(tp.Topic) > protocol.MaxTopicNameLength }
	err := checkID(r.id)
	if err == nil && slices.ContainsFunc(r.partitions, tooLong) {
		err = fmt.Errorf("a topic's name has at most %d characters: %w", protocol.MaxTopicNameLength, kerr.InvalidRequest)
	}
	if err != nil {
		r.refuse(err)
		return
	}
	c.dispatch(r)
}

// checkID returns kerr.InvalidRequest for an id that cannot exist.
func checkID(id string) error {
	switch {
	case id == "":
		return kerr.InvalidRequest
	case len(id) > coordinator.MaxString:
		return fmt.Errorf("a transactional id of %d bytes cannot be stored: at most %d: %w",
			len(id), coordinator.MaxString, kerr.InvalidRequest)
	}
	return nil
}

// dispatch passes a request to the state machine of its transactional id. Only InitProducerId
// may create a transactional id.
func (c *Coordinator) dispatch(r *request) {
	p, err := c.ids.Partition(r.id) // the id's partition of __transaction_state
	if err != nil {
		r.refuse(err)
		return
	}
	e, err := p.Get(r.id)
	if err != nil {
		r.refuse(err)
		return
	}
	if e == nil { // the transactional id does not exist
		if r.op != opInit {
			r.refuse(errIDMapping)
			return
		}
		if r.fetchedProducerID == NoProducerID { // a new transactional id first needs a producer id
			c.withNewProducerID(p, r)
			return
		}
		e, err = p.GetOrCreate(r.id)
		if err != nil {
			r.refuse(err)
			return
		}
	}
	var fx effects
	// e.Begin locks the state machine t. e.End unlocks it, and carries out fx.
	t, now := e.Begin()
	t.handle(now, r, &fx)
	e.End(&fx)
}

// withNewProducerID gets a new producer id in the background, and dispatches the request
// again.
func (c *Coordinator) withNewProducerID(p *partition, r *request) {
	err := p.Go(func(ctx context.Context) {
		id, err := c.nextProducerID(ctx)
		if err != nil {
			r.refuse(err)
			return
		}
		r.fetchedProducerID = id
		c.dispatch(r)
	})
	if err != nil {
		r.refuse(err)
	}
}

func (r *request) refuse(err error) {
	r.respond(InitResult{ProducerID: NoProducerID, Epoch: NoEpoch, Err: err})
}

// do carries out an action of a transactional id's state machine.
func (c *Coordinator) do(e *txnEntry, a action) {
	switch {
	case a.writeMarkers != nil:
		c.markers.add(e, a.writeMarkers)
	case a.needsProducerID != nil:
		c.withNewProducerID(e.Partition, a.needsProducerID)
	case a.timedOut != nil:
		c.timeouts.log(e.Key, a.timedOut)
	case a.again != nil:
		// The request has reached a state machine that was removed meanwhile, so c.dispatch must look up its id again. That can append
		// to the log, which a goroutine that is acknowledging a write must not do. This might be such a goroutine, so start a new one.
		r := a.again
		if err := e.Partition.Go(func(context.Context) { c.dispatch(r) }); err != nil {
			r.refuse(err)
		}
	default:
		a.respond(a.result)
	}
}
