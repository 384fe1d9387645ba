package quota

import "time"

// Bucket is a token bucket. It limits changes that come in bursts, such as the creation of topics. A change takes one token for each
// partition, and may take more than there are. The client is then refused or throttled until the balance is no longer negative.
// Unlike a budget.Rate, it counts a debt in tokens, so a new quota also changes how soon the debt is paid.
//
// In all methods, limit is the quota in tokens per second, and now is the time in milliseconds. w is the time over which quotas are
// measured, w.Samples periods of w.Size each. The bucket holds at most the tokens of that time.
type Bucket struct {
	tokens  float64
	updated int64
	used    bool // false in a new bucket, which the first call of fill makes full
}

func bucketCapacity(w Window, limit float64) float64 {
	return float64(w.Samples) * w.Size.Seconds() * limit
}

func (b *Bucket) fill(w Window, limit float64, now int64) {
	full := bucketCapacity(w, limit)
	if !b.used {
		b.used = true
		b.tokens = full
	}
	b.tokens = min(full, b.tokens+limit*float64(now-b.updated)/1000)
	b.updated = now
}

// Take takes tokens.
func (b *Bucket) Take(w Window, limit, tokens float64, now int64) {
	b.fill(w, limit, now)
	b.tokens -= tokens
}

// Debt returns the time until the balance is no longer negative, or 0.
func (b *Bucket) Debt(w Window, limit float64, now int64) time.Duration {
	b.fill(w, limit, now)
	if b.tokens >= 0 {
		return 0
	}
	return millis(-b.tokens / limit * 1000)
}

// idle reports whether the bucket is full. It is then the same as a new one, and need not be kept.
func (b *Bucket) idle(w Window, limit float64, now int64) bool {
	b.fill(w, limit, now)
	return b.tokens >= bucketCapacity(w, limit)
}
