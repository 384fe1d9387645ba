package sharestatus

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// JobsPrefix begins the name of the report on a queue's jobs, which are its unfinished records. A [JobsQuery] follows, and the value is
// a [Jobs].
const JobsPrefix = "gracchus.share.jobs."

const (
	MaxJobs         = 1000
	MaxBlockingKeys = 10
)

// JobState is the state of a job.
type JobState string

const (
	JobReady          JobState = Ready             // a member can get it
	JobUnacknowledged JobState = Unacknowledged    // a member has it
	JobWaiting        JobState = Waiting           // it waits for the end of its back-off
	JobWaitingForKey  JobState = "waiting-for-key" // the group keeps the order of each key, and an earlier job has this key
	JobDead           JobState = "dead"            // the group has given it up, but not yet written it to the dead letter topic
)

// JobStates lists all states.
var JobStates = []JobState{JobReady, JobUnacknowledged, JobWaiting, JobWaitingForKey, JobDead}

// JobsQuery asks the leader of a partition for its first unfinished records from an offset on.
type JobsQuery struct {
	Topic     string
	Partition int32
	From      int64
	Limit     int        // from 0 to MaxJobs
	Keys      bool       // also report the keys that block the most records
	States    []JobState // nil means all
}

// Wants reports whether the query asks for the jobs in a state.
func (q *JobsQuery) Wants(s JobState) bool { return len(q.States) == 0 || slices.Contains(q.States, s) }

// Name encodes the query as the name of a setting, such as "gracchus.share.jobs.orders:0:500:100:false:dead".
func (q *JobsQuery) Name() string {
	name := fmt.Sprintf("%s%s:%d:%d:%d:%t", JobsPrefix, q.Topic, q.Partition, q.From, q.Limit, q.Keys)
	for _, s := range JobStates {
		if slices.Contains(q.States, s) {
			name += ":" + string(s)
		}
	}
	return name
}

// ParseJobsQuery is the inverse of [JobsQuery.Name].
func ParseJobsQuery(name string) (q JobsQuery, ok bool) {
	const fixed = 5 // the fields before the states
	rest, ok := strings.CutPrefix(name, JobsPrefix)
	fields := strings.SplitN(rest, ":", fixed+len(JobStates))
	if !ok || len(fields) < fixed {
		return q, false
	}
	// 31 and 63 bits are the non-negative ranges of int32 and int64.
	partition, partitionErr := strconv.ParseUint(fields[1], 10, 31)
	from, fromErr := strconv.ParseUint(fields[2], 10, 63)
	limit, limitErr := strconv.ParseUint(fields[3], 10, 31)
	keys, keysErr := strconv.ParseBool(fields[4])
	if errors.Join(partitionErr, fromErr, limitErr, keysErr) != nil || limit > MaxJobs {
		return q, false
	}
	q = JobsQuery{Topic: fields[0], Partition: int32(partition), From: int64(from), Limit: int(limit), Keys: keys}
	for _, s := range fields[fixed:] {
		if !slices.Contains(JobStates, JobState(s)) {
			return JobsQuery{}, false
		}
		q.States = append(q.States, JobState(s))
	}
	return q, true
}

// Jobs is the response to a JobsQuery. It does not have the keys of records, because reading those needs the right to
// read the topic.
type Jobs struct {
	// Unavailable says why the leader cannot list the jobs now. The client may ask again.
	Unavailable string `json:"unavailable,omitempty"`
	// Provisional says that the group has no start offset yet. The jobs are those that a first fetch would get now.
	Provisional bool `json:"provisional,omitempty"`
	// Jobs are in the order of their offsets. An offset that no member has fetched yet is listed as ready, although it may turn
	// out to be a transaction marker, an aborted record or a gap that compaction has left.
	Jobs []Job         `json:"jobs,omitempty"`
	Keys []BlockingKey `json:"keys,omitempty"` // the key that blocks the most records is the first
}

// Job is an unfinished record. Times are Unix times in ms, or 0.
type Job struct {
	Offset     int64    `json:"offset"`
	State      JobState `json:"state"`
	Deliveries int16    `json:"deliveries,omitempty"`
	Member     string   `json:"member,omitempty"`  // the member that holds it
	SinceMS    int64    `json:"sinceMs,omitempty"` // when that member got it
	DueMS      int64    `json:"dueMs,omitempty"`   // when its lock or its back-off ends
}

// BlockingKey is a key whose first unfinished record blocks later records.
type BlockingKey struct {
	First   Job   `json:"first"`
	Waiting int64 `json:"waiting"` // the number of blocked records, as far as the leader has read
}
