package server

import (
	"sync/atomic"
	"time"
)

// transferTime measures the time that it takes to copy the requests and responses of a connection, and to
// encrypt and decrypt them. That time counts for the quota request_percentage.
type transferTime struct {
	timed atomic.Bool  // the client has such a quota
	spent atomic.Int64 // in nanoseconds
}

// begin starts a measurement if the time counts. To measure a whole function:
//
//	defer t.end(t.begin())
func (t *transferTime) begin() (begun time.Time) {
	if t.timed.Load() {
		begun = time.Now()
	}
	return begun
}

func (t *transferTime) end(begun time.Time) {
	if !begun.IsZero() {
		t.spent.Add(int64(time.Since(begun)))
	}
}
