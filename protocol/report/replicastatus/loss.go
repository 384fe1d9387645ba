package replicastatus

import (
	"cmp"
	"math"
	"time"
)

// NoLimit stands in for the limit of a log in doubt if that is unknown, as after the loss of a disk. The limit is an offset that none of
// its lost records reaches.
const NoLimit int64 = math.MaxInt64

// Loss says that a partition has lost committed records, or may have. Its leader has covered their offsets with a gap, so that no new
// record gets one of them. With the cause DamagedLog, there is no gap, and exactly the offsets from From up to To are lost. A Loss with
// another Kind than LostRecords reports a consequence of lost records that the broker cannot repair. From and To then enclose the
// offsets concerned, as far as they are known.
type Loss struct {
	Kind      LossKind `json:"kind,omitempty"`
	Topic     string   `json:"topic"`             // "" if no partition is known
	TopicID   string   `json:"topicId,omitempty"` // tells a topic from a deleted one of the same name; optional
	Partition int32    `json:"partition"`
	// From is the first offset of the gap, and To the first offset after it. The gap is usually much larger than the loss.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Committed is the highest high watermark that a replica still knew, and at least From. The records from From up to there
	// are certainly lost.
	Committed int64     `json:"committed"`
	Cause     Cause     `json:"cause"`
	Time      time.Time `json:"time"` // when the leader found the loss
	// Leader is the broker that wrote the gap, and LeaderEpoch the epoch of the gap.
	Leader      int32 `json:"leader"`
	LeaderEpoch int32 `json:"leaderEpoch"`

	// TransactionalID and ProducerID name the transaction of a LostTransactionPart.
	TransactionalID string `json:"transactionalId,omitempty"`
	ProducerID      int64  `json:"producerId,omitempty"`
	// Detail is a short sentence about a consequence, for the operator. It may name other topics only if the user who may
	// describe Topic can see their names anyway.
	Detail string `json:"detail,omitempty"`
	// Proven makes a loss certain, whatever Committed is.
	Proven bool `json:"proven,omitempty"`

	// Merged is set if this report stands for several older ones. Only the store of the reports sets it.
	Merged Merged `json:"merged,omitzero"`
}

// LossKind says what is lost. The values are stored, so they must not change.
type LossKind string

const (
	// LostRecords is the end of a partition's log.
	LostRecords LossKind = ""
	// LostTransactionPart means that a transaction has lost records or its outcome, so it may not be atomic.
	LostTransactionPart LossKind = "transaction"
	// LostForwardedRecords means that a target lacks records which its relay topic cannot forward again.
	LostForwardedRecords LossKind = "relay-copies"
	// LostOther stands for reports whose details are gone. Detail says why.
	LostOther LossKind = "other"
)

// Merged counts the reports that were merged into one, to bound their storage.
type Merged struct {
	Count   int       `json:"count"`
	Certain int       `json:"certain"` // how many of them are certain
	Since   time.Time `json:"since"`   // the time of the first
}

// Count returns how many losses the report stands for, and how many of them are certain.
func (l Loss) Count() (all, certain int) {
	switch {
	case l.Merged.Count > 0:
		return l.Merged.Count, l.Merged.Certain
	case l.Certain():
		return 1, 1
	}
	return 1, 0
}

// Certain reports whether committed records are known to be gone. Otherwise nothing proves that the log is complete.
func (l Loss) Certain() bool { return l.Proven || l.Committed > l.From }

// CompareLosses sorts reports by their partition, and then by their time.
func CompareLosses(a, b Loss) int {
	return cmp.Or(
		cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), a.Time.Compare(b.Time), cmp.Compare(a.From, b.From),
		cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.TransactionalID, b.TransactionalID))
}

// Cause is the reason for a Loss. The values are stored, so they must not change.
type Cause string

const (
	// PowerFailure means that the hosts of the replicas have restarted without a clean stop.
	PowerFailure Cause = "power-failure"
	// UncleanElection means that the leader was neither in the ISR nor in the ELR.
	UncleanElection Cause = "unclean-election"
	// MissingLog means that a log was gone, for example with its disk.
	MissingLog Cause = "missing-log"
	// ShortLog means that a log has lost its end without a reboot.
	ShortLog Cause = "short-log"
	// DamagedLog means that no replica had the records intact, and an operator has skipped them. There is no gap.
	DamagedLog Cause = "damaged-log"
)
