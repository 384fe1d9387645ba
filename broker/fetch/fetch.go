package fetch

import (
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/clienttable"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Key names a partition as the request does: by topic id from version 13 on, by topic name
// before. With an id, Topic is the topic's name if it is known, or "".
type Key struct {
	Topic     string
	ID        protocol.TopicID
	Partition int32
}

// PartitionData is what a request says about one partition, except its name.
type PartitionData struct {
	Offset             int64
	LogStart           int64 // the follower's log start offset, −1 from a consumer
	MaxBytes           int32
	CurrentLeaderEpoch int32 // −1: none
	LastFetchedEpoch   int32 // −1: none
}

// PartitionRequest is one partition of a request.
type PartitionRequest struct {
	Key
	PartitionData
}

// Request is a Fetch request.
type Request struct {
	SessionID, SessionEpoch int32
	ByID                    bool // the request names topics by id

	Partitions []PartitionRequest // not used after Manager.Fetch has returned
	Forgotten  []Key              // not used after Manager.Fetch has returned

	MaxWait  time.Duration // with 0, a fetch still waits for tiered storage
	MinBytes int32         // values above MaxBytes count as MaxBytes
	MaxBytes int32
	// HardLimits applies the byte limits to the first batch, too. Before Fetch 3 a client gets
	// nothing that is larger than it asked for (KIP-74).
	HardLimits bool
	Reader     Reader
	// UsesFollowerBudgets is true if the reader is an authorized follower, and a registered broker. The fetch then uses the memory
	// budgets of followers.
	UsesFollowerBudgets bool
	// Subject decides which topics the client may read.
	Subject acl.Subject
	// Client, if not nil, records which topics the client reads. It is not used after Manager.Fetch has returned.
	Client *clienttable.Connection
	// Refuse, if not nil, is the error for every partition: the client is not authorized.
	Refuse error
	// Throttle, if not nil, gets the results before they are returned. If the client has exceeded its
	// quota, Throttle returns the throttle time. The response then has no results, and the
	// client gets the records with its next fetch.
	Throttle func([]Result) time.Duration
	// A follower's fetch can advance the high watermark, and so end the wait of other fetches. If Wakeups is not nil, these
	// fetches are collected in it, and the caller completes them afterwards.
	Wakeups *replica.Wakeups
}

// Reader is the consumer or follower that fetches.
type Reader struct {
	ReplicaID       int32 // replica.Consumer or the follower's broker id
	BrokerEpoch     int64 // the follower's, −1 if the request has none
	ReadCommitted   bool
	FollowerAllowed bool // the client may read from a follower (KIP-392)
	HidesLastGap    bool // see replica.ReadRequest
	WithoutGaps     bool // the client cannot handle the empty batches that fill a gap
	// Rack and Listener are those of a consumer that should read from a replica in its rack. Rack
	// is "" for others.
	Rack, Listener string
	ClientID       string // for replica.Partition.NoteMiss
}

// IsFollower reports whether a follower fetches.
func (r *Reader) IsFollower() bool { return r.ReplicaID >= 0 }

// Response is the result of a Request. Each result has a Range, the part of a segment with its records. A Range can keep the
// segment's file open. The caller must release the ranges.
type Response struct {
	// Err is an error of the whole request: kerr.FetchSessionIDNotFound,
	// InvalidFetchSessionEpoch or FetchSessionTopicIDError.
	Err       error
	SessionID int32 // 0: no session
	Results   []Result
	Throttled time.Duration // the result of Request.Throttle
}

// Release releases the ranges of all results.
func (r *Response) Release() {
	for i := range r.Results {
		r.Results[i].Range.Release()
	}
}

// Result is the result of one partition.
type Result struct {
	Key
	Offset   int64 // as requested
	MaxBytes int32 // as requested
	Err      error
	replica.ReadResult
	// Loaded are the records if they have been read into memory. Range is empty then.
	Loaded []byte
}

// Fail replaces the records by an error. The client then asks for them again.
func (r *Result) Fail(err error) {
	r.Range.Release()
	r.ReadResult = noResult
	r.Loaded = nil
	r.Err = err
}
