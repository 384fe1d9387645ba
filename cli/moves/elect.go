package moves

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
)

// Elect makes the preferred replica of each partition its leader, if that replica runs and is in sync.
func (c Cluster) Elect(ctx context.Context, ids []plan.ID) error {
	ids = slices.Compact(slices.SortedFunc(slices.Values(ids), plan.ID.Compare))
	if len(ids) == 0 {
		return nil
	}
	topics := make([]string, len(ids))
	for i, id := range ids {
		topics[i] = id.Topic
	}
	topics = slices.Compact(topics)
	// Wait until the metadata of every running broker shows the preferred leaders. awaitBrokers repeats the function after an error.
	err := c.awaitBrokers(ctx, func(broker int32) error {
		s, err := c.metadata(ctx, c.broker(broker), topics...)
		if err != nil {
			return err
		}
		req := kmsg.NewPtrElectLeadersRequest()
		req.Topics = neededElections(s, ids)
		if len(req.Topics) == 0 {
			return nil
		}
		// Kafka sometimes misses the end of an election, and responds only after the request's timeout.
		// A short timeout leaves time for the next attempt, which sees the new leaders in the metadata.
		req.TimeoutMillis = c.timeoutMillis() / 10
		resp, err := req.RequestWith(ctx, controller{c})
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}
		// The request has succeeded. Still return an error, so that the next call checks the metadata.
		return errors.New("some partitions do not have their preferred leader yet")
	})
	if err != nil {
		return fmt.Errorf("cannot elect the preferred leaders: %w; run gracchus topic elect", err)
	}
	return nil
}

// neededElections returns the partitions whose preferred replica could lead but does not. The ids must be sorted by topic.
func neededElections(s *State, ids []plan.ID) (topics []kmsg.ElectLeadersRequestTopic) {
	for _, id := range ids {
		p := s.partition(id)
		if p == nil || len(p.Replicas) == 0 {
			continue
		}
		preferred := p.Replicas[0]
		runs := s.Broker(preferred) != nil
		canLead := runs && slices.Contains(p.ISR, preferred)
		if p.Leader == preferred || !canLead {
			continue
		}
		if n := len(topics); n == 0 || topics[n-1].Topic != id.Topic {
			topics = append(topics, kmsg.ElectLeadersRequestTopic{Topic: id.Topic})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, id.Partition)
	}
	return topics
}
