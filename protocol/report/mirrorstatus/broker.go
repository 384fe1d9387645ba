package mirrorstatus

import (
	"maps"
	"slices"
)

// Broker is a broker's report on all that it knows about mirrors.
type Broker struct {
	Partitions map[string][]Partition `json:"partitions,omitempty"` // the partitions that it leads, by topic
	Rounds     map[string]Round       `json:"rounds,omitempty"`     // the last round of each mirror
	Stored     *Stored                `json:"stored,omitempty"`     // only from the controller
}

const hiddenReason = "you need Alter on the cluster to see the reason"

// Hide removes from the report what a user without Alter on the cluster may not see: the topics and groups for which the
// functions return true, and reasons that can name ACLs or groups. It clones the slices and maps of
// a round before it changes them, because the running mirror still uses them.
func (b Broker) Hide(topic, group func(name string) bool) {
	maps.DeleteFunc(b.Partitions, func(name string, _ []Partition) bool { return topic(name) })
	if b.Stored != nil {
		b.Stored.Topics = slices.DeleteFunc(b.Stored.Topics, func(t Topic) bool { return topic(t.Name) })
	}
	for mirror, r := range b.Rounds {
		r.Problems = slices.DeleteFunc(slices.Clone(r.Problems), func(p Problem) bool { return topic(p.Topic) })
		r.Groups = slices.DeleteFunc(slices.Clone(r.Groups), func(g Group) bool { return group(g.Name) })
		for i := range r.Groups {
			g := &r.Groups[i]
			g.Behind = slices.DeleteFunc(slices.Clone(g.Behind), topic)
			g.StreamsTopics = slices.DeleteFunc(slices.Clone(g.StreamsTopics), func(t StreamsTopic) bool { return topic(t.Name) })
		}
		r.SourceEnds = maps.Clone(r.SourceEnds)
		maps.DeleteFunc(r.SourceEnds, func(name string, _ []int64) bool { return topic(name) })
		if r.ACLs.State == Conflict { // the reason can quote an ACL that could not be changed
			r.ACLs.Reason = hiddenReason
		}
		if r.RestoreError != "" { // it names a group
			r.RestoreError = hiddenReason
		}
		b.Rounds[mirror] = r
	}
}

// Stored is what ZooKeeper has about mirrors.
type Stored struct {
	Error    string            `json:"error,omitempty"`
	Settings map[string]string `json:"settings,omitempty"`
	Topics   []Topic           `json:"topics,omitempty"`
}

// Topic is a topic that a mirror has created.
type Topic struct {
	Name         string           `json:"name"`
	Mirror       string           `json:"mirror"`
	State        string           `json:"state"`             // the value of the topic's setting for its mirror state
	LeaderEpochs []int32          `json:"leaderEpochs"`      // by partition; empty while the topic is being created
	Stopped      map[int32]string `json:"stopped,omitempty"` // by partition: why it cannot be copied further, such as "diverged"
	Ends         []int64          `json:"ends,omitempty"`    // by partition: the offset at which copying has ended
}
