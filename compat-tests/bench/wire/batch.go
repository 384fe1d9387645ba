package wire

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Positions in the header of a batch.
const (
	UpToLength, UpToCRC, UpToAttributes, UpToLastDelta = 8, 17, 21, 27
	UpToMaxTime, UpToProducer, UpToSequence            = 35, 43, 53
)

// FlexibleHeader is the size of the header of a response in a flexible version.
const FlexibleHeader = 5

var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sized writes the size of a frame into the frame's first four bytes. more is the number of
// bytes that follow separately.
func Sized(frame []byte, more int) []byte {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4+more))
	return frame
}

func BatchOfOne(value []byte) []byte {
	r, now := kmsg.Record{Value: value}, time.Now().UnixMilli()
	r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes one byte
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: r.AppendTo(nil),
	}
	out := batch.AppendTo(nil)
	Sized(out[UpToLength:], 0)
	binary.BigEndian.PutUint32(out[UpToCRC:], crc32.Checksum(out[UpToAttributes:], Castagnoli))
	return out
}
