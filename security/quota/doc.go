// Package quota computes how long clients are throttled, as Kafka 3.9 does. It has no goroutine and
// sends nothing: the server counts what a client uses, gets a time, and does not read the client's
// connection for so long.
//
// # Cost
//
// Without quotas, a request costs one atomic load. With them, a connection finds the counters that
// apply to it only once, and again after a quota has changed. No lock is shared by all connections:
// each counter has its own, and only clients that share a quota share its counter.
package quota
