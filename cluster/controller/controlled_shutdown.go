package controller

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/twmb/franz-go/pkg/kerr"
)

// AnyBrokerEpoch is the broker epoch of requests whose version has none. It is not checked.
const AnyBrokerEpoch = -1

type shutdownResult struct {
	led []protocol.TopicPartition // the partitions that the broker still leads
	err error
}

// ControlledShutdown prepares the shutdown of a broker. A broker calls it before it stops
// anything, so that each partition keeps a leader. Other replicas take over the broker's
// leaderships, and the broker leaves the ISRs of the partitions that it follows. Until it
// registers again, it gets no leadership and joins no ISR.
//
// ControlledShutdown returns the partitions that the broker still leads, in order. These
// have other replicas, but none in sync. The broker may ask again. Partitions without other
// replicas are not included.
//
// The error wraps kerr.NotController, kerr.BrokerNotAvailable if the broker is not
// registered, or kerr.StaleBrokerEpoch if it has registered again since. As with Kafka, an
// epoch higher than the known one is accepted, because the controller may not have read the
// new registration yet.
func (c *Controller) ControlledShutdown(ctx context.Context, broker int32, brokerEpoch int64) ([]protocol.TopicPartition, error) {
	// An error from the function below ends the term, so a mere refusal is returned inside the result.
	result, err := runInLoop(ctx, c, func(t *term) (shutdownResult, error) {
		if err := t.beginShutdown(broker, brokerEpoch); err != nil {
			return shutdownResult{err: err}, nil
		}
		led, err := t.moveLeaderships(broker)
		return shutdownResult{led: led}, err
	})
	if err == nil {
		err = result.err
	}
	if err != nil {
		return nil, fmt.Errorf("controlled shutdown of broker %d: %w", broker, err)
	}
	return result.led, nil
}

func (t *term) beginShutdown(id int32, epoch int64) error {
	b, live := t.st.brokers[id]
	if !live {
		return fmt.Errorf("the broker is not registered: %w", kerr.BrokerNotAvailable)
	}
	if epoch != AnyBrokerEpoch && epoch < b.Epoch {
		return fmt.Errorf("the request has broker epoch %d, the registration has %d: %w", epoch, b.Epoch, kerr.StaleBrokerEpoch)
	}
	t.logger.Info("a broker asks for a controlled shutdown", "broker", id)
	b.shuttingDown = true
	return nil
}

// moveLeaderships moves a broker's leaderships to other replicas and removes the broker
// from ISRs. It returns the partitions that the broker still leads.
func (t *term) moveLeaderships(id int32) ([]protocol.TopicPartition, error) {
	var led, followed []*partition
	for _, p := range t.st.hostedBy(id) {
		switch {
		case len(p.assignment.Replicas) == 1: // no other replica could take over
		case p.state.Leader == id:
			led = append(led, p)
		default:
			followed = append(followed, p)
		}
	}
	var noLogEnds partitionLogs // only an election outside the ISR needs the log ends of the replicas
	if err := t.elector.electAll(election.LeaderStopping, led, noLogEnds); err != nil {
		return nil, err
	}
	if err := t.stopFollowing(id, followed); err != nil {
		return nil, err
	}
	var kept []protocol.TopicPartition
	for _, p := range led {
		if p.state.Leader == id {
			kept = append(kept, p.TopicPartition)
		}
	}
	return kept, nil
}

// stopFollowing tells a broker to stop following partitions, and removes it from their ISRs.
func (t *term) stopFollowing(id int32, followed []*partition) error {
	var b brokerUpdates
	for _, p := range followed {
		b.addStop(id, p.TopicPartition, stop{leaderEpoch: p.state.LeaderEpoch})
	}
	b.enqueue(t.st)
	withoutBroker := func(p *partition) (zkmeta.PartitionState, bool) {
		return t.st.choose(p, election.Event{Kind: election.ReplicasStopped, Leaves: func(other int32) bool { return other == id }})
	}
	notifyOtherReplicas := func(b *brokerUpdates, p *partition) {
		const mayCreateLog = false
		others := lists.Filter(p.assignment.Replicas, func(other int32) bool { return other != id })
		b.addRolesAndState(p, others, mayCreateLog)
	}
	return t.writer.update(followed, withoutBroker, notifyOtherReplicas)
}
