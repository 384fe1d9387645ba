package sizing

import "testing"

func TestReplicaFetchers(t *testing.T) {
	for _, c := range []struct {
		heap                int64
		cores, others, want int
	}{
		{768 << 20, 2, 1, 1}, {64 << 30, 2, 2, 1}, {6 << 30, 8, 2, 2}, {48 << 30, 64, 2, 16},
		{48 << 30, 64, 19, 3}, {48 << 30, 64, 199, 1}, {768 << 20, 64, 2, 9}, {48 << 30, 64, 0, 16},
	} {
		if got := Of(c.heap, c.cores).ReplicaFetchers(c.others); got != c.want {
			t.Errorf("%d MiB, %d cores, %d other brokers: %d fetchers for each, want %d", c.heap>>20, c.cores, c.others, got, c.want)
		}
	}
}
