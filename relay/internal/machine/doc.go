// Package machine is the state machine that decides what the leader of one relay partition does next.
//
// The broker passes each record of a relay topic on to other topics, the targets. It can hold a record back first.
//
// A Machine has no goroutine, clock or network. Its caller passes in the time, carries out the
// returned effects, and reports their results. The Machine reads and appends to the partition's log
// through an interface, so tests run it on a log in memory.
//
// # Terms
//
//   - A half message waits for a decision: a commit, a rollback or a cancel.
//   - A timer is a record that waits for its due time.
//   - A record is ready when it waits for neither.
//   - A copy is a ready record on its way to one target partition. Each target has a queue of copies.
//   - The failed topic is a target that collects the records that cannot be passed on.
//   - A receipt says where a target has the copies of one batch.
//   - A step batch is a control batch in the log with the latest changes of the state.
//   - A checkpoint has the whole state. It is in the log too, and a new leader begins with it.
//   - A pending record is a half message or a timer. Counts.Pending and Pressure.Pending also cover unwritten copies.
//   - To move a record means to write it again at the end of the log. That frees its old segment, or gets it out of a large batch.
//
// # The work of Step
//
// One call of Step lets each part of the Machine do a bounded amount of work:
//
//  1. m.intake reads committed records, and applies half messages, timers and decisions;
//  2. m.timers acts on what is due;
//  3. for each record that these two make ready, m.dedup drops it if it is a duplicate, and otherwise
//     m.router puts a copy into the queue of each target partition;
//  4. m.dedup forgets old ids;
//  5. m.dispatcher "opens" a batch of copies for each queue: it chooses the copies and their sequence number;
//     m.journal appends that choice to the log, in a step batch;
//  6. m.cleaner moves records out of old segments, and writes checkpoints;
//  7. m.journal appends the other changes, if they have waited long enough;
//  8. when a step batch is committed, m.dispatcher releases its batches of copies for sending, and m.cleaner releases
//     old segments for deletion.
//
// # Why each copy is written once
//
// A batch of copies is sent only after the step batch that opened it is committed. Every later leader
// therefore knows it, and sends it again with the same producer id and sequence number before anything
// else in that queue. The target drops the batch if it has it already. A deposed leader cannot commit a
// step batch, so it can only repeat the batches of copies that its successor knows.
//
// Changes that open no batch are saved with a delay. A new leader that lacks them reads the same
// records again. That is harmless, because the lost changes had no visible effect.
//
// A power failure can also take committed steps, or copies from a target. The machine then inspects the targets, see dispatcher_inspect.go.
package machine
