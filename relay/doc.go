// Package relay forwards the records of relay topics to other topics. docs/guides/relay.md describes this for users, and
// docs/design/relay.md describes the design. The package's API may change.
//
// # Words
//
//   - Producers write to a relay topic as to any other. The broker forwards each record: it writes it to the targets, the topics
//     that the routes select. What a target gets is a forwarded record, and the record in the relay topic is its original.
//   - A route is a setting of the relay topic with a target and a condition. The alternate topic gets the records that match none.
//   - The failed topic collects the records that cannot be forwarded, for example because a target refuses them.
//   - A timer is a record that waits for its due time.
//   - A half message waits for a decision: a later record that commits it or rolls it back. A decision can also cancel a timer or
//     a half message. If the decision is late, the broker asks for it with a check, a record in the check topic.
//   - A record is ready when it waits for neither a time nor a decision. It is pending until it is forwarded.
//   - A held topic forwards nothing until an operator has confirmed its settings after a restore (hold.go).
//   - The named topics of a relay topic are its targets, and its alternate, failed and check topics.
//
// Package cluster defines the view.
//
// # Workers
//
// A [Relay] runs one worker for each relay partition that this broker leads. The partition's state machine (package machine) makes all
// decisions, and only the worker's goroutine touches it. This package gives the state machine its clock, its log and its connections.
// The state machine works in steps. A step reads new records, stores the changes of the state as control records in the partition's own
// log, and returns effects, such as batches to send. A run lasts from the load of that state until an error or the end of the
// leadership.
package relay
