package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/configreport"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// A deleted topic comes back with the same id when the mirror copies it again. The share coordinators keep the positions of
// queues by that id, and delete them only now and then. A queue with an old position would skip records.

// Leftovers reports on the states that this broker coordinates, and begins to delete those of deleted topics.
func (m *Manager) Leftovers(ctx context.Context) (l mirrorstatus.Leftovers) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	m.cfg.ShareState.DeleteOrphans(ctx)
	var ids map[protocol.TopicID]bool
	l.Loaded, ids = m.cfg.ShareState.Topics()
	for id := range ids {
		l.TopicIDs = append(l.TopicIDs, id.String())
	}
	return l
}

var errLeftovers = errors.New("the positions of queues in an earlier copy are still being deleted")

// leftovers returns the ids of all topics that queues have a position in.
func (c *Config) leftovers(ctx context.Context) (map[string]bool, error) {
	states, exists := c.View.Snapshot().Topic(protocol.ShareGroupStateTopic)
	if !exists {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	leaders := map[int32][]string{}
	for _, p := range states.Partitions {
		leaders[p.Leader] = []string{""}
	}
	results := configreport.AskBrokers[mirrorstatus.Leftovers](ctx, c.sendTo, kmsg.ConfigResourceTypeBroker, mirrorstatus.LeftoversName, leaders)
	for _, p := range states.Partitions {
		if !slices.Contains(results[p.Leader][""].Report.Loaded, p.ID) {
			return nil, fmt.Errorf("no broker serves %s-%d now, which may have positions of queues in an earlier copy", states.Name, p.ID)
		}
	}
	ids := map[string]bool{}
	for _, result := range results {
		for _, id := range result[""].Report.TopicIDs {
			ids[id] = true
		}
	}
	return ids, nil
}
