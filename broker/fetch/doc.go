// Package fetch serves Fetch requests: it keeps the fetch sessions, in which a client names only
// the partitions that changed (KIP-227), reads the partitions, and waits for records.
//
// # Words
//
//   - A full fetch names all its partitions, and may open a session. Its response has all of them.
//   - An incremental fetch belongs to a session. Its request and its response have only the partitions that have changed.
//   - A set (partitionSet) holds the partitions of a fetch, with their offsets. It has a watch for each, which is a subscription
//     to the partition's changes. Closing a set ends its watches.
//   - A collector reads the partitions of a set for one fetch. Each partition is an entry of the set, and is named by its index.
//   - A light wait is the wait of a fetch that has no memory for its set. The fetch keeps only one bit for each partition, shares its
//     watches with other such fetches, and gets a response without records when a partition changes (light.go).
//
// # Cost
//
// A session keeps its partitions in an array, and a queue of those that have to be read: the
// partitions that the request names, those that changed since the last fetch, and those that had
// more records than fitted the last response. A fetch reads only the queue. A fetch in a session
// of 10,000 partitions without changes therefore costs as much as in one of ten. Partitions with
// records go to the end of the queue, so that a byte limit starves none of them.
//
// A session keeps its set between fetches.
// A fetch without a session reads all its partitions when it begins, and again for its response. Usually it names the same
// partitions as the previous fetch on its connection, and then it reuses that fetch's set (see the type connection).
// A fetch that gets its set from a session or from its connection takes no lock that all fetches share.
//
// # Memory
//
// Clients and followers each have two memory budgets. If the budget for sessions is full, a new session evicts less
// valuable ones (see sessionCache), or the client gets no session. If the budget for the sets of fetches without a session
// is full, such a fetch waits for records without a set (see lightWaits). It cannot skip the wait, because its client would
// repeat an empty fetch at once.
//
// # Delayed fetches
//
// A fetch that waits has no goroutine, as in Kafka's purgatory. The goroutine that changes a
// partition for which the fetch waits also reads the records and sends the response. It never blocks
// on the client's socket. Passing this work to another goroutine would often wake a thread, which
// takes longer and costs more than the fetch itself.
//
// # Tiered storage
//
// A partition whose records have to be downloaded counts as empty meanwhile, so it does not delay the other partitions.
// The end of the download wakes the fetch. If the fetch has no other records, it waits up to remote.fetch.max.wait.ms even
// if its MaxWait is shorter. It also waits if the download fails, so that no client asks again without a pause. Downloaded
// records are sent at once, whatever MinBytes is, because other downloads may need their memory.
package fetch
