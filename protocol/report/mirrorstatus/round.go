package mirrorstatus

import (
	"slices"
)

// Round is the result of one comparison of both clusters. Each broker compares the groups that it coordinates. The
// controller also compares the topics and the ACLs.
type Round struct {
	Error string `json:"error,omitempty"` // why topics and groups were not compared

	Controller bool `json:"controller,omitempty"` // this is the controller's round
	// AllNames means that topics whose names begin with __ were compared too, which is always so. Without it, the commands of
	// the previous release report those topics as skipped.
	AllNames bool      `json:"allNames,omitempty"`
	ACLs     ACLs      `json:"acls,omitzero"`
	Problems []Problem `json:"problems,omitempty"`
	// SourceEnds has the source's log end offsets by topic and partition; −1 means unknown. It covers the promoted topics, or
	// all topics if a client has requested the round.
	SourceEnds map[string][]int64 `json:"sourceEnds,omitempty"`

	GroupsError   string  `json:"groupsError,omitempty"`   // why some groups may be missing
	GroupsListed  int     `json:"groupsListed,omitempty"`  // the number of the source's groups that match the mirror
	GroupsChecked int     `json:"groupsChecked,omitempty"` // how many of those this broker coordinates
	Groups        []Group `json:"groups,omitempty"`        // the checked groups that the mirror copies, or that have an error
	// QueuesHidden means that queues which have never had a member may be missing. They can be found only by listing the names
	// that have group settings, and the source refuses that.
	QueuesHidden bool `json:"queuesHidden,omitempty"`

	// Restored lists the partitions of __consumer_offsets in which all groups have got the source's
	// offsets back after a drill.
	Restored     []int32 `json:"restored,omitempty"`
	RestoreError string  `json:"restoreError,omitempty"` // why a partition that this broker leads is not in Restored
}

// CountProblems returns the number of errors and warnings. A skipped topic does not count.
func (r *Round) CountProblems() int {
	reasons := []string{r.Error, r.GroupsError, r.ACLs.Reason}
	for _, p := range r.Problems {
		if p.State != Skipped {
			reasons = append(reasons, p.Reason)
		}
	}
	for _, g := range r.Groups {
		reasons = append(reasons, g.Problem())
	}
	return len(slices.DeleteFunc(reasons, func(reason string) bool { return reason == "" }))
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
	MembersAtSource bool     `json:"membersAtSource,omitempty"`
	MembersHere     bool     `json:"membersHere,omitempty"`
	Behind          []string `json:"behind,omitempty"`    // the topics whose offsets have yet to be copied
	Ahead           bool     `json:"ahead,omitempty"`     // an offset here is higher than at the source
	Unstarted       bool     `json:"unstarted,omitempty"` // the queue lacks a start offset here; if promoted now, it would skip records
	Error           string   `json:"error,omitempty"`
	Warning         string   `json:"warning,omitempty"` // unlike Error, it does not hold up a promotion

	StreamsTopics []StreamsTopic `json:"streamsTopics,omitempty"` // the topics of a streams group, sorted by name
}

// Problem returns why the group's offsets are not copied, or else its Warning, or "".
func (g Group) Problem() string {
	if g.Error != "" {
		return g.Error
	}
	return g.Warning
}
