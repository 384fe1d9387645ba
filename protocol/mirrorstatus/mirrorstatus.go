// Package mirrorstatus has what brokers report about mirrors (see package configreport). It is not a promised API, but
// brokers and commands of two releases exchange it.
package mirrorstatus

import (
	"maps"
	"slices"
)

// The names of the reports.
const (
	// ConfigName is a Broker for a broker. For a topic, it is a list of the Partitions that the broker leads.
	ConfigName = "gracchus.mirror.status"
	// The names of these reports of a broker end with that of a mirror.
	ProbePrefix   = "gracchus.mirror.status.probe."   // a Probe
	RefreshPrefix = "gracchus.mirror.status.refresh." // a Round that begins after the request
	// LeftoversName is the Leftovers of a broker. Only brokers ask for it.
	LeftoversName = "gracchus.mirror.status.leftovers"
)

// State is what a partition does, or why a topic is not copied.
type State string

// The states of partitions.
const (
	Starting  State = "starting" // the leader has not compared the two logs yet
	Following State = "following"
	Retrying  State = "retrying" // the source or this broker has an error that may pass
	Stopping  State = "stopping"
	Ready     State = "ready" // the copy has ended, and all of it is committed
	Promoted  State = "promoted"
	Unknown   State = "unknown" // no leader has reported; only commands use it

	// These need an operator.
	Diverged       State = "diverged"
	Stale          State = "stale"
	Damaged        State = "damaged"
	Denied         State = "denied"
	SourceMissing  State = "source-missing"
	SourceReplaced State = "source-replaced"
	WrongCluster   State = "wrong-cluster"
)

// The states of topics in a Problem, besides Retrying and Denied.
const (
	Conflict State = "conflict" // another topic has the name here
	Skipped  State = "skipped"  // it is a relay topic
)

// NeedsOperator reports whether the copy has stopped, and waiting will not help.
func (s State) NeedsOperator() bool {
	switch s {
	case Diverged, Stale, Damaged, Denied, SourceMissing, SourceReplaced, WrongCluster, Conflict:
		return true
	}
	return false
}

// Partition is a leader's report.
type Partition struct {
	Partition   int32  `json:"partition"`
	LeaderEpoch int32  `json:"leaderEpoch"`
	State       State  `json:"state"`
	Reason      string `json:"reason,omitempty"`
	Start       int64  `json:"start"`
	End         int64  `json:"end"`       // the high watermark
	Copied      int64  `json:"copied"`    // the end of the committed records that came from the source
	SourceEnd   int64  `json:"sourceEnd"` // the source's last high watermark; −1 if this leader has not seen one
	LagMS       int64  `json:"lagMs,omitempty"`
	// Missed counts the offsets that the source had deleted before this leader could copy them.
	Missed          int64         `json:"missed,omitempty"`
	Stopped         string        `json:"stopped,omitempty"` // for mirrorconfig.TopicStopped
	OpenTransaction bool          `json:"openTransaction,omitempty"`
	Aborted         []Transaction `json:"aborted,omitempty"` // by this leader, when the copy ended
}

// Lag returns how many offsets the source has more, or −1 if that is unknown.
func (p *Partition) Lag() int64 {
	if p.SourceEnd < 0 {
		return -1
	}
	return max(p.SourceEnd-p.Copied, 0)
}

// Transaction is a transaction of the source in one partition.
type Transaction struct {
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}

// Broker is all that a broker knows about mirrors.
type Broker struct {
	Partitions map[string][]Partition `json:"partitions,omitempty"` // that it leads, by topic
	Rounds     map[string]Round       `json:"rounds,omitempty"`     // the last one of each mirror
	Stored     *Stored                `json:"stored,omitempty"`     // only from the controller
}

// Hide removes topics and groups. It does not change what the rounds share with their tasks.
func (b Broker) Hide(topic, group func(name string) bool) {
	maps.DeleteFunc(b.Partitions, func(name string, _ []Partition) bool { return topic(name) })
	if b.Stored != nil {
		b.Stored.Topics = slices.DeleteFunc(b.Stored.Topics, func(t Topic) bool { return topic(t.Name) })
	}
	for mirror, r := range b.Rounds {
		r.Problems = slices.DeleteFunc(slices.Clone(r.Problems), func(p Problem) bool { return topic(p.Topic) })
		r.Groups = slices.DeleteFunc(slices.Clone(r.Groups), func(g Group) bool { return group(g.Name) })
		for i := range r.Groups {
			r.Groups[i].Behind = slices.DeleteFunc(slices.Clone(r.Groups[i].Behind), topic)
		}
		r.SourceEnds = maps.Clone(r.SourceEnds)
		maps.DeleteFunc(r.SourceEnds, func(name string, _ []int64) bool { return topic(name) })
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
	State        string           `json:"state"`             // the setting
	LeaderEpochs []int32          `json:"leaderEpochs"`      // by partition; empty while the topic is being created
	Stopped      map[int32]string `json:"stopped,omitempty"` // see mirrorconfig.TopicStopped
	Ends         []int64          `json:"ends,omitempty"`    // see mirrorconfig.TopicEnds
}

// Round is the result of one comparison of both clusters. Each broker compares the groups that it coordinates. The
// controller also compares the topics.
type Round struct {
	Error string `json:"error,omitempty"` // why topics and groups were not compared

	Controller bool      `json:"controller,omitempty"`
	Problems   []Problem `json:"problems,omitempty"`
	// SourceEnds has the log end offsets of promoted topics, and in a refresh those of all topics. −1 means unknown.
	SourceEnds map[string][]int64 `json:"sourceEnds,omitempty"`

	GroupsError   string  `json:"groupsError,omitempty"`   // why some groups may be missing
	GroupsListed  int     `json:"groupsListed,omitempty"`  // the matching groups of the source
	GroupsChecked int     `json:"groupsChecked,omitempty"` // those of them that this broker coordinates
	Groups        []Group `json:"groups,omitempty"`        // those of them that read the mirror's topics, or may do so
}

// Problem says why a topic, its settings or its new partitions are not copied.
type Problem struct {
	Topic  string `json:"topic"`
	State  State  `json:"state"`
	Reason string `json:"reason"`
}

// Group is a group of the source.
type Group struct {
	Name            string   `json:"name"`
	Queue           bool     `json:"queue,omitempty"` // it is a share group, whose offsets are not copied
	MembersAtSource bool     `json:"membersAtSource,omitempty"`
	MembersHere     bool     `json:"membersHere,omitempty"`
	Behind          []string `json:"behind,omitempty"` // the topics whose offsets still have to follow
	Ahead           bool     `json:"ahead,omitempty"`  // an offset here is higher than at the source
	Error           string   `json:"error,omitempty"`
}

// Probe is the result of connecting to all brokers of a source.
type Probe struct {
	Error     string   `json:"error,omitempty"`
	ClusterID string   `json:"clusterId"`
	Topics    []string `json:"topics"` // all that the mirror's user may see
}

// Leftovers says which topics have states of queues at a share coordinator.
type Leftovers struct {
	Loaded   []int32  `json:"loaded"` // its partitions of __share_group_state
	TopicIDs []string `json:"topicIds"`
}
