package state

import (
	"slices"
)

// An idIndex is a sharded hash table that maps the id of a pending record to its slot. This file fills it with many ids at once: after
// a load, and when a shard changes its size.

// PrefetchGroup is the number of ids whose buckets are prefetched together. Among millions of ids,
// nearly every access misses the processor's cache. Prefetching lets those misses overlap, whereas
// insertions would wait for them one by one.
const PrefetchGroup = 64

// prefetch loads the first bucket of each hash into the processor's cache. No branch depends on the
// loaded values, so the loads overlap.
func (x *idIndex) prefetch(hashes []idHash) {
	var sum uint32
	for _, h := range hashes {
		if buckets := x.shard(h).buckets; len(buckets) > 0 {
			sum += buckets[h.home()&(len(buckets)-1)]
		}
	}
	x.prefetched = sum // the sum means nothing; storing it keeps the compiler from removing the loads
}

// build fills an empty index with the ids in the table. n is their number.
func (x *idIndex) build(n int) {
	// Give each shard its final size, and enough bits in each bucket for any slot of the table.
	size := minShardBuckets
	for size*3/4 < n/len(x.shards) {
		size *= 2
	}
	for i := range x.shards {
		x.shards[i].widen(Slot(len(x.table.chunks) * chunkSlots))
		x.shards[i].buckets = make([]uint32, size)
	}
	// Add the ids in groups, which is faster.
	slots := make([]Slot, 0, PrefetchGroup)
	hashes := make([]idHash, 0, PrefetchGroup)
	addGroup := func() {
		x.prefetch(hashes)
		for i, s := range slots {
			x.addHashed(hashes[i], s)
		}
		slots = slots[:0]
		hashes = hashes[:0]
	}
	for s := range x.table.from(0) {
		if x.table.at(s).id == (ID{}) { // the record has no id
			continue
		}
		slots = append(slots, s)
		hashes = append(hashes, x.hashAt(s))
		if len(slots) == PrefetchGroup {
			addGroup()
		}
	}
	addGroup()
}

func (x *idIndex) resize(shard *idShard, size int) {
	old := shard.buckets
	shard.buckets = make([]uint32, size)
	var ids [PrefetchGroup]ID
	used := slices.DeleteFunc(old, func(bucket uint32) bool { return bucket == 0 })
	for group := range slices.Chunk(used, PrefetchGroup) {
		// Two loops, so that the cache misses of the first one overlap.
		for i, bucket := range group {
			ids[i] = x.table.at(shard.slot(bucket)).id
		}
		for i, bucket := range group {
			shard.insert(hashOf(ids[i]), shard.slot(bucket))
		}
	}
}
