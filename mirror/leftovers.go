package mirror

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// If a copied topic is deleted here, the mirror creates it again with the same topic id. The share coordinators store the
// positions of queues by topic id, and delete those of deleted topics only periodically. Such a leftover position would make a
// queue skip records of the new copy. The mirror therefore checks for leftovers before it creates a topic.

// Leftovers responds to the request that topicsWithPositions sends. It begins to delete the queue positions of deleted topics at
// this broker's share coordinator. It reports all topics that still have positions there, deleted or not, and which partitions of
// the share state topic are loaded.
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

// topicsWithPositions asks all share coordinators for the ids of the topics in which any queue has a position. If the id of a
// topic that is yet to be created is among them, those positions are leftovers.
func (c *Config) topicsWithPositions(ctx context.Context) (map[string]bool, error) {
	stateTopic, exists := c.View.Snapshot().Topic(protocol.ShareGroupStateTopic)
	if !exists {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	// The share coordinators are the leaders of that topic's partitions.
	const wholeBroker = ""
	resourcesByBroker := map[int32][]string{} // the names of the resources to ask for, by broker
	for _, p := range stateTopic.Partitions {
		resourcesByBroker[p.Leader] = []string{wholeBroker}
	}
	results := report.AskBrokers[mirrorstatus.Leftovers](ctx, c.sendTo,
		kmsg.ConfigResourceTypeBroker, mirrorstatus.LeftoversName, resourcesByBroker)
	// The result is complete only if each partition's leader has responded, and has loaded that partition.
	for _, p := range stateTopic.Partitions {
		if !slices.Contains(results[p.Leader][wholeBroker].Report.Loaded, p.ID) {
			return nil, fmt.Errorf("no broker serves %s-%d now, which may have positions of queues in an earlier copy", stateTopic.Name, p.ID)
		}
	}
	ids := map[string]bool{}
	for _, result := range results {
		for _, id := range result[wholeBroker].Report.TopicIDs {
			ids[id] = true
		}
	}
	return ids, nil
}
