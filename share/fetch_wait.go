package share

import (
	"math"
	"time"
)

// This file decides how long a ShareFetch request waits between its attempts to acquire records, and what wakes it.

// withheldWait limits the wait of a fetch whose last attempt has held back records. For example, a record that has failed often may
// have to wait until the member has acknowledged another one. Clients acknowledge only after they have got the response to this fetch.
const withheldWait = 20 * time.Millisecond

func (f *fetch) remainingWait() time.Duration {
	if !f.wantsRecords() {
		// The request was refused, because the broker has too many sessions. Clients retry at once after that error, so delay it for
		// as long as an empty fetch would wait.
		return f.limits.MaxWait
	}
	left := f.limits.MaxWait - (f.session.manager.now() - f.began)
	if f.prefetch != nil { // in a job queue, a member that holds records must soon be able to acknowledge them
		left = min(left, f.prefetch.wait(f.session.manager.now()))
	}
	if f.withheld {
		return min(left, withheldWait)
	}
	return left
}

// register asks the share-partitions to wake the fetch when they have records. It returns true if records may have come since
// the last attempt, so that the caller should try again at once.
func (f *fetch) register() (changed bool) {
	isFirstCall := !f.isRegistered
	f.isRegistered = true
	switch {
	case f.limits.MinBytes > 1:
		if !isFirstCall { // this kind of registration lasts for the whole fetch
			return false
		}
		for _, p := range f.parts {
			p.awaitMinBytes(f.call)
		}
		return len(f.parts) > 0 // records may have come before the registration
	case f.cannotTakeRecords(): // new records need not wake the fetch; its timer ends the wait at the latest
		f.unregister()
		return false
	}
	// Without MinBytes, a registration lasts for one wake-up, so each call renews it.
	for _, p := range f.parts {
		ready := p.await(f.call)
		changed = changed || ready
	}
	return changed
}

// cannotTakeRecords reports whether the latest attempt has held back records, or the member already holds as many as it may.
func (f *fetch) cannotTakeRecords() bool {
	return f.withheld || (f.prefetch != nil && f.prefetch.atLimit)
}

func (f *fetch) unregister() {
	if !f.isRegistered {
		return
	}
	for _, p := range f.parts {
		p.leave(f.call)
	}
}

// enoughBytes estimates whether the partitions have MinBytes. It acquires nothing.
func (f *fetch) enoughBytes() bool {
	left := int64(min(f.limits.MinBytes, f.limits.MaxBytes))
	for _, p := range f.parts {
		left -= p.bytesAhead(left)
		if left <= 0 {
			return true
		}
	}
	return false
}

// bytesAhead estimates how many bytes a waiting fetch could get, to compare them with its MinBytes. If it cannot tell, it returns
// its argument "enough", a number large enough to end the wait. The fetch then reads the records, or reports the error.
func (p *partition) bytesAhead(enough int64) int64 {
	offsets, ok, err := p.nextFetchRange()
	if err == nil && !ok {
		return 0
	}
	log, logErr := p.leadership.Log()
	if err != nil || logErr != nil {
		return enough
	}
	end := offsets.Last + 1
	const atLeastOneBatch = true
	r, err := log.Reader.Read(offsets.First, int32(min(enough, math.MaxInt32)), end, atLeastOneBatch)
	defer r.Release() // does nothing if r has no file, so it is safe after an error
	if err != nil {   // for example, the records are only in tiered storage
		return enough
	}
	if p.leadership.Partition().Continues(r, end) { // r covers one segment only, and more records follow in the next one
		return enough
	}
	return int64(r.Len)
}
