// Package machine decides what the leader of one share-partition does next.
//
// A [Machine] is a pure state machine: it has no lock, goroutine, clock or I/O. Each of its methods is an event. The
// caller passes in an [Input] with the time, the settings and the offsets of the log. After each event it takes the
// [Effects] and carries them out. Their results are further events. Times are durations since any fixed moment.
//
// Package share defines the words of share groups. The state machine has a "queue" (package queue) with the delivery states of the
// records. Those below its Start are done, and those from its End on were never delivered. The machine adds what surrounds the
// queue:
//
//   - store.go loads the queue from the share coordinator, and writes its changes;
//   - lease.go says how long the leader may deliver records without asking the share coordinator;
//   - fetch.go acquires and acknowledges records, and waiters.go has the fetches that wait;
//   - limit.go keeps the queue from taking new records while memory is short;
//   - dead_letters.go has the events of the dead letter writer;
//   - loss.go follows the start of the log, and expiry.go applies the TTL without a fetch.
//
// # Late responses
//
// The machine drops its queue if the stored state was replaced, and when it closes. Each drop begins a new
// [Generation]. Work outside the machine carries the generation in which it began, and its result changes
// no queue of another generation.
//
// Each acknowledgement that waits gets exactly one response. It gets the result of its write, even if the
// queue was dropped meanwhile. If the queue is dropped before that write begins, it gets an error.
package machine
