package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// gapList has the gaps that a log had in a leader epoch. A log gets a new gap only with a new epoch.
type gapList struct {
	leaderEpoch int32
	logEpoch    int32 // the log's latest epoch, which a mirror changes too
	gaps        record.Gaps
}

// Gaps returns the gaps of a partition that this broker leads. The caller must not change them. Errors are
// kerr.LeaderNotAvailable, and those of Replicas.Partition, Partition.Log and commitlog.Log.Gaps.
func (r *Replicas) Gaps(tp protocol.TopicPartition) (record.Gaps, error) {
	p, err := r.Partition(tp)
	if err != nil {
		return nil, err
	}
	leaderEpoch, _ := p.Leads()
	log, err := p.Log()
	if err != nil {
		return nil, err
	}
	if p.EndUnknown() { // the gap is yet to come
		return nil, fmt.Errorf("the end of %v is not known yet: %w", tp, kerr.LeaderNotAvailable)
	}
	logEpoch, _ := log.Metadata.LatestEpoch()
	if known := p.gapList.Load(); known != nil && known.leaderEpoch == leaderEpoch && known.logEpoch == logEpoch {
		return known.gaps, nil
	}
	gaps, err := log.Gaps(0)
	if err != nil {
		return nil, err
	}
	p.gapList.Store(&gapList{leaderEpoch: leaderEpoch, logEpoch: logEpoch, gaps: gaps})
	return gaps, nil
}
