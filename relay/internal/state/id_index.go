package state

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
)

// idIndex finds the slot of an id. A Go map would take 20 to 40 bytes for each id. This index takes
// 5 to 11, because it stores only slots and reads the ids from the table.
//
// It has many shards, so that growing one of them causes no long pause.
type idIndex struct {
	table  *table
	shards [64]idShard

	prefetched Slot // keeps the compiler from removing the reads of prefetch
}

// idShard is a hash table with linear probing. A bucket has a slot plus one, or 0 if it is empty.
type idShard struct {
	buckets []Slot // its length is a power of two
	len     int
}

// seed keeps producers from choosing ids that share a bucket.
var seed = maphash.MakeSeed()

func (x *idIndex) hash(id ID) (*idShard, int) {
	h := maphash.Comparable(seed, binary.LittleEndian.Uint64(id[:]))
	return &x.shards[h%uint64(len(x.shards))], int(h >> 33)
}

func (x *idIndex) idAt(bucket Slot) ID { return x.table.at(bucket - 1).id }

func (x *idIndex) find(id ID) (Slot, bool) {
	shard, i := x.hash(id)
	for mask := len(shard.buckets) - 1; shard.len > 0 && shard.buckets[i&mask] != 0; i++ {
		if bucket := shard.buckets[i&mask]; x.idAt(bucket) == id {
			return bucket - 1, true
		}
	}
	return 0, false
}

// build fills an empty index with the ids in the table. There are n.
func (x *idIndex) build(n int) {
	size := 8
	for size*3/4 < n/len(x.shards) {
		size *= 2
	}
	for i := range x.shards {
		x.shards[i].buckets = make([]Slot, size)
	}
	group := make([]Slot, 0, prefetchGroup)
	addGroup := func() {
		x.prefetch(group)
		for _, s := range group {
			x.add(s)
		}
		group = group[:0]
	}
	for s := range x.table.from(0) {
		if x.table.at(s).id == (ID{}) {
			continue
		}
		if group = append(group, s); len(group) == prefetchGroup {
			addGroup()
		}
	}
	addGroup()
}

// prefetchGroup is the number of entries whose cache misses may overlap. Among millions of ids nearly
// each access is a miss, and an insertion waits for its own before the next one begins.
const prefetchGroup = 64

// prefetch reads the first bucket of each slot's id, in a loop without branches that depend on them.
func (x *idIndex) prefetch(slots []Slot) {
	var homes [prefetchGroup]*Slot
	for i, s := range slots {
		shard, home := x.hash(x.table.at(s).id)
		homes[i] = &shard.buckets[home&(len(shard.buckets)-1)]
	}
	for _, home := range homes[:len(slots)] {
		x.prefetched += *home
	}
}

func (x *idIndex) add(s Slot) {
	shard, home := x.hash(x.table.at(s).id)
	if shard.len++; shard.len > len(shard.buckets)*3/4 {
		x.resize(shard, max(8, 2*len(shard.buckets)))
	}
	shard.insert(home, s+1)
}

func (shard *idShard) insert(i int, bucket Slot) {
	mask := len(shard.buckets) - 1
	for shard.buckets[i&mask] != 0 {
		i++
	}
	shard.buckets[i&mask] = bucket
}

func (x *idIndex) resize(shard *idShard, size int) {
	old := shard.buckets
	shard.buckets = make([]Slot, size)
	var ids [prefetchGroup]ID
	for group := range slices.Chunk(slices.DeleteFunc(old, func(bucket Slot) bool { return bucket == 0 }), prefetchGroup) {
		for i, bucket := range group {
			ids[i] = x.idAt(bucket)
		}
		for i, bucket := range group {
			_, home := x.hash(ids[i])
			shard.insert(home, bucket)
		}
	}
}

func (x *idIndex) remove(s Slot) {
	shard, hole := x.hash(x.table.at(s).id)
	mask := len(shard.buckets) - 1
	for shard.buckets[hole&mask] != s+1 {
		hole++
	}
	// A search stops at an empty bucket. So each later entry whose search passes the hole moves into it.
	for i := hole + 1; shard.buckets[i&mask] != 0; i++ {
		if _, home := x.hash(x.idAt(shard.buckets[i&mask])); (i-home)&mask >= i-hole {
			shard.buckets[hole&mask], hole = shard.buckets[i&mask], i
		}
	}
	shard.buckets[hole&mask] = 0
	if shard.len--; len(shard.buckets) > 64 && shard.len < len(shard.buckets)/8 {
		x.resize(shard, len(shard.buckets)/2)
	}
}
