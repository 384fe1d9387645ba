package mirrorstatus

// Candidates are the topics that both clusters have, and that do not follow the mirror. Skipped topics are left out.
type Candidates struct {
	Error  string               `json:"error,omitempty"`
	Topics map[string]Candidate `json:"topics"`
}

// Candidate says whether an existing topic can follow.
type Candidate struct {
	Error        string  `json:"error,omitempty"` // why that is unknown
	Refusal      string  `json:"refusal,omitempty"`
	Fenced       bool    `json:"fenced,omitempty"` // here
	SourceStarts []int64 `json:"sourceStarts"`     // by partition
}

// Fork is the report of one replica of a diverged partition.
type Fork struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Compacted int64  `json:"compacted"` // the records below it may have replaced older ones

	// Only the leader reports the rest.
	Leader      bool    `json:"leader,omitempty"`
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas"`
	Offset      int64   `json:"offset"` // the source lacks the records from here to End; −1 if that is unknown
	End         int64   `json:"end"`
	Error       string  `json:"error,omitempty"`   // why the search has failed
	Refusal     string  `json:"refusal,omitempty"` // why a truncation would not make the logs equal
}
