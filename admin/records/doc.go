// Package records reads the records of topics for the commands and the console. It is not a public API.
//
// It sends its own Fetch requests instead of using the consumer of package kgo. A small response can decompress to gigabytes, and kgo
// would hold all of its records at once. All readers here use [Chunk.Walk] instead, which decompresses one batch at a time, up to a
// size limit. A [Chunk] has the raw batches that one fetch returns for a partition, and a [Span] is a range of offsets to read.
//
// There are three readers:
//   - [Reader] reads ranges of many partitions at the same time, and follows their leaders.
//   - [Worker] reads as a member of a queue.
//   - [Topic] reads at any offset, and also shows what a consumer does not see, such as the records of aborted transactions.
//
// Only Topic may run inside a broker. The memory for decompressed batches is shared by the whole process. Reader and Worker hold some
// of it while they run their caller's callback, so a slow callback would make the broker's produce requests wait.
package records
