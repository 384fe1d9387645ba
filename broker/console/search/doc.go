// Package search finds messages of a topic for a person who looks at them.
//
// It reads logs with package records, because a consumer hides what people look for: aborted
// transactions, markers, compression, and offsets that compaction has removed. It needs no consumer
// group and commits nothing.
//
// Memory and time are bounded. A search reads a few MiB at a time and copies only the beginning of long
// keys and values. When its time is over, it returns where it is, and the next search goes on from there.
package search
