package copier

import "time"

// This file adapts how many bytes a fetch asks for. Kafka does not shorten a response that it cannot serve, but sends no
// records at all. That happens in two cases:
//
//   - The response would exceed a quota, and is "throttled".
//   - The read from the source's tiered storage takes too long. That is a "miss".
//
// The sizes therefore shrink until records arrive, and grow again later.

const (
	responseBytes = 16 << 20 // the largest response; one busy partition of a distant source needs this much
	consumerBytes = 1 << 20  // what Java's consumer asks of a partition
	minFetchBytes = 64 << 10 // the smallest size that a fetch asks for

	// quotaWindow is a little longer than the time over which Kafka measures a quota by default.
	quotaWindow = 15 * time.Second
	// responsesPerQuota is the number of responses over which the quota of one window is spread. The response that would exceed the
	// quota comes empty, so a part of the quota stays unused. Smaller responses keep that part small.
	responsesPerQuota = 20
	// longestResponse is how long a response should take. Its records can be appended only when all of it has arrived.
	longestResponse = 5 * time.Second
	// calmTime is how long the sizes must have worked after a throttle or a miss before they grow again.
	calmTime = 10 * time.Second
	// shortCalmTime replaces calmTime while the total size is below consumerBytes. Otherwise a short outage of the source's
	// tiered storage would slow the copy for a long time.
	shortCalmTime = 2 * time.Second
)

// sizes has the limits for the next fetch, and the measurements from which they follow.
type sizes struct {
	total, partition int64 // the MaxBytes of a request, and of each partition in it

	calmSince time.Time // the time of the last miss, or the end of the pause after the last throttled response

	// The bytes that have come in this quotaWindow, and in the one before it.
	windowStart    time.Time
	recent, before int64
}

func newSizes() sizes { return sizes{total: responseBytes, partition: responseBytes} }

// addReceived records the bytes of a response.
func (s *sizes) addReceived(now time.Time, bytes int64) {
	if now.Sub(s.windowStart) >= quotaWindow {
		s.windowStart = now
		s.before = s.recent
		s.recent = 0
	}
	s.recent += bytes
}

// onThrottled shrinks the sizes after a quota has emptied a response. wait is the pause that the source demands. The bytes that
// came in a window are the estimate of the quota. The current window may have just begun, so the one before counts too.
func (s *sizes) onThrottled(now time.Time, wait time.Duration) {
	s.calmSince = now.Add(wait)
	s.setTotal(max(s.recent, s.before) / responsesPerQuota)
}

// onMiss shrinks the sizes after the source has failed to read the records of some partitions in time. The first miss limits
// each partition to consumerBytes. Each further miss halves the total, so that a fetch reads fewer partitions, and finally
// less of a single one. askedBytes is the MaxBytes of the fetch, and partitions is how many it tried to read.
func (s *sizes) onMiss(now time.Time, askedBytes int64, partitions int) {
	s.calmSince = now
	if min(s.partition, askedBytes) > consumerBytes { // the fetch has allowed more than consumerBytes per partition
		s.partition = consumerBytes
		return
	}
	largestPossible := min(askedBytes, int64(partitions)*s.partition) // the most bytes that the response could have had
	s.setTotal(largestPossible / 2)
}

// onSuccess adapts the sizes after a response that was neither throttled nor a miss. They shrink if it took too long. The
// cause may be a short outage and not a slow link. So they grow with each quick response, unless a throttle or a miss was recent.
func (s *sizes) onSuccess(now time.Time, bytes int64, took time.Duration) {
	calmNeeded := calmTime
	if s.total < consumerBytes {
		calmNeeded = shortCalmTime
	}
	switch {
	case took > longestResponse && bytes > minFetchBytes:
		bytesInTime := int64(float64(bytes) * longestResponse.Seconds() / took.Seconds()) // what arrives in longestResponse at this rate
		s.setTotal(min(s.total, bytesInTime))
	case took > longestResponse/2: // twice the size would take too long
	case now.Sub(s.calmSince) < calmNeeded: // too early to grow
	case s.total < responseBytes:
		s.setTotal(2 * s.total)
	default: // the size for each partition grows only when the total is at its maximum
		s.partition = min(2*s.partition, responseBytes)
	}
}

// restart enlarges the sizes again after the partition that caused the misses has left the fetcher. The result is as after a
// first miss.
func (s *sizes) restart() {
	s.total = responseBytes
	s.partition = consumerBytes
}

func (s *sizes) isAtMinimum() bool { return s.total == minFetchBytes }

func (s *sizes) setTotal(bytes int64) { s.total = min(max(bytes, minFetchBytes), responseBytes) }
