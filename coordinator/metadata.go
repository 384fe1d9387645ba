package coordinator

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file tells the state machines of created and deleted topics.

// MetadataChange says that topics or partitions were created or deleted. Changes of leaders or
// replicas are not reported.
type MetadataChange struct {
	// Created are the topics that are new or have new partitions. A topic that replaces another one
	// of the same name is new, and the partitions of the old one are in Deleted.
	Created []string
	Deleted []protocol.TopicPartition
}

// EveryTopic is the label of a key that must see every MetadataChange. No topic can have this name, because of the space.
const EveryTopic = "every topic"

// labels returns the labels of the keys that the change concerns.
func (c MetadataChange) labels() []string {
	labels := append([]string{EveryTopic}, c.Created...)
	for _, tp := range c.Deleted {
		labels = append(labels, tp.Topic)
	}
	slices.Sort(labels)
	return slices.Compact(labels)
}

// MetadataStep is the step with which a state machine handles a MetadataChange.
type MetadataStep[M, A any] func(m M, now time.Time, fx *Effects[A])

// MetadataChanged runs the step of Config.OnMetadata on the keys that the change concerns. It must
// be called on every broker, in the order of the changes. It does not wait for a partition that is
// loading. That partition's keys run the step before they serve requests.
func (r *Runtime[M, A]) MetadataChanged(change MetadataChange) {
	if slices.ContainsFunc(change.Deleted, func(tp protocol.TopicPartition) bool { return tp.Topic == r.cfg.Topic }) {
		// The coordinator's own topic was deleted. Forget its number of partitions, because a new topic may have another one.
		r.count.Store(0)
	}
	if r.cfg.OnMetadata == nil {
		return
	}
	step := r.cfg.OnMetadata(change)
	labels := change.labels()
	for _, p := range r.Partitions() {
		p.afterLoaded(func() {
			for _, e := range p.index.find(labels) {
				e.step(step)
			}
		})
	}
}
