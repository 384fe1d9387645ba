// Package queue has the states of the records of one share-partition: which records a share group has finished, which its members
// have acquired, and which wait. Package share defines the words of share groups. Here, a "phase" is a record's delivery state, such
// as acquired or archiving. "New" records are those from [Queue.End] on, which were never delivered.
//
// The package is pure: it has no goroutine, clock or I/O. Times are durations since any fixed moment.
// The caller reads the log ([Queue.Acquirable], [Queue.Acquire]), stores changes ([Queue.BeginWrite],
// [Queue.EndWrite]), writes dead letters ([Queue.DeadLetters]) and calls [Queue.Expire] at
// [Queue.Deadline].
//
// An unfinished record is in one of these places:
//
//   - The spans, which are ranges of offsets with the same state, have the records in flight. There are few spans, so
//     each change can afford a pass over all of them (normalize).
//   - The backlog has the records that wait for a retry (backlog.go). A fetch moves the due ones to the spans.
//   - In an ordered queue (gracchus.order=key), the key index has the blocked successors (order.go).
//   - An ordered queue that was just loaded keeps the stored records in order.awaitingKeys, until it has read their keys.
//
// A record is given up when it has failed as often as the delivery limit allows. If a member crashes or stops while it holds several
// records, it is unclear which one was the cause. The queue therefore makes the deliveries smaller for records that have failed often
// or that a stopping member has "given back" unprocessed, so that the harmless records do not use up their deliveries too.
//
// A "write" is a request that stores the changes at the share coordinator. At most one is in flight.
package queue
