package group

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

func TestJobQueueAssignorIsBounded(t *testing.T) {
	race.SkipSequential(t)
	random := rand.New(rand.NewPCG(1, 2))
	targets := make([][]ShareTopic, 200)
	for range 60 {
		var offers []shareOffer
		pairs, floor := 0, 0
		for topic := range byte(1 + random.IntN(3)) {
			subscribers := random.Perm(len(targets))[:1+random.IntN(len(targets))]
			slices.Sort(subscribers)
			partitions := 1 + random.IntN(1<<random.IntN(14))
			offers = append(offers, shareOfferOf(topic, partitions, subscribers))
			pairs += partitions * len(subscribers)
			floor += partitions*minQueueSharing + len(subscribers)
		}
		var limited bool
		targets, limited = assignJobQueue(targets, offers)
		holders, _ := shareHolders(targets)
		total := 0
		for _, offer := range offers {
			var active []int
			for _, n := range offer.Partitions {
				list := holders[partitionID{offer.ID, n}]
				if len(slices.Compact(slices.Clone(list))) != len(list) || len(list) < min(minQueueSharing, len(offer.subscribers)) {
					t.Fatalf("partition %d has the members %v", n, list)
				}
				active, total = append(active, list...), total+len(list)
			}
			if slices.Sort(active); !slices.Equal(slices.Compact(active), offer.subscribers) {
				t.Fatalf("the members with partitions are not the subscribers %v", offer.subscribers)
			}
		}
		if limited != (pairs > maxQueueAssignments) || !limited && total != pairs || total > maxQueueAssignments+floor {
			t.Fatalf("%d of %d pairs are assigned; limited: %v", total, pairs, limited)
		}
	}
}

func TestLargeJobQueueKeepsMostPartitions(t *testing.T) {
	members := make([]int, 151)
	for i := range members {
		members[i] = i
	}
	before, _ := assignJobQueue(make([][]ShareTopic, 151), []shareOffer{shareOfferOf(1, 1000, members[:150])})
	after, _ := assignJobQueue(before, []shareOffer{shareOfferOf(1, 1000, members)})
	for i := range 150 {
		lost := slices.DeleteFunc(slices.Clone(before[i][0].Partitions), func(n int32) bool { return slices.Contains(after[i][0].Partitions, n) })
		if len(lost) > 3 {
			t.Fatalf("member %d has lost %d of %d partitions", i, len(lost), len(before[i][0].Partitions))
		}
	}
}

// A worker gets all partitions in its first response, and the assignment follows the settings.
func TestJobQueueAssignment(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		epochs := map[string]int32{}
		partitions := func(member string) int {
			r := <-l.send(member, epochs[member], "t")
			is(l.t, "heartbeat", r.Err, nil)
			if epochs[member] = r.Epoch; len(r.Assignment) == 0 {
				return 0
			}
			return len(r.Assignment[0].Partitions)
		}
		l.world.settings.Share.AssignmentInterval = time.Second
		l.world.settings.Queue.Prefetch = groupconfig.PrefetchAuto
		l.same("workers that start together", []int{partitions("a"), partitions("b")}, "[2 2]")

		l.world.settings.Queue.Prefetch = 0
		time.Sleep(time.Second)
		l.same("without the setting", []int{partitions("a"), partitions("b")}, "[1 1]")

		l.world.settings.Queue.OrderByKey = true
		l.failOver()
		l.same("with a setting that the last coordinator has not seen", []int{partitions("a"), partitions("b")}, "[2 2]")
	})
}
