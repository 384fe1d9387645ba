package console

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// tiers says where the records of a topic with tiered storage are: on the brokers' disks, or in the remote store.
type tiers struct {
	diagnose.TieredTopic
	Sum      diagnose.TierTotal
	Problems []diagnose.Problem
	Notes    []string
}

// tierStates has the CSS class and the label of each state of a partition.
var tierStates = map[string]struct{ class, label string }{
	diagnose.TierOK:          {"ok", "OK"},
	diagnose.TierBehind:      {"warn", "Behind"},
	diagnose.TierFailing:     {"bad", "Failing"},
	diagnose.TierLoading:     {"idle", "Loading"},
	diagnose.TierOffsetsOnly: {"idle", "Offsets only"},
	diagnose.TierUnknown:     {"warn", "Unknown"},
}

// tiers returns the tiering state of the named topics, by name. It omits topics that are not tiered, and topics whose metadata or
// settings it cannot read. The page is then shown without their tiering state.
func (r *request) tiers(names ...string) map[string]*tiers {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), stepTimeout)
	defer cancel()
	ownBroker := r.client.SeedBrokers()[0]
	meta, err := admin.Metadata(ctx, ownBroker, names...)
	if err != nil {
		return nil
	}
	topics, _ := admin.TieredTopics(ctx, r.topicQuery(meta)) // another part of the page reports unreadable settings
	found := map[string]*tiers{}
	for i, t := range topics {
		one := topics[i : i+1] // the checks take a list of topics
		found[t.Name] = &tiers{
			TieredTopic: t,
			Sum:         diagnose.SumTiers(t),
			Problems:    diagnose.TieredTopics(one, time.Now()),
			Notes:       uncheckedNotes(admin.UnknownTiers(one)),
		}
	}
	return found
}

// size formats a sum of bytes. It marks the sum with ≥ if some partitions are missing from it. An unknown sum is shown as a dash.
func (t *tiers) size(sum int64) string {
	if t.Sum.Uncounted > 0 && sum != unknown {
		return "≥\u00a0" + formatBytes(sum)
	}
	return formatBytes(sum)
}

// partitionsOf returns the tiering state of the partitions in rows. rows is the current page of the topic's partitions,
// sorted by id, so its first and last row give the range.
func (t *tiers) partitionsOf(rows []partitionRow) []diagnose.TieredPartition {
	return slices.DeleteFunc(slices.Clone(t.Partitions), func(p diagnose.TieredPartition) bool {
		return len(rows) == 0 || p.ID() < rows[0].ID || p.ID() > rows[len(rows)-1].ID
	})
}
