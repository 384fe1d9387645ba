package group

import (
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// State is the state of a group.
type State int8

const (
	Empty               State = iota // no members, perhaps committed offsets
	PreparingRebalance               // waits for members to join
	CompletingRebalance              // all members have joined and wait for the leader's assignment
	Stable                           // all members have their assignments
	Assigning                        // a consumer group or streams group whose target assignment is out of date
	Reconciling                      // such a group in which a member does not have its target yet
	NotReady                         // a streams group whose topics do not allow its tasks to run
	Dead                             // the group was deleted, or moved to another coordinator
)

// String returns Kafka's name of the state.
func (s State) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Assigning", "Reconciling", "NotReady", "Dead"}[s]
}

// Label returns the state in lower case. Kafka uses this spelling in metrics, and when it filters streams groups by state.
func (s State) Label() string {
	if s == NotReady {
		return "not_ready"
	}
	return strings.ToLower(s.String())
}

// Type is the protocol of a group.
type Type int8

const (
	Classic  Type = iota // also a group that only stores offsets
	Consumer             // KIP-848
	Share                // KIP-932
	Streams              // KIP-1071
)

// String returns Kafka's name of the type.
func (t Type) String() string { return [...]string{"classic", "consumer", "share", "streams"}[t] }

// membership is the part of a group that depends on the group protocol: who the members are, and
// what they are assigned. It knows nothing of offsets. Like its group, it is a pure state machine.
//
// The interface has no methods for the requests of a protocol, such as JoinGroup. The handler of such a request checks the type
// of the group's membership. The handler can replace a membership of another protocol that has no members; see group.join.
type membership interface {
	// checkCommit returns an error if the sender of a commit may not commit.
	checkCommit(c *Commit) error
	// commitAccepted is called for a commit that has passed all checks.
	commitAccepted(now time.Time, c *Commit)
	// subscribed reports whether a member subscribes to a topic. It is also true if that cannot be ruled out. The offsets of
	// such a topic do not expire and cannot be deleted.
	subscribed(topic string) bool
	// retentionStart returns the time from which the retention period of the offsets counts, in ms since 1970. NoTime
	// means that it counts from the commit of each offset. If the result running is false, no offset expires.
	retentionStart() (ms int64, running bool)

	status() status
	// describe returns the group as DescribeGroups shows it.
	describe() DescribedGroup
	// size is what the membership takes in memory.
	size() memorySize
	// recordKeys returns the keys of all records of the membership that could be in the log, in the
	// order in which to delete them.
	recordKeys() [][]byte

	// loaded is the first step after the group was read from the log.
	loaded(now time.Time, fx *effects)
	// written is the step after a write to the log has ended. The write may have come from a membership that this one has replaced.
	written(now time.Time, w coordinator.Write, err error, fx *effects)
	// tick does the work that is due, such as removing members whose sessions have expired. It may be called early.
	tick(now time.Time, fx *effects)
	// nextDeadline returns when tick has to be called, or the zero time if nothing is waiting.
	nextDeadline() time.Time
	// close responds to all waiting requests with err. No step follows.
	close(err error, fx *effects)
}

// status describes a membership of any kind, for lists and metrics.
type status struct {
	kind         Type
	state        State
	protocolType string // "" until the group has had a member
	members      int
	// busy means that the membership has unfinished work, such as records to write. A busy
	// membership is neither deleted nor replaced.
	busy bool
}

// noMembership is the membership of a group that only stores offsets. Its consumers choose their
// partitions themselves. Kafka calls this a simple consumer group.
type noMembership struct{}

func (noMembership) checkCommit(c *Commit) error {
	if c.Generation >= 0 { // the sender takes itself for a member, but this group has none
		return errUnknownMember
	}
	return nil
}

func (noMembership) commitAccepted(time.Time, *Commit)                     {}
func (noMembership) subscribed(string) bool                                { return false }
func (noMembership) retentionStart() (int64, bool)                         { return NoTime, true }
func (noMembership) status() status                                        { return status{state: Empty} }
func (noMembership) describe() DescribedGroup                              { return DescribedGroup{State: Empty} }
func (noMembership) size() memorySize                                      { return 0 }
func (noMembership) recordKeys() [][]byte                                  { return nil }
func (noMembership) loaded(time.Time, *effects)                            {}
func (noMembership) written(time.Time, coordinator.Write, error, *effects) {}
func (noMembership) tick(time.Time, *effects)                              {}
func (noMembership) nextDeadline() time.Time                               { return time.Time{} }
func (noMembership) close(error, *effects)                                 {}
