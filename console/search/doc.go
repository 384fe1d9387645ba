// Package search browses and searches the messages of a topic for the web console.
//
// It sends its own Fetch requests (package records). An ordinary consumer would hide details that the user wants to see:
// aborted transactions, markers, compression, and offsets that compaction has removed. A search needs no consumer
// group and commits nothing.
//
// Memory and time are bounded. A search reads a few MiB at a time and copies only the beginning of long
// keys and values. When its time is over, it returns the offsets that it has reached, and the next search goes on from there.
//
// A search has one reader for each partition, whose log reaches from the offset low to below high. The reader's method fill fetches
// the next part of the log, and queues the matching messages in its field ready. A position lies between two offsets: from position
// n, a forward reader goes on with offset n, and a backward one with n-1.
package search
