package share

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A request with one of these session epochs opens or closes its share session.
const (
	OpenEpoch  int32 = 0
	CloseEpoch int32 = -1
)

type (
	// Range is a range of offsets.
	Range = queue.Range
	// Ack acknowledges a range of offsets. It has one acknowledge type, such as accept or reject, for all of them, or one for each.
	Ack = queue.Ack
	// Delivery is a range of records that a member has acquired, with their delivery count.
	Delivery = queue.Delivery
)

// PartitionID names a partition as share requests do.
type PartitionID struct {
	Topic     protocol.TopicID
	Partition int32
}

// Request is a ShareFetch or ShareAcknowledge request. The caller may reuse its slices after [Manager.Handle] has returned.
// Handle keeps only the names of group and member, the connection and the limits.
type Request struct {
	Group, Member string
	Epoch         int32 // the session epoch
	Connection    Connection
	Fetch         bool // true for ShareFetch, which adds Partitions to the session
	Renew         bool // acknowledgements may renew locks
	Partitions    []PartitionRequest
	Forgotten     []PartitionID // the partitions to remove from the session
	Limits        Limits
	// MayRead reports whether the client may read a topic. nil allows all.
	MayRead func(topic string) bool
	// If ReadObserver is not nil, NoteRead is called for each topic from which the member fetches, while the session's lock is held.
	ReadObserver interface{ NoteRead(topic string) }
}

// Connection is the connection of a request. A session normally ends with the connection that has opened it. The exception is a
// member that works on its records for a long time, because its client may close the idle connection meanwhile (long_jobs.go).
type Connection struct {
	Number   uint64          // identifies the connection within this broker
	Context  context.Context // ends with the connection
	Draining <-chan struct{} // closed when the broker begins to stop
	KeepOpen func()          // restarts the time after which the broker closes an idle connection
	Software string          // the name of the client's library, or ""
}

// PartitionRequest is one partition of a request.
type PartitionRequest struct {
	PartitionID
	Acks []Ack
	// Refusal, if not nil, is the error for the acknowledgements, which then have no effect.
	Refusal error
}

// Limits say how much a fetch acquires. With the zero value it acquires nothing.
type Limits struct {
	MaxWait            time.Duration
	MinBytes, MaxBytes int32 // the first batch may exceed MaxBytes
	MaxRecords         int32
	// Exact makes MaxRecords a strict limit. Otherwise a fetch can exceed MaxRecords to finish its last record batch.
	Exact bool
	// BatchSize splits the acquired records into Deliveries. Once a Delivery has BatchSize records, it ends at the end of the
	// current record batch.
	BatchSize int32
}

// Response is the result of a request.
type Response struct {
	Err          error // the error of the whole request; there are no results then
	LockDuration time.Duration
	Results      []Result // sorted by topic and partition
}

// Result is one partition of a response.
type Result struct {
	PartitionID
	Err    error // the error of the fetch
	AckErr error // the error of the acknowledgements
	// Records has whole batches in order. The caller releases them.
	Records    []Part
	Deliveries []Delivery
}

// Part has consecutive record batches of a response. Exactly one of its two fields is set. Range is a byte range of a log's
// file. Data has batches that were rebuilt in memory with only the acquired records (trim.go). The methods use both fields,
// because the empty one adds nothing.
type Part struct {
	commitlog.Range
	Data []byte
}

// Release releases the file, or returns Data to its pool. It may be called again.
func (p *Part) Release() {
	p.Range.Release()
	if p.Data != nil {
		trimBuffers.Put(new(p.Data))
		p.Data = nil
	}
}

// Size returns the bytes of the batches.
func (p *Part) Size() int { return p.Len + len(p.Data) }

// Bytes returns the size of the records.
func (r *Result) Bytes() (n int) {
	for i := range r.Records {
		n += r.Records[i].Size()
	}
	return n
}

// Release releases the records of a result that is not sent.
func (r *Result) Release() {
	for i := range r.Records {
		r.Records[i].Release()
	}
}
