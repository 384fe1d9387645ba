// Package reader reads the records that only tiered storage has. Package tiering defines tables and lineages, and package objects
// the manifests. A segment belongs to the log as far as it agrees with the log's lineage.
//
// # Runs
//
// A "run" is a sequence of consecutive batches of one remote segment in memory. A "load" is a download that extends a run at its end.
// It checks each batch before a read can see it. A run is "awaited" while a consumer waits for its next batch. A position counts bytes
// from the start of the segment. A "mark" is a boundary between two batches: a position, and the offset there.
//
// A read never waits, because a waiting fetch is continued by the goroutine that wakes it, which may be a producer's.
// If no run has the offset, the read starts a load and returns. The load later wakes the partition's fetches. The more a
// consumer has read, the further the loads go ahead of it, also into the next segments.
//
// A run belongs to the id of a segment, whose bytes never change. Each read looks up its segment with the log's current
// leader epochs. The cache therefore needs no invalidation when a topic is recreated, or after an unclean election.
//
// # Memory
//
// Three quarters of the memory budget are for runs. An eighth caches the segments' manifests and indexes, and an eighth is for the
// downloads of manifests and indexes. The cache holds the runs, and its periodic "tick" cleans up. A load gets all its memory before it
// starts, so loads cannot deadlock. Loads that a consumer waits for come first, in the order of their arrival. If memory is short, they
// evict, in this order:
//
//  1. batches that consumers have passed;
//  2. partly downloaded batches of other runs that also wait for memory;
//  3. runs that nobody has used for a second, or whose consumer is very slow.
//
// New pages cost much more processor time than used ones. So the runs take more than 48 MiB, the "working memory", in only two cases:
// a consumer is behind another one and will read the same batches, or a consumer needs a longer read-ahead for the store's delay.
//
// A response does not copy its batches, but borrows them from their run. That loan is a "lease". If the client stops
// reading, these batches can be evicted like any others. The lease downloads the rest again when the client goes on.
package reader
