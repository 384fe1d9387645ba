package mirrors

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file begins a drill and describes it. drill_end.go ends it.

// Drill tests whether this cluster could take over from the source. It lets a mirror's topics take writes for a while, then removes
// these writes and restores the groups' offsets. It works without the source, and changes no setting of the mirror. If it is
// interrupted, it can be repeated.
type Drill struct {
	Command
	Topics *mirrorconfig.Pattern // nil selects all topics
}

// Find describes the mirror with only the topics that the pattern selects. It fails unless all brokers have the feature mirror.version.
func (d *Drill) Find(ctx context.Context) (*Mirror, error) {
	m, err := d.findWithRetries(ctx)
	if err != nil {
		return nil, err
	}
	metadata, err := admin.Brokers(ctx, d.Client)
	if err != nil {
		return nil, err
	}
	// Brokers that do not respond are ignored here. The controller checks them when the state changes.
	_, lacking, _ := admin.BrokersByMirrorFeature(ctx, admin.TopicQuery{Client: d.Client, Metadata: metadata})
	if len(lacking) > 0 {
		return nil, fmt.Errorf("a drill needs the feature %s, which is missing on %s; first replace or stop those brokers",
			feature.Mirror, diagnose.BrokerNames(lacking))
	}
	return m.keepMatching(d.Topics), nil
}

// Begin sets the topics to DrillStarting, and waits until their leaders take writes. Meanwhile the leaders end the copy. The controller
// then stores where it ended (Topic.CopyEnds), and sets the topics to Drill.
func (d *Drill) Begin(ctx context.Context, topics []string) (*Mirror, error) {
	err := Poll(ctx, After(d.Patience), func() error {
		return alterAllOrNone(ctx, d.Client, topics, toState(mirrorconfig.DrillStarting))
	})
	if err != nil {
		return nil, err
	}
	return d.await(ctx, topics, Topic.leadersNotInDrill)
}

// leadersNotInDrill returns the partitions whose leaders do not take the drill's writes yet.
func (t Topic) leadersNotInDrill() Obstacles { return t.partitionsNotIn(mirrorstatus.Drill) }

// AwaitBegun is for the command that ends a drill, which may run before Begin has finished. It waits until the leaders of the
// topics have begun the drill. Only then is it known which records the end of the drill will discard.
func (d *Drill) AwaitBegun(ctx context.Context, topics []string) (*Mirror, error) {
	return d.await(ctx, topics, func(t Topic) Obstacles {
		if t.State == mirrorconfig.DrillStarting || t.State == mirrorconfig.Drill {
			return t.leadersNotInDrill()
		}
		return nil // no drill is beginning in this topic
	})
}

// WrittenInDrill returns the records that the end of the drill will discard, as one range of offsets per partition.
func (m *Mirror) WrittenInDrill() (written []OffsetRange) {
	for _, t := range m.Topics {
		for i, endBefore := range t.endsBeforeDrill() {
			if end := t.Partitions[i].End; end > endBefore {
				written = append(written, OffsetRange{
					TopicPartition: protocol.TopicPartition{Topic: t.Name, Partition: int32(i)},
					Offset:         endBefore,
					End:            end,
				})
			}
		}
	}
	return written
}

// endsBeforeDrill returns where the logs ended when their drill began, by partition. It is empty without a drill.
func (t Topic) endsBeforeDrill() []int64 {
	if !t.State.InDrill() {
		return nil
	}
	return t.CopyEnds[:min(len(t.CopyEnds), len(t.Partitions))] // so that each index is also valid in t.Partitions
}

func (m *Mirror) endsBeforeDrill() logEnds {
	ends := logEnds{}
	for _, t := range m.Topics {
		for i, end := range t.endsBeforeDrill() {
			ends.add(t.Name, int32(i), end)
		}
	}
	return ends
}

// DrillObstacles returns an obstacle for each topic in a drill, and for each problem of its partitions. Such a topic follows again only
// when a command ends the drill.
func (m *Mirror) DrillObstacles() (all Obstacles) {
	for _, t := range m.Topics {
		if t.State.InDrill() { // DrillStarting, Drill or DrillEnding
			all.addLasting(t.Name, "a drill is under way, so no records are copied; gracchus mirror drill end %s ends it", m.Name)
		}
		if t.State == mirrorconfig.DrillEnding {
			all = append(all, t.partitionsNotIn(mirrorstatus.Discarded)...) // the partitions that have not discarded the drill's records yet
		}
		for i, p := range t.Partitions {
			if p.State == mirrorstatus.Drill && p.Reason != "" { // the leader takes writes, but reports a problem
				all.add(t.partitionName(i), "%s", p.Reason)
			}
		}
	}
	return all
}
