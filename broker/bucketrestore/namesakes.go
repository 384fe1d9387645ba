package bucketrestore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/tiering/heartbeat"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
)

// If a topic was deleted and created again, the bucket can have several topics with the same name and different ids. This file
// finds the newest of these "namesakes".
//
// It cannot use the objects' modification times, because a copy of a bucket has new ones. It uses the upload times in the
// segments' manifests, and the heartbeats.

// namesake is one of the topics with the same name.
type namesake struct {
	*inventory.Topic
	first, last int64 // the times of its first and last upload in ms, by the brokers' clocks; 0 if no manifest tells
	inHeartbeat bool  // a broker had the topic when it wrote its last heartbeat
}

func (s *source) readNamesake(ctx context.Context, t *inventory.Topic) (namesake, error) {
	hasTopic := func(b heartbeat.Stored) bool { return b.Has(t.ID.String()) }
	n := namesake{Topic: t, inHeartbeat: slices.ContainsFunc(s.beats, hasTopic)}
	err := inventory.ReadManifests(ctx, s.store, t.Uploads)
	for _, u := range t.Uploads {
		if u.Segment == nil || u.Segment.EventTimestamp <= 0 {
			continue
		}
		n.last = max(n.last, u.Segment.EventTimestamp)
		if n.first == 0 || u.Segment.EventTimestamp < n.first {
			n.first = u.Segment.EventTimestamp
		}
	}
	return n, err
}

// follows reports whether n was created after the other topic was deleted. All uploads of n must be later than those of the
// other. And the heartbeats must not contradict that, as they would by listing only the other topic.
func (n namesake) follows(other namesake) bool {
	uploadedLater := other.last > 0 && n.first > other.last
	contradicted := other.inHeartbeat && !n.inHeartbeat
	return uploadedLater && !contradicted
}

func (n namesake) String() string {
	format := func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
	uploaded := "no manifest with a time"
	if n.last > 0 {
		uploaded = fmt.Sprintf("uploaded from %s to %s", format(n.first), format(n.last))
	}
	if n.inHeartbeat {
		uploaded += ", and in a broker's last heartbeat"
	}
	return fmt.Sprintf("%v (%s, %s)", n.ID, text.Count(len(n.Uploads), "segment"), uploaded)
}

// newestOf returns the newest of the topics with one name. If the objects do not show which one that is, it returns an
// error that asks the operator to choose.
func (p planner) newestOf(ctx context.Context, topics []*inventory.Topic) (_ *inventory.Topic, err error) {
	if len(topics) == 1 {
		return topics[0], nil
	}
	p.from.options.Progress(fmt.Sprintf("Reading the manifests of %d topics with the name %s.", len(topics), topics[0].Name))
	all := make([]namesake, len(topics))
	for i, t := range topics {
		if all[i], err = p.from.readNamesake(ctx, t); err != nil {
			return nil, err
		}
	}
	for _, n := range all {
		mayBeNewer := func(other namesake) bool { return other.Topic != n.Topic && !n.follows(other) }
		if !slices.ContainsFunc(all, mayBeNewer) {
			return n.Topic, nil
		}
	}
	var choices []string
	for _, n := range all {
		state, _, err := p.to.znodes.Topic(n.Name, n.ID)
		if err != nil {
			return n.Topic, err
		}
		if state == backup.TopicPresent { // the new cluster has this topic already, so the operator has chosen it in an earlier run
			return n.Topic, nil
		}
		choices = append(choices, n.String())
	}
	return nil, fmt.Errorf("nothing has changed, because the objects do not show which topic with the name %s was the last: %s. "+
		"Choose one with --topics ID; then repeat the command without --topics for the other topics",
		topics[0].Name, strings.Join(choices, " or "))
}
