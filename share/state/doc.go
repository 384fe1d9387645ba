// Package state has the share coordinator (KIP-932) and its client. It is no API for other projects.
//
// Package share defines the words of share groups. The "state" of a share-partition is a start offset and a list of "batches". These
// are not record batches, but ranges of offsets with the same delivery state and count. A batch is "final" if it is acknowledged or
// archived. A "guarded" request has stricter checks than in Kafka (fencing.go). The share coordinator stores the states in the topic
// __share_group_state.
//
// Each share-partition is a pure state machine (machine.go), which adds its writes and responses to the effects fx. Its state changes
// only when the record of the change is durable (record.go). A change is written as an update, which has only the batches that differ.
// From time to time the whole state is written as a snapshot. The records before the oldest snapshot that is still needed are then
// deleted (maintenance.go). A "rewrite" is an early snapshot. It lets the log's start move on, or corrects the log after a failed
// write.
//
// A "large" state has too many batches for one record, so its snapshots are written in several "parts" (parts.go). A long
// list of batches is "packed" in memory (packed.go), and a client reads it in "pages", with one request for each (pages.go).
//
// [Coordinator] runs the state machines. It uses package coordinator to load and append their records.
//
// The leaders of partitions and the group coordinator use a [Client]. It calls a coordinator on the
// same broker directly. To other brokers it sends Kafka's share-group state requests, API keys 83 to 87 (protocol.go).
package state
