// Package records reads the records of topics for the commands and the console. It is no promised API.
//
// It sends its own Fetch requests. A small response can decompress to gigabytes, and package kgo would hold all of its
// records at once. [Chunk.Walk] opens one batch at a time, up to a limit, and all readers here use it.
//
// [Topic] reads at any offset, and also shows what a consumer hides. It is safe to use inside a broker.
package records
