package server

import (
	"math"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// A response keeps its memory and its open files for as long as its client takes to read it. A responseBudget limits both for
// all responses together. If fetches waited for that budget, they would wait for slow consumers. Responses with records
// therefore get smaller instead. Each response gets its "room", which is a limit on its bytes of records. The room is a
// fraction of what is free, so the budget does not run out, and consumers that keep fetching end up with equal shares.
//
// Records are either copied into memory, or sent from their file with sendfile. However full the budget is, a response gets the room
// minRoom, and at least one batch. It then needs only a chunk, and one file if the batch is larger.
const (
	// A response usually gets 1/4 of what is free. When memory is short, it gets 1/128.
	usualDivisor   = 4
	reducedDivisor = 128
	// minRoom is the room of the smallest response. It leaves half of a chunk for the other fields of the response.
	minRoom = chunkSize / 2
	// manyFiles is the most files that one response keeps open. Package fetch reads further partitions into memory.
	manyFiles = 64
	// scarceRoom is the room below which the budget counts as full. A small budget has a lower threshold for its memory.
	scarceRoom = 1 << 20
)

// fetchLimits has the further limits of a responseBudget for responses with records, and the counters for these limits.
type fetchLimits struct {
	maxFiles    int64 // how many files the responses may keep open, not counting the first file of each
	maxBuilding int64 // how many responses may be built at the same time

	promisedBytes                 atomic.Int64     // the sum of the room of the responses that are being built
	building                      atomic.Int64     // the number of responses that are being built
	fileShortages, buildShortages budget.Shortages // for the metrics: how often maxFiles and maxBuilding were reached
}

// ResponseRoom returns the room of the response, at most wanted. The first batch is allowed to exceed the room. Only handlers
// whose responses have records (Route.Records) are allowed to call ResponseRoom, and only once for a request.
func (r *Request) ResponseRoom(wanted int32) int32 {
	a := &r.conn.admission
	if a.lane == nil { // an internal listener has no limits
		return wanted
	}
	if wanted <= 0 {
		return wanted
	}
	b := a.lane.budget
	inMemory := b.roomInMemory(b.usedAndPromised())
	inFiles := b.roomInFiles()
	b.countShortages(int64(wanted), inFiles)
	// It is not yet known whether the records will be in memory or in files, so the room must suit both.
	room := min(int64(wanted), inMemory, inFiles)
	a.promised = int32(room) // remembered so that it can be given back when the response is built
	b.fetchLimits.promisedBytes.Add(room)
	return int32(room)
}

// countShortages counts, for the metrics, whether the memory or the files leave a response too little room. It ignores the memory
// that is promised to responses that are still being built, because most of them will use little of it. A shortage counts as a
// "refusal", although the response only gets smaller.
func (b *responseBudget) countShortages(wanted, roomInFiles int64) {
	if b.roomInMemory(b.usedBytes.Load()) < min(wanted, b.scarceRoomInMemory()) {
		b.shortages.CountRefusal()
	}
	if roomInFiles < min(wanted, scarceRoom) {
		b.fetchLimits.fileShortages.CountRefusal()
	}
}

// roomInMemory returns how many bytes of records the next response may have if it reads them all into memory, while used bytes of
// the budget are in use. That is the largest of three sizes.
func (b *responseBudget) roomInMemory(used int64) int64 {
	// The usual room shrinks to 0 when half of the budget is in use. With 10 of 100 MiB in use, it is (50-10)/4 = 10 MiB.
	usual := (b.maxBytes/2 - used) / usualDivisor
	// A few slow consumers can fill half of the budget. Later responses should still be worth a round trip, so they share the memory
	// up to three quarters of the budget. Beyond that, new connections have to wait.
	threeQuarters := b.maxBytes / 4 * 3
	reduced := (threeQuarters - used) / reducedDivisor
	return max(usual, reduced, minRoom)
}

// roomInFiles returns how many bytes of records the next response may have if it sends them all from files.
func (b *responseBudget) roomInFiles() int64 {
	freeFiles := b.fetchLimits.maxFiles - b.openFiles.Load()
	allowedFiles := max(freeFiles/usualDivisor, 1)
	if allowedFiles >= manyFiles { // no response needs more files, so only the memory limits it
		return b.maxBytes
	}
	// Assume the worst case, in which each open file contributes only sendfileThreshold bytes to the response. A smaller range is
	// usually copied, and keeps no file open.
	return allowedFiles * sendfileThreshold
}

// usedAndPromised returns the bytes of the responses that are being sent, plus the room of those that are being built.
func (b *responseBudget) usedAndPromised() int64 {
	return b.usedBytes.Load() + b.fetchLimits.promisedBytes.Load()
}

// isScarce reports whether there is little room for a response with records while this many bytes are in use.
func (b *responseBudget) isScarce(used int64) bool {
	return b.roomInMemory(used) < b.scarceRoomInMemory() || b.roomInFiles() < scarceRoom
}

// scarceRoomInMemory is scarceRoom, or less for a small budget. That would otherwise count as full while it is almost empty.
func (b *responseBudget) scarceRoomInMemory() int64 {
	return min(b.maxBytes/reducedDivisor, scarceRoom)
}

// shouldAvoidCopy reports whether a response should send a few records from their file, instead of growing its buffer for them.
// It should if more than half of the memory budget is in use, and it has no file yet. Its first file costs nothing, because
// fetchLimits.maxFiles does not count it.
func (p *Response) shouldAvoidCopy() bool {
	if p.lane == nil || len(p.files) > 0 {
		return false
	}
	b := p.lane.budget
	return b.isForRecords() && b.usedBytes.Load() > b.maxBytes/2
}

// closeAbandoned closes the connections whose clients have not read from their response for the time abandonedAfter. It does
// so only while the budget is so full that other clients get small responses.
func (b *responseBudget) closeAbandoned() {
	if b.isScarce(b.usedBytes.Load()) {
		const bytesToFree = math.MaxInt64 // close all of them
		b.senders.closeStalled(abandonedAfter, bytesToFree)
	}
}
