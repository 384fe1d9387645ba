// Package records reads the records of topics for the commands and the console. It is no promised API.
//
// It sends its own Fetch requests. A small response can decompress to gigabytes, and package kgo would hold all of its
// records at once. [Chunk.Walk] opens one batch at a time, up to a limit, and all readers here use it.
//
// There are three readers:
//   - [Reader] reads ranges of many partitions at the same time, and follows their leaders.
//   - [Worker] reads as a member of a share group.
//   - [Topic] reads at any offset, and also shows what a consumer hides.
//
// Only Topic may run inside a broker. The others call their caller while a batch is open, and the broker's producers
// would wait for its memory.
package records
