package producerstate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This is the format of Kafka's .snapshot files, in big-endian order: version i16 = 1, CRC-32C u32 of everything after it, and count
// i32. An entry for each producer follows; see decodeProducer. A producer's state has its last few batches, to detect duplicates. The
// snapshot describes only the newest of them.
const (
	snapshotVersion = 1
	snapshotHeader  = 10 // the size of the header, in bytes
	snapshotEntry   = 46 // the size of one producer
	posCRC          = 2  // the position of the checksum in the header
	posCount        = 6  // the position of the count
)

// ErrSnapshot means that a snapshot cannot be used. An older one or the log itself is used
// instead.
var ErrSnapshot = errors.New("producer snapshot is invalid")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode returns a snapshot file with the current state, which is that at the offset s.EndOffset.
func (s *State) Encode() []byte {
	buf := make([]byte, snapshotHeader, snapshotHeader+(s.Len()+1)*snapshotEntry)
	for _, p := range s.producers.byID {
		buf = appendProducer(buf, p)
	}
	if s.gap.To > 0 {
		buf = appendProducer(buf, s.gap.snapshotEntry())
	}
	wire.PutInt16(buf, snapshotVersion)
	wire.PutInt32(buf[posCount:], int32((len(buf)-snapshotHeader)/snapshotEntry))
	binary.BigEndian.PutUint32(buf[posCRC:], crc32.Checksum(buf[posCount:], castagnoli))
	return buf
}

func appendProducer(buf []byte, p *Producer) []byte {
	last, ok := p.LastBatch()
	if !ok {
		last = CachedBatch{LastSequence: -1, LastOffset: -1} // in the file, this means that the producer has no batch
	}
	buf = wire.AppendInt64(buf, p.ID)
	buf = wire.AppendInt16(buf, p.Epoch)
	buf = wire.AppendInt32(buf, last.LastSequence)
	buf = wire.AppendInt64(buf, last.LastOffset)
	buf = wire.AppendInt32(buf, last.OffsetDelta)
	buf = wire.AppendInt64(buf, p.LastTimestamp)
	buf = wire.AppendInt32(buf, p.CoordinatorEpoch)
	return wire.AppendInt64(buf, p.TxnFirstOffset)
}

// Decode parses a snapshot file. One entry may be no producer; see Producer.IsGap. Errors wrap ErrSnapshot.
func Decode(b []byte) ([]Producer, error) {
	if len(b) < snapshotHeader {
		return nil, fmt.Errorf("%w: %d bytes", ErrSnapshot, len(b))
	}
	if v := wire.Int16(b); v != snapshotVersion {
		return nil, fmt.Errorf("%w: version %d", ErrSnapshot, v)
	}
	want := binary.BigEndian.Uint32(b[posCRC:])
	got := crc32.Checksum(b[posCount:], castagnoli)
	if want != got {
		return nil, fmt.Errorf("%w: stored checksum %08x, computed %08x", ErrSnapshot, want, got)
	}
	count := int64(wire.Int32(b[posCount:]))
	if count < 0 || count*snapshotEntry != int64(len(b)-snapshotHeader) {
		return nil, fmt.Errorf("%w: %d producers in %d bytes", ErrSnapshot, count, len(b))
	}
	producers := make([]Producer, 0, count)
	for e := b[snapshotHeader:]; len(e) > 0; e = e[snapshotEntry:] {
		producers = append(producers, decodeProducer(e))
	}
	return producers, nil
}

// decodeProducer parses the entry at the start of e.
func decodeProducer(e []byte) Producer {
	var p Producer
	var last CachedBatch
	p.ID = wire.Int64(e[0:8])
	p.Epoch = wire.Int16(e[8:10])
	last.LastSequence = wire.Int32(e[10:14])
	last.LastOffset = wire.Int64(e[14:22])
	last.OffsetDelta = wire.Int32(e[22:26])
	p.LastTimestamp = wire.Int64(e[26:34])
	p.CoordinatorEpoch = wire.Int32(e[34:38])
	p.TxnFirstOffset = max(-1, wire.Int64(e[38:46]))

	if last.LastOffset < 0 { // the producer has no batch
		return p
	}
	last.Timestamp = p.LastTimestamp
	p.addBatch(last)
	p.incomplete = true // the producer's earlier batches are only in the log

	// endedTxnOffset is any offset inside the producer's last ended transaction. It tells whether that transaction was mirrored. The
	// snapshot lacks it, but if no transaction is open, the last batch's offset will do. For a producer that uses no transactions, the
	// value does no harm.
	if p.TxnFirstOffset < 0 {
		p.endedTxnOffset = last.LastOffset
	}
	return p
}
