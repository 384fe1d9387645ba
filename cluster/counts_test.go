package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// The counts of each snapshot equal those of a walk through its partitions, and later updates leave them alone.
func TestCountsFollowUpdates(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	someBrokers := func() []int32 { return []int32{0, 1, 2, 3}[rnd.IntN(3):][:1+rnd.IntN(2)] }
	v := NewView()
	var snapshots []*Snapshot
	for range 2000 {
		u := TopicUpdate{Name: fmt.Sprint(rnd.IntN(3)), ID: protocol.TopicID{byte(rnd.IntN(8) / 3)}}
		for range rnd.IntN(4) {
			u.Partitions = append(u.Partitions, Partition{
				ID: rnd.Int32N(3), Leader: rnd.Int32N(6) - 2, PartitionEpoch: rnd.Int32N(3), Replicas: someBrokers(), ISR: someBrokers(),
			})
		}
		switch rnd.IntN(10) {
		case 0:
			v.Remove([]*Topic{{Name: u.Name, ID: u.ID}})
		case 1:
			v.Refresh([]TopicUpdate{u})
		default:
			v.Apply(Update{Topics: []TopicUpdate{u}})
		}
		snapshots = append(snapshots, v.Snapshot())
	}
	for i, s := range snapshots {
		replicas, movable := map[int32]int{}, map[int32]bool{}
		leaderless, notPreferred, listed := 0, 0, 0
		for topic := range s.Topics() {
			for _, p := range topic.Partitions {
				if p.Leader == NoLeader {
					leaderless++
				}
				if p.Leader != p.Replicas[0] {
					notPreferred++
				}
				for _, id := range p.Replicas {
					replicas[id]++
				}
				movable[p.Leader] = movable[p.Leader] || len(p.ISR) > 1
			}
		}
		for range s.Leaderless() {
			listed++
		}
		if s.LeaderlessCount() != leaderless || listed != leaderless || s.NotPreferredCount() != notPreferred {
			t.Fatalf("snapshot %d counts %d and lists %d without a leader, and counts %d with another than the preferred one; want %d and %d",
				i, s.LeaderlessCount(), listed, s.NotPreferredCount(), leaderless, notPreferred)
		}
		wrong := slices.ContainsFunc([]int32{0, 1, 2, 3}, func(id int32) bool {
			return s.HasReplica(id) != (replicas[id] > 0) || s.HasMovableLeadership(id) != movable[id]
		})
		if got := maps.Collect(s.ReplicaCounts()); wrong || !maps.Equal(got, replicas) {
			t.Fatalf("snapshot %d counts %v, want the replicas %v and the movable leaderships %v", i, s.counts, replicas, movable)
		}
	}
}
