// Package quota computes how long clients are throttled, as Kafka 3.9 does. It has no goroutine and sends nothing. The broker's server
// reports what a client has used, and gets back a throttle time. The server then stops reading from the client's connection for that
// time.
//
// # Cost
//
// Without quotas, a request costs one atomic load. With them, a connection looks up its usage counters
// once, and keeps them until a quota changes. No lock is shared by all connections:
// each counter has its own, and only clients that share a quota share its counter.
package quota
