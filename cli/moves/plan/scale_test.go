package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// largeCluster returns 200 brokers. Partitions have three replicas on the first used brokers, in different racks if there are some.
func largeCluster(partitions, used, racks int, size func(*rand.Rand) int64) Cluster {
	var c Cluster
	for id := range 200 {
		b := Broker{ID: int32(id), Free: -1}
		if racks > 0 {
			b.Rack = fmt.Sprint("rack", id%racks)
		}
		c.Brokers = append(c.Brokers, b)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range partitions {
		replicas := make([]int32, 3)
		for r := range replicas {
			replicas[r] = int32(3*random.IntN(used/3) + (i+r)%3)
		}
		id := ID{fmt.Sprint("topic-", i/10), int32(i % 10)}
		c.Partitions = append(c.Partitions, Partition{ID: id, Replicas: replicas, ISR: replicas, Leader: replicas[0], Bytes: size(random)})
	}
	return c
}

// ring returns a cluster whose partitions are on neighbouring brokers. Leaderships must pass through many of them.
func ring(partitions int) Cluster {
	c := largeCluster(partitions, 200, 0, func(*rand.Rand) int64 { return 0 })
	for i := range c.Partitions {
		p, first := &c.Partitions[i], int32(i%200)
		p.Replicas = []int32{first, (first + 1) % 200, (first + 2) % 200}
		if first < 100 {
			p.Replicas[0], p.Replicas[2] = p.Replicas[2], p.Replicas[0]
		}
		p.ISR, p.Leader = p.Replicas, p.Replicas[0]
	}
	return c
}

func BenchmarkLargePlans(b *testing.B) {
	empty := func(*rand.Rand) int64 { return 0 }
	varied := func(r *rand.Rand) int64 { return int64(r.ExpFloat64() * 1e9) }
	balance := func(c Cluster) (Plan, error) { return Balance(c, nil) }
	for _, test := range []struct {
		name    string
		cluster func(partitions int) Cluster
		plan    func(Cluster) (Plan, error)
	}{
		{"new brokers", func(n int) Cluster { return largeCluster(n, 180, 0, varied) }, balance},
		{"racks", func(n int) Cluster { return largeCluster(n, 180, 3, varied) }, balance},
		{"empty partitions", func(n int) Cluster { return largeCluster(n, 180, 3, empty) }, balance},
		{"ring", ring, balance},
		{"decommission", func(n int) Cluster { return largeCluster(n, 200, 3, varied) }, func(c Cluster) (Plan, error) { return Decommission(c, []int32{1, 2, 3}) }},
	} {
		for _, partitions := range []int{100_000, 1_000_000} {
			b.Run(fmt.Sprint(test.name, "/", partitions), func(b *testing.B) {
				c := test.cluster(partitions)
				b.ReportAllocs()
				for b.Loop() {
					p, err := test.plan(c)
					if err != nil {
						b.Fatal(err)
					}
					b.ReportMetric(float64(len(p.Moves)), "moves")
				}
			})
		}
	}
}

// A leadership that passes along a path must not cost a walk through all partitions.
func TestWorkOfLeaderPathsIsLinear(t *testing.T) {
	allocations := func(partitions int) float64 {
		c := ring(partitions)
		return testing.AllocsPerRun(1, func() {
			p, err := Balance(c, nil)
			if err != nil || slices.ContainsFunc(p.Brokers, func(b Change) bool { return b.After.Leaders > partitions/200+1 }) {
				t.Fatal(p.Brokers, err)
			}
		})
	}
	if small, large := allocations(600), allocations(6000); large > 12*small {
		t.Errorf("%v allocations, and %v for ten times the partitions", small, large)
	}
}
