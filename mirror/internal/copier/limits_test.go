package copier

import "testing"

func TestRangesTakeOnlyTheMemoryThatSessionsLeave(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ memory, fetchers, want int64 }{
		{memory: 16 * mib, fetchers: 1, want: 0},
		{memory: 32 * mib, fetchers: 1, want: 4 * mib},
		{memory: 64 * mib, fetchers: 1, want: 12 * mib},
		{memory: 64 * mib, fetchers: 3, want: 4 * mib},
		{memory: 64 * mib, fetchers: 4, want: 0},
		{memory: 1024 * mib, fetchers: 4, want: 16 * mib},
	} {
		l := &Limits{MemoryBytes: c.memory}
		l.running.Store(c.fetchers)
		got := l.spareRangeMemory()
		if !l.reserveRanges(got) {
			got = 0
		}
		if got != c.want || l.sessionMemory() != responseBytes {
			t.Errorf("%+v: a range gets %d bytes, and a session %d", c, got, l.sessionMemory())
		}
	}
}

func TestNewFetcherGetsTheMemoryOfRanges(t *testing.T) {
	l := &Limits{MemoryBytes: 64 << 20}
	l.running.Store(1)
	reserved := l.spareRangeMemory()
	l.reserveRanges(reserved)
	l.running.Store(2)
	if used := 2*l.sessionMemory() + extraConnections*reserved; used > l.MemoryBytes || !l.isOvercommitted() {
		t.Errorf("the fetches take %d bytes; the ranges must end: %v", used, l.isOvercommitted())
	}
	l.releaseRanges(reserved)
	if got := l.sessionMemory(); got != responseBytes {
		t.Errorf("a session gets %d bytes", got)
	}
}
