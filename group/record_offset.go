package group

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Versions of the value of a committed offset in __consumer_offsets. Kafka 3.9 writes version 3, or version 1 if the offset has
// its own expiry. Versions from 3 on have the leader epoch. Version 4 is flexible: it ends with tagged fields.
const (
	offsetVersionWithExpiry int16 = 1
	offsetVersionUsual      int16 = 3
	offsetVersionNewest     int16 = 4
)

// NoExpiry means that an offset has no expiry time of its own. It expires after offsets.retention.minutes.
const NoExpiry int64 = -1

// OffsetValue is a committed offset in the log (Kafka's OffsetCommitValue).
type OffsetValue struct {
	Offset      int64
	LeaderEpoch int32 // −1 if the client sent none
	Metadata    string
	CommitMS    int64 // when it was committed, in ms since 1970
	ExpireMS    int64 // NoExpiry, or when the offset expires, in ms since 1970
}

// parseOffsetValue reads a value of version 0 to 4. The error wraps errRecord.
func parseOffsetValue(b []byte) (v OffsetValue, err error) {
	version, f := coordinator.ReadValue(b, firstFlexibleValue)
	if version < 0 || version > offsetVersionNewest {
		return OffsetValue{}, fmt.Errorf("value of an offset, version %d: %w", version, errRecord)
	}
	v.Offset = f.Int64()
	v.LeaderEpoch = -1
	v.ExpireMS = NoExpiry
	if version >= 3 {
		v.LeaderEpoch = f.Int32()
	}
	v.Metadata = string(f.String())
	v.CommitMS = f.Int64()
	if version == offsetVersionWithExpiry {
		v.ExpireMS = f.Int64()
	}
	f.Tags(nil)
	if f.Failed() {
		return OffsetValue{}, fmt.Errorf("value of an offset, version %d, %d bytes: %w", version, len(b), errRecord)
	}
	return v, nil
}

// appendOffsetValue writes the value as Kafka 3.9 does. Version 1 cannot hold the leader epoch.
func appendOffsetValue(dst []byte, v *OffsetValue) []byte {
	version := offsetVersionUsual
	if v.ExpireMS != NoExpiry {
		version = offsetVersionWithExpiry
	}
	dst = wire.AppendInt16(dst, version)
	dst = wire.AppendInt64(dst, v.Offset)
	if version >= 3 {
		dst = wire.AppendInt32(dst, v.LeaderEpoch)
	}
	const flexible = false
	dst = wire.AppendString(dst, v.Metadata, flexible)
	dst = wire.AppendInt64(dst, v.CommitMS)
	if version == offsetVersionWithExpiry {
		dst = wire.AppendInt64(dst, v.ExpireMS)
	}
	return dst
}
