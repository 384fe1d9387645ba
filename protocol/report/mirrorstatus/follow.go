package mirrorstatus

// The reports in this file serve to make a topic that already exists here a copy of the source's topic, as in a fail-back.
// Records that only this cluster has must be discarded for that.

// Candidates are the topics that exist in both clusters and are not yet copied by the mirror.
// Topics that a mirror always skips are left out.
type Candidates struct {
	Error  string               `json:"error,omitempty"`
	Topics map[string]Candidate `json:"topics"`
}

// Candidate says whether an existing topic can become a copy of the source's topic.
type Candidate struct {
	Error        string  `json:"error,omitempty"`   // why the check could not be made
	Refusal      string  `json:"refusal,omitempty"` // why it cannot; "" if it can
	Fenced       bool    `json:"fenced,omitempty"`  // the topic refuses producers in this cluster
	SourceStarts []int64 `json:"sourceStarts"`      // the source's log start offset of each partition
}

// Fork is one replica's report on a partition whose log has diverged from the source's log. To become a copy, the log must be
// truncated at Offset.
type Fork struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Compacted is the offset up to which the log may be compacted. If that is above Offset, the records to discard may have
	// replaced older ones, which a truncation does not bring back.
	Compacted int64 `json:"compacted"`

	// Only the leader reports the rest.
	Leader      bool    `json:"leader,omitempty"`
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas"`
	Offset      int64   `json:"offset"`            // the source lacks the records from here to End; −1 if that is unknown
	End         int64   `json:"end"`               // the end of the log in this cluster
	InGaps      int64   `json:"inGaps,omitempty"`  // how many offsets from Offset to End are in gaps
	Error       string  `json:"error,omitempty"`   // why the search for Offset has failed
	Refusal     string  `json:"refusal,omitempty"` // why a truncation would not make the logs equal
}
