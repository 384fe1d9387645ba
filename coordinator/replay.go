package coordinator

import (
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// maxDecompressed is the largest size of a decompressed batch, in bytes.
const maxDecompressed = 1 << 30

// Replay gives the records of a coordinator's log to a loader.
type Replay[M any] struct {
	Loader Loader[M]
	// Skipped counts the records that the loader did not understand. FirstSkipped is the
	// error of the first one.
	Skipped      int
	FirstSkipped error
	HasGap       bool // the log has a gap, so it may have lost records
}

// Loader builds the state machines of one partition from its records.
type Loader[M any] interface {
	// Add adds a record. It must not keep r.Key or r.Value. A record for which it returns an
	// error is skipped.
	Add(r Record) error
	// Finish returns the state machines by key.
	Finish(now time.Time) map[string]M
}

// TransactionLoader is a Loader of a topic that producers write to in transactions.
type TransactionLoader interface {
	// EndTransaction is called at a producer's transaction marker. If commit is true, the records of
	// that transaction take effect. Otherwise they are discarded.
	EndTransaction(producerID int64, commit bool)
}

// GapLoader is a Loader that must know where the log may have lost records.
type GapLoader interface {
	// AddGap is called for each batch of a gap (see record.Gap). It must not keep the batch.
	AddGap(gap record.Batch)
}

// Record is a record of the log.
type Record struct {
	Key, Value    []byte // Value is nil in a tombstone
	Offset        int64
	BatchOffset   int64 // the offset of the first record of its batch
	Transactional bool
	ProducerID    int64 // if Transactional
}

// Add reads an entry of the log: a batch, or a message in a format of Kafka 0.10 or earlier.
// It returns an error if the entry cannot be read.
func (p *Replay[M]) Add(entry record.Batch) error {
	if entry.Magic() < 2 {
		return p.addMessage(record.Message(entry))
	}
	if err := entry.CheckCRC(); err != nil {
		return err
	}
	if entry.IsGap() {
		p.HasGap = true
		if loader, knowsGaps := p.Loader.(GapLoader); knowsGaps {
			loader.AddGap(entry)
		}
		return nil
	}
	if entry.IsControl() {
		m, isMarker, err := record.ParseMarker(entry)
		loader, knowsTransactions := p.Loader.(TransactionLoader)
		if isMarker && knowsTransactions { // all other control batches are skipped
			loader.EndTransaction(entry.ProducerID(), m.Type == record.ControlCommit)
		}
		return err
	}
	// The records of a batch share these fields.
	current := Record{BatchOffset: entry.BaseOffset(), Transactional: entry.IsTransactional(), ProducerID: entry.ProducerID()}
	for r, err := range entry.Records(maxDecompressed) {
		if err != nil {
			return err
		}
		current.Key = r.Key
		current.Value = r.Value
		current.Offset = entry.Offset(r)
		p.addRecord(current)
	}
	return nil
}

func (p *Replay[M]) addMessage(m record.Message) error {
	if err := m.CheckCRC(); err != nil {
		return err
	}
	for r, err := range m.Records(maxDecompressed) {
		if err != nil {
			return err
		}
		p.addRecord(Record{Key: r.Key, Value: r.Value, Offset: r.Offset, BatchOffset: r.Offset})
	}
	return nil
}

func (p *Replay[M]) addRecord(r Record) {
	if err := p.Loader.Add(r); err != nil {
		if p.Skipped == 0 {
			p.FirstSkipped = fmt.Errorf("offset %d: %w", r.Offset, err)
		}
		p.Skipped++
	}
}
