package diagnose

import (
	"fmt"
	"slices"
	"time"
)

// These are our own states, for transactions that no coordinator reports. All other states have Kafka's names, such as Ongoing.
const (
	// Hanging is the state of a transaction that is open in partitions, and that no coordinator will end.
	Hanging = "Hanging"
	// UnknownOwner is the state of a transaction that is open in partitions, and that may belong to a
	// transactional id that is missing from the listing, for example because the user may not see it.
	UnknownOwner = "Unknown"
)

// Transaction is the latest transaction of a transactional id, or a transaction that partitions report but no coordinator does.
type Transaction struct {
	ID          string // the transactional id; "" if there is none, or it is unknown
	ProducerID  int64
	Epoch       int16
	State       string
	Coordinator int32         // negative if there is none
	Timeout     time.Duration // 0 if unknown
	// Since is when the transaction began. If there is no coordinator, Since is the timestamp of the last record instead, which the
	// producer has chosen. It is zero if it is unknown, or if the transaction is not open.
	Since      time.Time
	Partitions []TransactionPartition
	Doubt      string // why the state is UnknownOwner
}

// TransactionPartition is a partition of an open transaction.
type TransactionPartition struct {
	Topic     string
	Partition int32
	// FirstOffset is the offset of the transaction's first record, where read_committed consumers wait. It
	// is negative (Unknown) if there is no such record, or the leader did not say. The fields below are then not set.
	FirstOffset      int64
	EndOffset        int64
	Epoch            int16 // of the producer
	CoordinatorEpoch int32 // of the producer's last marker; −1 if there is none
}

// Open reports whether the transaction has begun and is not complete.
func (t *Transaction) Open() bool {
	return t.State == "Ongoing" || t.State == Hanging || t.State == UnknownOwner || t.Ending()
}

// Ending reports whether the coordinator has decided, and writes the markers.
func (t *Transaction) Ending() bool {
	return slices.Contains([]string{"PrepareCommit", "PrepareAbort", "PrepareEpochFence"}, t.State)
}

// HeldBack returns the number of offsets that read_committed consumers cannot read yet.
func (t *Transaction) HeldBack() (n int64) {
	for _, p := range t.Partitions {
		n += p.HeldBack()
	}
	return n
}

// HeldBack returns the number of offsets from the transaction's first record to the end of the partition.
func (p *TransactionPartition) HeldBack() int64 {
	if p.FirstOffset < 0 {
		return 0
	}
	return max(p.EndOffset-p.FirstOffset, 0)
}

// LongTransaction is the age from which an open transaction is a problem.
const LongTransaction = 30 * time.Second

// mostTransactions is how many transactions get a problem of their own.
const mostTransactions = 10

// Transactions finds the transactions that hold back read_committed consumers: those that hang, and
// those that have been open for long.
func Transactions(now time.Time, transactions []Transaction) []Problem {
	var problems []Problem
	for i := range transactions {
		t := &transactions[i]
		isLong := !t.Since.IsZero() && now.Sub(t.Since) >= LongTransaction
		if t.HeldBack() > 0 && (t.State == Hanging || isLong) {
			problems = append(problems, t.problem(now))
		}
	}
	Sort(problems)
	if len(problems) <= mostTransactions+1 { // a summary of one further problem would save nothing
		return problems
	}
	rest := problems[mostTransactions:]
	return append(problems[:mostTransactions], Problem{
		Level: rest[0].Level,
		Check: rest[0].Check,
		What:  fmt.Sprintf("%d more transactions hold back consumers with read_committed.", len(rest)),
		Do:    "Run gracchus txn list --open to see all of them.",
	})
}

func (t *Transaction) problem(now time.Time) Problem {
	var held []string
	for _, part := range t.Partitions {
		if part.HeldBack() > 0 {
			held = append(held, fmt.Sprintf("%s-%d", part.Topic, part.Partition))
		}
	}
	p := Problem{Level: Warning, Check: CheckLongTransaction}.affecting(held)
	age := now.Sub(t.Since).Round(time.Second)
	waits := fmt.Sprintf("consumers with read_committed wait for it in %s", number(p.Total, "partition", "partitions"))
	// The command names the producer id, because a transactional id might need quotes for a shell.
	abort := fmt.Sprintf("gracchus txn abort --producer-id %d", t.ProducerID)
	switch {
	case t.State == Hanging:
		p.Level = Failure
		p.Check = CheckHangingTransaction
		p.What = fmt.Sprintf("A transaction of producer %d hangs: no coordinator will end it, and %s.", t.ProducerID, waits)
		p.Do = "Abort it with " + abort + "."
	case t.State == UnknownOwner:
		p.What = fmt.Sprintf("A transaction of producer %d is open, its last record is %v old, and %s. It may hang: %s.",
			t.ProducerID, age, waits, t.Doubt)
		p.Do = "Run gracchus txn list --open while all brokers run, as a user with DESCRIBE on all transactional ids."
	case t.Ending():
		p.What = fmt.Sprintf("The transaction of %q began %v ago, and its coordinator is still ending it: %s.", t.ID, age, waits)
		p.Do = "Make sure that these partitions have a leader and enough in-sync replicas."
	default:
		p.What = fmt.Sprintf("The transaction of %q has been open for %v, and %s.", t.ID, age, waits)
		p.Do = fmt.Sprintf("Look at its producer. If that is gone, wait for the timeout of %v, or run %s.", t.Timeout, abort)
	}
	return p
}
