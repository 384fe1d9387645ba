package commitlog

import (
	"errors"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// HasUnsettledGap reports whether the log's last gap is unsettled: transactions may have lost records or markers in it (see
// producerstate.Gap). It never waits for an append.
func (p *Producers) HasUnsettledGap() bool { return p.unsettledGap.Load() }

// Transactional returns the log's last gap, and copies of the producers that have a marker or an open transaction.
func (p *Producers) Transactional() (gap producerstate.Gap, producers []producerstate.Producer) {
	p = p.lockCurrent()
	defer p.mu.Unlock()
	return p.state.Gap(), p.state.Transactional()
}

// OpenTransactions returns copies of the producers that have an open transaction.
func (p *Producers) OpenTransactions() []producerstate.Producer {
	p = p.lockCurrent()
	defer p.mu.Unlock()
	return p.state.WithOpenTransaction()
}

// ErrTransactionEnded means that a transaction has got another marker first.
var ErrTransactionEnded = errors.New("the transaction has ended already")

// AppendMarkerOf is AppendAsLeader for a marker that may end only the transaction which begins at firstOffset. If that one is not
// open, the error is ErrTransactionEnded.
func (w Writer) AppendMarkerOf(firstOffset int64, marker record.Batch, leaderEpoch int32) (AppendInfo, error) {
	l := w.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if p, known := l.Producers.state.Producer(marker.ProducerID()); !known || p.TxnFirstOffset != firstOffset {
		return AppendInfo{}, ErrTransactionEnded
	}
	return w.appendAsLeader(marker, leaderEpoch, record.Coordinator)
}
