package state

import (
	"hash/maphash"
	"iter"
)

// A Window numbers its deduplication ids consecutively. This file has the hash index that finds the number of an id. To save memory,
// the index stores no ids, only parts of their hashes. A look-up therefore returns candidates, and the Window compares their ids.

const (
	// numberMask selects the bits of an id's number that the index stores. A Window has fewer than 2³¹ ids, so these bits are enough
	// to find the whole number.
	numberMask = 1<<31 - 1
	minBuckets = 8
)

// windowIndex maps an id's hash to the id's number. It takes 11 to 24 bytes for each id, because its buckets have 8 bytes, and are
// kept between 1/3 and 3/4 full.
//
// It has many shards, so that growing one of them causes no long pause.
type windowIndex struct {
	shards [64]windowShard

	prefetched windowBucket // keeps the compiler from removing the reads of addAll
}

// windowShard is a hash table with linear probing. An entry's hash selects a bucket, its "home". If that is in use, the entry takes the
// next free one. The loops let an index i run past the end, and wrap it with i&mask, where mask is the number of buckets minus 1.
type windowShard struct {
	buckets []windowBucket // its length is a power of two
	len     int            // the number of buckets in use
}

// windowBucket has, from the top: the high 32 bits of a hash, one bit that is always set, and the
// low 31 bits of an id's number. An empty bucket is 0, and the set bit keeps any entry from looking like one.
type windowBucket uint64

// windowHash is the hash of an id. Its lowest bits select the shard, and its high half selects the home bucket.
type windowHash uint64

func windowHashOf(id DedupID) windowHash { return windowHash(maphash.Comparable(seed, id)) }

// bucket returns the entry for an id with this hash and this number.
func (h windowHash) bucket(number int64) windowBucket {
	const inUse = numberMask + 1 // the bit that is always set
	return windowBucket(h>>32<<32) | inUse | windowBucket(number&numberMask)
}

// home is the index at which the search for this entry begins, before it is masked to the shard's size. It is the top 31 bits of
// the hash, which fit a positive int on any platform.
func (b windowBucket) home() int { return int(b >> 33) }

// newWindowIndex returns an index with room for about n ids.
func newWindowIndex(n int) *windowIndex {
	x := &windowIndex{}
	size := minBuckets
	for size*3/4 < n/len(x.shards) {
		size *= 2
	}
	for i := range x.shards {
		x.shards[i].buckets = make([]windowBucket, size)
	}
	return x
}

func (x *windowIndex) shard(h windowHash) *windowShard { return &x.shards[h%windowHash(len(x.shards))] }

// candidates iterates over the low bits of the numbers whose ids may have this hash.
func (x *windowIndex) candidates(h windowHash) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		buckets := x.shard(h).buckets
		wanted := h.bucket(0) // what a matching entry has apart from its number
		mask := len(buckets) - 1
		for i := wanted.home(); buckets[i&mask] != 0; i++ {
			b := buckets[i&mask]
			if b&^numberMask != wanted {
				continue
			}
			if !yield(int64(b & numberMask)) {
				return
			}
		}
	}
}

func (x *windowIndex) add(h windowHash, number int64) {
	shard := x.shard(h)
	shard.len++
	if shard.len > len(shard.buckets)*3/4 {
		shard.resize(2 * len(shard.buckets))
	}
	shard.insert(h.bucket(number))
}

// addAll adds ids with the numbers first, first+1, and so on. It begins with a loop that only brings their home buckets into the
// processor's cache. These reads do not depend on each other, so their cache misses overlap.
func (x *windowIndex) addAll(hashes []windowHash, first int64) {
	var read windowBucket
	for _, h := range hashes {
		buckets := x.shard(h).buckets
		read |= buckets[h.bucket(0).home()&(len(buckets)-1)]
	}
	x.prefetched = read
	for i, h := range hashes {
		x.add(h, first+int64(i))
	}
}

// remove removes the entry of an id, which must be in the index.
func (x *windowIndex) remove(h windowHash, number int64) {
	shard := x.shard(h)
	b := h.bucket(number)
	hole := b.home()
	mask := len(shard.buckets) - 1
	for shard.buckets[hole&mask] != b {
		hole++
	}
	// A search stops at an empty bucket, so the hole would hide each later entry whose home is at or before the hole. Move such an
	// entry into the hole, which leaves a new hole.
	for i := hole + 1; shard.buckets[i&mask] != 0; i++ {
		later := shard.buckets[i&mask]
		stepsFromHome := (i - later.home()) & mask
		stepsFromHole := i - hole
		if stepsFromHome >= stepsFromHole {
			shard.buckets[hole&mask] = later
			hole = i
		}
	}
	shard.buckets[hole&mask] = 0
	shard.len--
	if len(shard.buckets) > minBuckets && shard.len < len(shard.buckets)/3 {
		shard.resize(len(shard.buckets) / 2)
	}
}

func (shard *windowShard) insert(b windowBucket) {
	i := b.home()
	mask := len(shard.buckets) - 1
	for shard.buckets[i&mask] != 0 {
		i++
	}
	shard.buckets[i&mask] = b
}

func (shard *windowShard) resize(size int) {
	old := shard.buckets
	shard.buckets = make([]windowBucket, size)
	for _, b := range old {
		if b != 0 {
			shard.insert(b)
		}
	}
}
