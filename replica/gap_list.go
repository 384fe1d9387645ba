package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// gapList caches the gaps of a log, until their version changes. A log gets a new gap only with a new leader epoch.
type gapList struct {
	version gapsVersion
	gaps    record.Gaps
}

// gapsVersion changes whenever the gaps of a log may have changed.
type gapsVersion struct {
	leaderEpoch int32
	logEpoch    int32 // the log's latest epoch, which a mirror changes too
	isUnsettled bool  // settling appends an empty batch, which makes the gap one offset longer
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
	version := gapsVersion{leaderEpoch: leaderEpoch, logEpoch: logEpoch, isUnsettled: log.Producers.HasUnsettledGap()}
	if known := p.gapList.Load(); known != nil && known.version == version {
		return known.gaps, nil
	}
	gaps, err := log.Gaps(0)
	if err != nil {
		return nil, err
	}
	p.gapList.Store(&gapList{version: version, gaps: gaps})
	return gaps, nil
}
