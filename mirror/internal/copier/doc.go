// Package copier copies records from a mirror's source cluster into the partitions that this broker leads. Package mirror defines
// the words of mirrors. A mirror with its "own retention" keeps the records that the source deletes.
//
// A [Copier] finds each partition's leader at the source, and hands the partition to the fetcher for that broker. The fetcher has one
// fetch session, whose partitions are its "members". It compares both logs before it appends (rules.go). After any error it hands the
// partition back, and the Copier starts over after a pause. This one path handles a lost connection, a new leader and a stopped
// partition alike.
//
// A fetcher adapts the size of its fetches (sizes.go). Partitions that the source reads from tiered storage move to a second, "slow"
// fetcher (slow.go). The backlog of a distant source comes over several connections, in fetches called "ranges" (read_ahead.go).
// Responses that name topics without their ids get an extra check (identity.go). The Copier also detects partitions that make no
// progress (stall.go).
//
// A gap in the offsets can raise a "doubt", the suspicion that the partition is stale (doubt.go). A goroutine, the verifier, then
// compares both logs.
//
// A "stop mark" in the topic's settings tells later leaders that a partition is diverged or stale. The mark "stale" is stored as
// soon as there is a doubt. A new leader cannot tell whether the doubt was confirmed, so it verifies the partition again.
package copier
