package topics

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/twmb/franz-go/pkg/kerr"
)

type brokerMetadata struct {
	id              int32
	rack            string // "" means no rack, unless rackNameIsEmpty is true
	rackNameIsEmpty bool   // the broker is in a rack with the name ""
}

func (b brokerMetadata) hasRack() bool { return b.rack != "" || b.rackNameIsEmpty }

type placementStart struct {
	index        int // index of the broker for the first replica of partition 0
	replicaShift int // determines the distance from the first replica to the second one
	partition    int // number of the first partition to assign
}

// randomStart returns a random start, so that the topics of a cluster are spread over its
// brokers. n is the number of brokers. random returns a number below its argument.
func randomStart(n int, random func(int) int) placementStart {
	if n == 0 {
		return placementStart{}
	}
	return placementStart{index: random(n), replicaShift: random(n)}
}

// minAssignmentBytes is the smallest size of a partition in its topic's znode, for example
// `"0":[1],`.
const minAssignmentBytes = 8

// maxPartitions is an upper bound of the number of partitions that fit into a topic's znode.
// Requests for more are rejected before memory is allocated for them.
const maxPartitions = session.DefaultMaxPacketBytes / minAssignmentBytes

// place assigns the replicas of new partitions to brokers as Kafka does (KIP-36). The first replicas go to one broker after the
// other, and one pass over all brokers is a "round". A partition's other replicas follow at a distance (the "shift") that grows with
// each round. So the partitions that one broker leads have their other replicas on all brokers. For example, with the brokers A, B
// and C and a start of 0, the first round gets AB, BC and CA, and the second AC, BA and CB.
//
// If brokers have racks, replicas go to one rack after the other, and no rack gets a second replica of a partition before each has one.
//
// brokers is sorted by id. Result i is the assignment of partition from.partition+i. Errors
// wrap kerr.InvalidPartitions, kerr.InvalidReplicationFactor, or kerr.UnknownServerError if
// only some brokers have a rack.
func place(brokers []brokerMetadata, partitions int32, replicas int, from placementStart) ([][]int32, error) {
	switch {
	case partitions <= 0:
		return nil, apierror.New(kerr.InvalidPartitions, "Number of partitions must be larger than 0.")
	case partitions > maxPartitions:
		return nil, apierror.New(kerr.InvalidPartitions, "Number of partitions must not be larger than %d: "+
			"ZooKeeper does not accept a larger assignment.", maxPartitions)
	case replicas <= 0:
		return nil, apierror.New(kerr.InvalidReplicationFactor, "Replication factor must be larger than 0.")
	case replicas > len(brokers):
		return nil, apierror.New(kerr.InvalidReplicationFactor, "Replication factor: %d larger than available brokers: %d.",
			replicas, len(brokers))
	}
	racks := map[string]bool{} // "no rack" and the rack named "" share the key ""
	someHaveNoRack := false
	for _, b := range brokers {
		racks[b.rack] = true
		if !b.hasRack() {
			someHaveNoRack = true
		}
	}
	// Either all brokers must have a rack, or none. A mix of "no rack" and the rack named "" passes, because it makes only one key.
	if someHaveNoRack && len(racks) > 1 {
		return nil, apierror.New(kerr.UnknownServerError, "Not all brokers have rack information for replica rack aware assignment.")
	}
	// Without racks, all brokers count as being in the one rack "", and keep their order.
	if !someHaveNoRack {
		brokers = alternateRacks(brokers)
	}
	placed := make([][]int32, partitions)
	for i := range placed {
		number := from.partition + i
		beginsRound := number > 0 && number%len(brokers) == 0
		if beginsRound {
			from.replicaShift++
		}
		placed[i] = placeOne(brokers, len(racks), replicas, (number+from.index)%len(brokers), from.replicaShift)
	}
	return placed, nil
}

// placeAlsoOnStopped is like place. But if too few brokers are live, stopped ones of Config.AllBrokers get the remaining replicas.
// They come last in each assignment, and replicate the partition when they start.
func (m *Manager) placeAlsoOnStopped(live []brokerMetadata, partitions int32, replicas int, from placementStart) ([][]int32, error) {
	stopped := slices.DeleteFunc(slices.Clone(m.cfg.AllBrokers), func(id int32) bool {
		return slices.ContainsFunc(live, func(b brokerMetadata) bool { return b.id == id })
	})
	missing := replicas - len(live)
	if missing <= 0 || missing > len(stopped) {
		return place(live, partitions, replicas, from)
	}
	placed, err := place(live, partitions, len(live), from)
	if err != nil {
		return nil, err
	}
	for i := range placed {
		placed[i] = append(placed[i], stopped[:missing]...)
	}
	return placed, nil
}

// placeOne assigns the replicas of one partition. The first replica is on brokers[first]. For the others, it walks
// through the remaining brokers in a circle, and takes each one that fits. The walk skips shift*racks brokers at first.
// This is Kafka's formula. The list has one broker of each rack in turn, so each shift skips about one broker of every rack.
func placeOne(brokers []brokerMetadata, racks, replicas, first, shift int) []int32 {
	n := len(brokers)
	assigned := make([]int32, 1, replicas)
	assigned[0] = brokers[first].id
	usedRacks := []string{brokers[first].rack}
	for step := 0; len(assigned) < replicas; step++ {
		distance := 1 + (shift*racks+step)%(n-1) // from 1 to n-1, so it never selects the first broker
		b := brokers[(first+distance)%n]
		repeatsRackTooEarly := slices.Contains(usedRacks, b.rack) && len(usedRacks) < racks
		if repeatsRackTooEarly || slices.Contains(assigned, b.id) {
			continue
		}
		assigned = append(assigned, b.id)
		if !slices.Contains(usedRacks, b.rack) {
			usedRacks = append(usedRacks, b.rack)
		}
	}
	return assigned
}

// alternateRacks sorts brokers so that neighbours are in different racks where possible:
// the first broker of each rack, then the second of each, and so on.
func alternateRacks(brokers []brokerMetadata) []brokerMetadata {
	seenInRack := map[string]int{}
	type rankedBroker struct {
		brokerMetadata
		rankInRack int
	}
	ranked := make([]rankedBroker, len(brokers))
	for i, b := range brokers {
		ranked[i] = rankedBroker{b, seenInRack[b.rack]}
		seenInRack[b.rack]++
	}
	slices.SortStableFunc(ranked, func(a, b rankedBroker) int {
		return cmp.Or(cmp.Compare(a.rankInRack, b.rankInRack), cmp.Compare(a.rack, b.rack))
	})
	out := make([]brokerMetadata, len(brokers))
	for i, s := range ranked {
		out[i] = s.brokerMetadata
	}
	return out
}
