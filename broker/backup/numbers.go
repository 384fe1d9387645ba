package backup

import (
	"fmt"
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// nextEpoch returns the epoch with which a restored cluster continues. It is the controller epoch, and
// the leader epoch of all partitions. It lies review.EpochMargin (a million) above knownEpoch, the highest epoch that was found.
// nextEpoch fails if the result would leave no room in an int32 for another million elections.
func nextEpoch(knownEpoch int32) (int32, error) {
	if knownEpoch > math.MaxInt32-2*review.EpochMargin {
		return 0, fmt.Errorf("the epochs of this cluster have reached %d and cannot continue above it", knownEpoch)
	}
	return max(knownEpoch, 0) + review.EpochMargin, nil
}

// epochIn returns the highest leader epoch or controller epoch in a znode, or 0. It ignores data
// that cannot be read, as the controller does.
func epochIn(n Node) int32 {
	if tp, ok := statePartition(n.Path); ok {
		if s, err := zkmeta.DecodePartitionState(tp, n.Data); err == nil {
			return max(s.LeaderEpoch, s.ControllerEpoch)
		}
	}
	if n.Path == zkmeta.ControllerEpochPath {
		if epoch, err := zkmeta.DecodeControllerEpoch(n.Data); err == nil {
			return epoch
		}
	}
	return 0
}

func highestLogEpoch(dirs []storage.InspectedDir) (highest int32) {
	for _, d := range dirs {
		for _, p := range d.Partitions {
			highest = max(highest, p.Epoch)
		}
	}
	return highest
}

// nextProducerIDs returns the data for the znode with the last allocated block of producer ids. Brokers continue after that block.
// If a new producer got the id of an earlier one, brokers would take its records for duplicates and drop them. So the block lies
// where the following ids are unused: usually above all earlier ids, and at a random point in a cluster that mirrors another one.
//
// highestInLogs is the highest producer id in the logs. nodeLists has lists of znodes, such as the backup's and those now in ZooKeeper.
func nextProducerIDs(now time.Time, highestInLogs int64, nodeLists ...[]Node) ([]byte, error) {
	continueAt := estimateHighestProducerID(now, highestInLogs, nodeLists)
	// A cluster that mirrors another one allocates its ids between 2⁵² (MovedProducerIDs) and 2⁵³. There the estimate cannot cover
	// the ids that were allocated after the backup. But the range is so large that the ids after a random point are very probably unused.
	inMirrorRange := continueAt >= zkmeta.MovedProducerIDs && continueAt < 2*zkmeta.MovedProducerIDs
	if inMirrorRange {
		continueAt = zkmeta.RandomProducerID()
	}
	first := continueAt - continueAt%zkmeta.ProducerIDBlockSize // the beginning of the block that contains continueAt
	return zkmeta.ProducerIDBlock{First: first, Last: first + zkmeta.ProducerIDBlockSize - 1}.Encode()
}

// estimateHighestProducerID returns a generous estimate of the highest id that the cluster has allocated. It takes the maximum of
// three sources: the logs, the clock and the znodes.
func estimateHighestProducerID(now time.Time, highestInLogs int64, nodeLists [][]Node) int64 {
	// A client can invent a huge id. Cap the id from the logs, so that enough ids remain above it.
	highest := min(highestInLogs, math.MaxInt64/2)
	// The cluster may have allocated ids after the backup that appear nowhere. No cluster allocates a million ids each second, so ids
	// that are counted from 0 stay below the number of microseconds since 1970. Those of a mirroring cluster are far above it.
	highest = max(highest, now.UnixMicro())
	for _, nodes := range nodeLists {
		if n := find(nodes, zkmeta.ProducerIDBlockPath); n != nil && n.Data != nil {
			if stored, err := zkmeta.DecodeProducerIDBlock(n.Data); err == nil {
				highest = max(highest, stored.Last+zkmeta.ProducerIDBlockSize) // so that the new block comes after the stored one
			}
		}
	}
	return highest
}

// restoredState returns the state of a partition in a restored cluster. It has no leader and no in-sync
// replicas, because it is unknown which replicas have all records.
func restoredState(epoch int32) ([]byte, error) {
	return zkmeta.PartitionState{Leader: zkmeta.NoLeader, LeaderEpoch: epoch, ControllerEpoch: epoch}.Encode()
}
