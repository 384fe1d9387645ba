// Package record reads, checks and builds record batches of Kafka's message format 2 (KIP-98).
// Clients send and brokers store records in such batches.
//
// The package does not copy a batch to use it. Accessors read fields from its bytes, setters change
// the few fields that a broker assigns in place, and iterators read the records without copying
// them. Base offset and leader epoch are outside of the checksum, so setting them costs nothing.
//
// # Words
//
//   - The formats 0 and 1, from before Kafka 0.11, have no batches. Each record is a message of its own, and messages in a row
//     are a message set.
//   - A wrapper is a message whose value is a compressed message set. Its offset is that of the last message inside.
//   - An entry of a log is a batch or a message. Its magic is the number of its format.
//   - The payload of a batch is its records. It is open while it is held decompressed.
//   - The delete horizon of a batch is the time from which compaction may drop its tombstones or its marker (KIP-534).
package record
