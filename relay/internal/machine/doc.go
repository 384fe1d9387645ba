// Package machine is the state machine that decides what the leader of one relay partition does next.
//
// Package relay defines the words of relay topics. Package state defines the payload of a record, and its location.
//
// A Machine has no goroutine, clock or network. Its caller passes in the time, carries out the
// returned effects, and reports their results. The Machine reads and appends to the partition's log
// through an interface, so tests run it on a log in memory.
//
// # Terms
//
//   - Each target partition has a queue of the ready records that are to be forwarded to it. The first ones form its open batch,
//     which already has a producer id and a sequence number.
//   - A lane has the state of this leader's attempts to send one queue. The queue is blocked while they fail.
//   - A failed record is one that is queued for the failed topic, or written to it.
//   - A receipt says where a target has the records of one batch.
//   - A step is lost if it was in a gap of the relay's own log. The state then has a doubt, until each target is searched for what
//     such steps have forwarded.
//   - An inspection finds out which forwarded records a target has. Its result is a finding, and a repair makes the state agree with
//     it.
//   - A step batch, or step, is a control batch in the log with the latest changes of the state. A Step is a call of [Machine.Step].
//   - A checkpoint has the whole state. It is in the log too, and a new leader begins with it.
//   - A pending record here is a half message or a timer. Counts.Pending and Pressure.Pending also cover the queued records.
//   - To move a record means to write it again at the end of the log. That frees its old segment, or gets it out of a large batch.
//
// # The work of Step
//
// One call of Step lets each part of the Machine do a bounded amount of work:
//
//  1. m.intake reads committed records, and applies half messages, timers and decisions;
//  2. m.timers acts on what is due;
//  3. for each record that these two make ready, m.dedup drops it if it is a duplicate, and otherwise
//     m.router puts it into the queue of each target partition;
//  4. m.dedup forgets old ids;
//  5. m.dispatcher opens a batch for each queue: it chooses the records and their sequence number;
//     m.journal appends that choice to the log, in a step batch;
//  6. m.cleaner moves records out of old segments, and writes checkpoints;
//  7. m.journal appends the other changes, if they have waited long enough;
//  8. when a step batch is committed, m.dispatcher releases its open batches for sending, and m.cleaner releases
//     old segments for deletion.
//
// # Why each record is forwarded once
//
// A batch is sent only after the step batch that opened it is committed. Every later leader
// therefore knows it, and sends it again with the same producer id and sequence number before anything
// else in that queue. The target drops the batch if it has it already. A deposed leader cannot commit a
// step batch, so it can only repeat the batches that its successor knows.
//
// Changes that open no batch are saved with a delay. A new leader that lacks them reads the same
// records again. That is harmless, because the lost changes had no visible effect.
//
// A power failure can also take committed steps, or forwarded records from a target. The machine then inspects the targets, see
// dispatcher_inspect.go.
package machine
