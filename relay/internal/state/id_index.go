package state

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
)

// idIndex maps the id of a record in the table to its slot. A Go map would take 20 to 40
// bytes for each id. This index takes 5 to 11, because it stores only slots and reads the ids from
// the table.
//
// It has many shards, so that growing one of them causes no long pause.
type idIndex struct {
	table  *table
	shards [64]idShard

	prefetched uint32 // never read; storing a sum here keeps the compiler from removing the reads in the method prefetch
}

// idShard is a hash table with linear probing.
//
// An empty bucket is 0. A used bucket has its slot plus one in the low bits, and a fingerprint of
// the id in the remaining high bits. Thanks to the fingerprint, a search seldom reads the table
// entry of another id. For example, with slotMask 0xff, slot 4 and fingerprint 0xabcdef12 give the
// bucket 0xabcdef05.
type idShard struct {
	buckets  []uint32 // its length is a power of two, so i & (length-1) wraps an index around
	slotMask uint32   // the bits of a bucket that hold the slot
	len      int
}

func (shard *idShard) slot(bucket uint32) Slot { return Slot(bucket&shard.slotMask - 1) }

// idHash is the hash of an id. Its high half selects the bucket at which a search begins. Its low half is the fingerprint, whose
// lowest bits also select the shard.
type idHash uint64

// home is the index of the bucket at which a search begins. The caller still has to mask it to the shard's size.
func (h idHash) home() int           { return int(h >> 33) }
func (h idHash) fingerprint() uint32 { return uint32(h) }

// seed keeps producers from choosing ids that share a bucket.
var seed = maphash.MakeSeed()

// hashOf hashes only the first eight bytes of an id. That is enough, because an ID is itself a hash.
func hashOf(id ID) idHash { return idHash(maphash.Comparable(seed, binary.LittleEndian.Uint64(id[:]))) }

func (x *idIndex) hashAt(s Slot) idHash { return hashOf(x.table.at(s).id) }

func (x *idIndex) shard(h idHash) *idShard { return &x.shards[h%idHash(len(x.shards))] }

func (x *idIndex) find(id ID) (Slot, bool) {
	h := hashOf(id)
	shard := x.shard(h)
	if shard.len == 0 {
		return 0, false
	}
	mask := len(shard.buckets) - 1
	for i := h.home(); shard.buckets[i&mask] != 0; i++ {
		bucket := shard.buckets[i&mask]
		sameFingerprint := (bucket^h.fingerprint())&^shard.slotMask == 0 // they differ at most in the bits of the slot
		if sameFingerprint && x.table.at(shard.slot(bucket)).id == id {
			return shard.slot(bucket), true
		}
	}
	return 0, false
}

// minShardBuckets is the smallest size of a shard. A shard doubles when it is more than three quarters full.
const minShardBuckets = 8

func (x *idIndex) add(s Slot) { x.addHashed(x.hashAt(s), s) }

func (x *idIndex) addHashed(h idHash, s Slot) {
	shard := x.shard(h)
	shard.len++
	if shard.len > len(shard.buckets)*3/4 {
		x.resize(shard, max(minShardBuckets, 2*len(shard.buckets)))
	}
	if uint32(s) >= shard.slotMask { // s+1 does not fit into the mask
		shard.widen(s)
	}
	shard.insert(h, s)
}

// widen enlarges slotMask until the slot s fits. The fingerprints lose those bits.
func (shard *idShard) widen(s Slot) {
	wider := shard.slotMask | (1<<bits.Len32(uint32(s)+1) - 1) // at least as many ones as s+1 has bits
	addedBits := wider ^ shard.slotMask
	for i := range shard.buckets {
		shard.buckets[i] &^= addedBits // they are now the high bits of the slot, which are 0
	}
	shard.slotMask = wider
}

func (shard *idShard) insert(h idHash, s Slot) {
	i := h.home()
	mask := len(shard.buckets) - 1
	for shard.buckets[i&mask] != 0 {
		i++
	}
	shard.buckets[i&mask] = h.fingerprint()&^shard.slotMask | uint32(s+1)
}

// remove removes the id of the slot s, which must be in the index. Its bucket becomes a "hole".
func (x *idIndex) remove(s Slot) {
	h := x.hashAt(s)
	shard := x.shard(h)
	hole := h.home()
	mask := len(shard.buckets) - 1
	for shard.slot(shard.buckets[hole&mask]) != s {
		hole++
	}
	// A search stops at an empty bucket. Each later entry whose search would cross the hole must
	// therefore move into it.
	for i := hole + 1; shard.buckets[i&mask] != 0; i++ {
		later := shard.buckets[i&mask]
		home := x.hashAt(shard.slot(later)).home()
		fromHome := (i - home) & mask // how many buckets the entry lies after its home
		fromHole := i - hole
		if fromHome >= fromHole { // its search begins at the hole or before it
			shard.buckets[hole&mask] = later
			hole = i
		}
	}
	shard.buckets[hole&mask] = 0
	shard.len--
	// Halve a shard that is mostly empty, unless it is small anyway.
	if len(shard.buckets) > 64 && shard.len < len(shard.buckets)/8 {
		x.resize(shard, len(shard.buckets)/2)
	}
}
