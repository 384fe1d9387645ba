package replica

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// TxnMarker is the end of a producer's transaction.
type TxnMarker struct {
	ProducerID       int64
	Epoch            int16
	CoordinatorEpoch int32
	Commit           bool
	// Version2 means that Epoch is that of the producer's next transaction (KIP-890).
	Version2 bool
}

// AppendMarker appends a transaction marker to the partition. It calls done once: with the marker's offset when all in-sync
// replicas have it, or with the error of the append or of the wait for those replicas. done may be called before
// AppendMarker returns. It is called without locks, and must not block. If the wait has failed, the marker may be in the
// log. Appending it again does no harm.
func (p *Partition) AppendMarker(m TxnMarker, done func(offset int64, err error)) {
	if m.ProducerID < 0 || m.Epoch < 0 {
		// The error codes are Kafka's. An epoch below −1 (NoProducerEpoch) is invalid. With the other values, Kafka fails
		// to create the marker, and reports an unknown error.
		why := kerr.UnknownServerError
		if m.Epoch < record.NoProducerEpoch {
			why = kerr.InvalidProducerEpoch
		}
		done(-1, fmt.Errorf("marker of producer %d, epoch %d, for %v: there is no such producer: %w", m.ProducerID, m.Epoch, p.tp, why))
		return
	}
	// A mirror's copy may refuse the markers of this cluster.
	if err := p.roleState.checkMarker(m.ProducerID); err != nil {
		done(-1, err)
		return
	}
	leaderEpoch, _ := p.Leads() // the append fails unless this broker has led since that epoch
	marker := record.EndTxnMarker(m.ProducerID, m.Epoch, m.CoordinatorEpoch, m.Commit, time.Now().UnixMilli())
	req := AppendRequest{Acks: AcksAll, LedSince: leaderEpoch}
	if m.Version2 {
		req.Writer = version2MarkerWriter
	}
	p.appendForCoordinator(marker, req, done)
}
