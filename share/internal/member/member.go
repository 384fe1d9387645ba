// Package member decides when one member of a share group gets an exclusive delivery. Package share defines the words of share
// groups. [Need] lists the two reasons for such a delivery: an extra delivery, and an abandoned record. A broker prepares the
// delivery with a claim (claim.go). A "new" member has had no record from any broker.
//
// [Machine] is a pure state machine: it has no lock, goroutine, clock or I/O. Each method is an event, and returns what the caller
// must do. Times are durations since any fixed moment. The files in testdata show typical sequences.
package member

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// Need is a set of reasons for an exclusive delivery. The zero value is the empty set. A share-partition has the reasons for which
// it needs such a delivery, and a member is eligible for some reasons. A delivery is made for the reasons that both have.
type Need struct {
	// Extra means that a record has lost the lock of its last allowed delivery while its member also held other records. It gets one
	// delivery beyond the limit.
	Extra bool
	// Abandoned means that a member has stopped without finishing its very first record (stop.go). The next new member tests that
	// record.
	Abandoned bool
}

// And returns the reasons that both n and other have.
func (n Need) And(other Need) Need {
	return Need{Extra: n.Extra && other.Extra, Abandoned: n.Abandoned && other.Abandoned}
}

// history says whether the member has had records.
type history int8

const (
	// neverServed means that no broker is known to have given the member a record.
	neverServed history = iota
	// servedElsewhere means that another broker has given the member records. It is also assumed if a claim timed out before
	// this broker could find that out.
	servedElsewhere
	// servedHere means that this broker has given the member records.
	servedHere
)

// PartitionDelivery is a range of records that a member has got from a share-partition.
type PartitionDelivery[P comparable] struct {
	Partition P
	queue.Delivery
}

// Machine is the state of one member on one broker. The zero value is a new member. It is not safe for concurrent use.
//
// F identifies a fetch, and P a share-partition. The state machine only compares them and hands them back.
type Machine[F, P comparable] struct {
	claim            claim[F] // this broker's claim on the member, if any
	lastClaim        ClaimID  // the id of the latest claim
	attemptsUnderWay int      // the number of fetches between BeginAttempt and EndAttempt

	history history
	// firstResponse has the first records that this broker gave the member: one range for each share-partition of that response.
	firstResponse []PartitionDelivery[P]
	// firstWasExclusive means that firstResponse was an exclusive delivery for Need.Abandoned.
	firstWasExclusive bool
	// soleRecordIn is the share-partition of a delivery that is exclusive by chance (response.go), or the zero value.
	soleRecordIn P

	// extraUnacknowledged means that the member has acknowledged nothing since an extra delivery. It may hang on that record, so it
	// gets no further extra delivery. RecordExclusiveDelivery (claim.go) sets it.
	extraUnacknowledged bool
	// timeoutsInARow counts the claims that have timed out, because the member did not finish its other records.
	timeoutsInARow int
	// cooldownEnd is the time before which the member gets no extra delivery, after such a timeout.
	cooldownEnd time.Duration
}

// isNew reports whether the member has had no record from any broker, as far as this broker knows.
func (m *Machine[F, P]) isNew() bool { return m.history == neverServed }

// Plan tells a fetch what to do when it begins an attempt to acquire records. StartClaim and Fetch are in claim.go.
type Plan int8

const (
	// AcquireNormally means that the fetch acquires any records, unless another broker has claimed the member. If the attempt comes
	// across a record that needs an extra delivery, the caller calls StartClaim afterwards, and a later attempt uses that claim.
	AcquireNormally Plan = iota
	// ClaimIfNeeded means that the member has had no records from this broker yet. If a share-partition needs an exclusive delivery,
	// call StartClaim before the fetch acquires anything.
	ClaimIfNeeded
	// UseClaim means that this broker has claimed the member. Call Fetch.
	UseClaim
)

// BeginAttempt records that a fetch begins to acquire records. Call EndAttempt when it has finished.
func (m *Machine[F, P]) BeginAttempt() Plan {
	m.attemptsUnderWay++
	switch {
	case m.claim.state != Unclaimed:
		return UseClaim
	case m.history != servedHere:
		return ClaimIfNeeded
	}
	return AcquireNormally
}

// EndAttempt records the end of an attempt.
func (m *Machine[F, P]) EndAttempt() { m.attemptsUnderWay-- }

// Eligible returns the reasons for which the member is allowed to get an exclusive delivery now.
func (m *Machine[F, P]) Eligible(now time.Duration) Need {
	return Need{
		Extra:     !m.extraUnacknowledged && now >= m.cooldownEnd,
		Abandoned: m.isNew(), // only a new member can test a record that another member has abandoned
	}
}

// Acknowledged records that a request of the member has acknowledged records.
func (m *Machine[F, P]) Acknowledged() { m.extraUnacknowledged = false }
