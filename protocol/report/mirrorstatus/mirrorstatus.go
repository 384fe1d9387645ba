// Package mirrorstatus has what brokers report about mirrors. Package mirror defines their words.
package mirrorstatus

// The names of the reports.
const (
	// ConfigName is the main report. For a broker, its value is a Broker. For a topic, it is a list
	// of the Partitions that the broker leads.
	ConfigName = "gracchus.mirror.status"

	// These are reports of a broker. The full name is the prefix followed by the name of a mirror. The comments begin with the type of
	// the value.
	ProbePrefix      = "gracchus.mirror.status.probe."      // Probe: the result of connecting to the source's brokers
	RefreshPrefix    = "gracchus.mirror.status.refresh."    // Round: a comparison of both clusters that begins after the request
	RestorePrefix    = "gracchus.mirror.status.restore."    // Round: a new one, with only the fields about restored groups
	ForksPrefix      = "gracchus.mirror.status.forks."      // []Fork: the replicas whose logs have diverged from the source
	CandidatesPrefix = "gracchus.mirror.status.candidates." // Candidates: the topics in both clusters that are not copied yet
	ACLsPrefix       = "gracchus.mirror.status.acls."       // ACLPreview: what copying the ACLs for the first time would change

	// LeftoversName is a broker's report of the type Leftovers. Only brokers ask for it.
	LeftoversName = "gracchus.mirror.status.leftovers"
)

// State is what a mirrored partition does, or why a topic is not copied.
type State string

const (
	Starting  State = "starting"  // the leader has not compared the two logs yet
	Following State = "following" // it copies the source
	// Stalled means that it follows, but makes no progress. The report of a topic says Following instead, so that the offsets of
	// groups are still copied.
	Stalled    State = "stalled"
	Retrying   State = "retrying"   // the source or this broker has an error that may pass
	Stopping   State = "stopping"   // it ends its copying, for a switch to this cluster
	Ready      State = "ready"      // copying has ended, and all copied records are committed
	Promoted   State = "promoted"   // it is no copy any more, and takes writes
	Drill      State = "drill"      // for a test, it takes writes that will be discarded
	Fenced     State = "fenced"     // it refuses writes, because another cluster has taken over
	Discarding State = "discarding" // its replicas truncate the records that the source does not have
	Discarded  State = "discarded"  // all replicas have done so
	Unknown    State = "unknown"    // no leader has reported; only commands use it

	// These need an operator.
	Diverged       State = "diverged"        // the source lacks records that the copy has
	Stale          State = "stale"           // the copy of a compacted partition lacks tombstones or markers
	Overtaken      State = "overtaken"       // the source has deleted records that were not copied yet, and the copy keeps its older ones
	Damaged        State = "damaged"         // a batch of the source is corrupt or too large, or its leader epoch is too high
	Denied         State = "denied"          // the source refuses the password or the topic
	SourceMissing  State = "source-missing"  // the source has deleted the topic
	SourceReplaced State = "source-replaced" // the source has a new topic of this name
	WrongCluster   State = "wrong-cluster"   // the source's address leads to another cluster, or to this one
)

// The states of a topic that is not copied, in a Problem. Retrying and Denied also occur there.
const (
	Conflict State = "conflict" // another topic has the name here
	Skipped  State = "skipped"  // it is a relay topic, or belongs to the brokers
)

// NeedsOperator reports whether copying has stopped, and waiting will not help.
func (s State) NeedsOperator() bool {
	switch s {
	case Diverged, Stale, Overtaken, Damaged, Denied, SourceMissing, SourceReplaced, WrongCluster, Conflict:
		return true
	}
	return false
}

// Leftovers lists the topics for which a broker's share coordinator still has states of share groups.
type Leftovers struct {
	Loaded   []int32  `json:"loaded"` // the partitions of __share_group_state that the coordinator has loaded
	TopicIDs []string `json:"topicIds"`
}
