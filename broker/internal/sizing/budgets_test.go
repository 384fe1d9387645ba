package sizing

import (
	"slices"
	"strings"
	"testing"
)

func TestBudgetsAreDescribed(t *testing.T) {
	names := map[string]bool{}
	for _, b := range Budgets {
		if b.What == "" || b.Follows == "" || b.Value == nil || !strings.HasSuffix(b.WhenFull, ".") {
			t.Errorf("%q (%s) lacks What, Follows, Value, or a sentence in WhenFull", b.Name, b.What)
		}
		if b.Name == "" {
			continue
		}
		if b.Check == "" && !strings.HasSuffix(b.Advice, ".") {
			t.Errorf("%s has no sentence of advice", b.Name)
		}
		if names[b.Name] {
			t.Errorf("%s is described twice", b.Name)
		}
		names[b.Name] = true
	}
}

// The hosts of the table in budgets.md: 2 cores and 128 MiB, 2 cores and 1 GiB, and 64 cores and 256 GiB.
var smallest, small, large = Of(SmallestHeapBytes, 2), Of(768<<20, 2), Of(192<<30, 64)

// stateNames are the budgets whose use follows the number of partitions, groups or jobs. An operator sizes the memory for these.
var stateNames = []string{
	"client_fetch_sessions", "follower_fetch_sessions", "client_waiting_fetches", "follower_waiting_fetches", "light_fetch_waits",
	"metadata_cache", "console_readings", "groups", "transactions", "shares", "share_state", "relay",
}

// bufferBytes returns the sum of all other budgets of memory.
func bufferBytes(h Host) (sum int64) {
	for _, b := range Budgets {
		switch {
		case b.Unit != Bytes, slices.Contains(stateNames, b.Name):
		case b.Name == "one_request", b.Name == "directory_appends": // these limit memory that another budget counts
		case b.Name == "fetch_work", b.Name == "login_packets": // the broker has two of each
			sum += 2 * b.Value(h)
		default:
			sum += b.Value(h)
		}
	}
	return sum
}

// The sum includes the garbage.
func TestBuffersFitIntoAHeapBelowTheSmallOne(t *testing.T) {
	for heap := int64(SmallestHeapBytes); heap < smallHeapBytes; heap += 1 << 20 {
		for _, cores := range []int{1, 2, 8, 256} {
			if sum := bufferBytes(Of(heap, cores)); sum > heap {
				t.Fatalf("with %d cores, the buffers have %d MiB of a heap of %d MiB", cores, sum>>20, heap>>20)
			}
		}
	}
}

func TestBudgetsOfStateAreSharesOfTheHeap(t *testing.T) {
	for _, name := range stateNames {
		b, _ := Named(name)
		if got, want := b.Value(smallest), b.Value(small)/8; got != want {
			t.Errorf("%s has %d bytes of the smallest heap, want %d", name, got, want)
		}
	}
}

func TestTheSmallestHeapGetsNoMoreWorkFromMoreCores(t *testing.T) {
	for _, b := range Budgets {
		if got, want := b.Value(Of(SmallestHeapBytes, 64)), b.Value(smallest); got != want {
			t.Errorf("%s: %d with 64 cores, and %d with 2", b.What, got, want)
		}
	}
}

func TestNoBudgetShrinksOnALargerMachine(t *testing.T) {
	for _, b := range Budgets {
		for heap := int64(32 << 20); heap <= 1<<40; heap += heap / 2 {
			for cores := 1; cores <= 256; cores *= 2 {
				value := b.Value(Of(heap, cores))
				if value <= 0 || b.Value(Of(heap+heap/2, cores)) < value || b.Value(Of(heap, 2*cores)) < value {
					t.Fatalf("%s: %d with a heap of %d and %d cores, and less on a larger machine", b.What, value, heap, cores)
				}
			}
		}
	}
}
