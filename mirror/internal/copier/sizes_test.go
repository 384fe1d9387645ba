package copier

import (
	"testing"
	"time"
)

// fetchOver lets full responses come over a link with this rate. It returns how long they took together, and the longest one.
func fetchOver(s *sizes, now time.Time, bytesPerSecond int64, responses int) (total, longest time.Duration) {
	const roundTrip = 50 * time.Millisecond
	for range responses {
		took := roundTrip + time.Duration(s.total)*time.Second/time.Duration(bytesPerSecond)
		total += took
		longest = max(longest, took)
		s.onSuccess(now.Add(total), s.total, took)
	}
	return total, longest
}

// A response is also late if the link was down for a moment, or one of the brokers stood still.
func TestOneLateResponseShrinksTheFetchesOnlyBriefly(t *testing.T) {
	s := newSizes()
	now := time.Now()
	s.onSuccess(now, 256<<10, 8*time.Second)
	if s.total >= 256<<10 {
		t.Fatalf("a fetch still asks for %d bytes", s.total)
	}
	if took, _ := fetchOver(&s, now, 80e6, 7); s.total != responseBytes {
		t.Errorf("after %v, a fetch asks for %d bytes", took, s.total)
	}
}

func TestFetchesStaySmallOnASlowLink(t *testing.T) {
	const bytesPerSecond = 200_000
	s := newSizes()
	now := time.Now()
	took, _ := fetchOver(&s, now, bytesPerSecond, 1)
	if _, longest := fetchOver(&s, now.Add(took), bytesPerSecond, 50); longest > longestResponse+time.Second {
		t.Errorf("a response took %v", longest)
	}
}
