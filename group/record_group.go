package group

import (
	"bytes"
	"fmt"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file encodes and decodes the record in __consumer_offsets that has a classic group and its members.

// Versions of the record's value.
const (
	groupValueVersion int16 = 3 // the version that is written, as in Kafka 3.9
	groupValueNewest  int16 = 4 // the highest that can be read
)

// groupMetadataValue is Kafka's GroupMetadataValue: the metadata of a group in the log.
type groupMetadataValue struct {
	protocolType string
	generation   int32
	protocol     *string
	leader       *string
	stateMS      int64 // the time of the last transition, in ms since 1970; −1 if it is not known
	members      []memberMetadataValue
}

// memberMetadataValue is a member in a groupMetadataValue.
type memberMetadataValue struct {
	id                   string
	instanceID           *string
	clientID, clientHost string
	rebalanceTimeoutMS   int32
	sessionTimeoutMS     int32
	subscription         []byte
	assignment           []byte
}

// parseGroupMetadataValue reads a value of version 0 to 4. The result does not alias b. The error
// wraps errRecord.
func parseGroupMetadataValue(b []byte) (v groupMetadataValue, err error) {
	version, f := coordinator.ReadValue(b, firstFlexibleValue)
	if version < 0 || version > groupValueNewest {
		return groupMetadataValue{}, fmt.Errorf("value of a group, version %d: %w", version, errRecord)
	}
	v.protocolType = string(f.String())
	v.generation = f.Int32()
	v.protocol = nullableString(f.NullableString())
	v.leader = nullableString(f.NullableString())
	v.stateMS = -1
	if version >= 2 {
		v.stateMS = f.Int64()
	}
	for n := f.ArrayLen(minMemberBytes); n > 0 && !f.Failed(); n-- {
		v.members = append(v.members, parseMemberMetadataValue(&f, version))
	}
	f.Tags(nil)
	if f.Failed() {
		return groupMetadataValue{}, fmt.Errorf("value of a group, version %d, %d bytes: %w", version, len(b), errRecord)
	}
	return v, nil
}

// minMemberBytes is the size of the smallest member, in bytes. With it, ArrayLen refuses a count that the value cannot hold.
const minMemberBytes = 15

func parseMemberMetadataValue(f *wire.Reader, version int16) (m memberMetadataValue) {
	m.id = string(f.String())
	if version >= 3 {
		m.instanceID = nullableString(f.NullableString())
	}
	m.clientID = string(f.String())
	m.clientHost = string(f.String())
	if version >= 1 {
		m.rebalanceTimeoutMS = f.Int32()
	}
	m.sessionTimeoutMS = f.Int32()
	if version == 0 { // this version has one timeout for both purposes
		m.rebalanceTimeoutMS = m.sessionTimeoutMS
	}
	m.subscription = bytes.Clone(f.Bytes())
	m.assignment = bytes.Clone(f.Bytes())
	f.Tags(nil)
	return m
}

// appendGroupMetadataValue writes the value as Kafka 3.9 does. The argument false means that the encoding is not the flexible one.
func appendGroupMetadataValue(dst []byte, v *groupMetadataValue) []byte {
	dst = wire.AppendInt16(dst, groupValueVersion)
	dst = wire.AppendString(dst, v.protocolType, false)
	dst = wire.AppendInt32(dst, v.generation)
	dst = wire.AppendNullableString(dst, v.protocol, false)
	dst = wire.AppendNullableString(dst, v.leader, false)
	dst = wire.AppendInt64(dst, v.stateMS)
	dst = wire.AppendArrayLen(dst, len(v.members), false)
	for i := range v.members {
		m := &v.members[i]
		dst = wire.AppendString(dst, m.id, false)
		dst = wire.AppendNullableString(dst, m.instanceID, false)
		dst = wire.AppendString(dst, m.clientID, false)
		dst = wire.AppendString(dst, m.clientHost, false)
		dst = wire.AppendInt32(dst, m.rebalanceTimeoutMS)
		dst = wire.AppendInt32(dst, m.sessionTimeoutMS)
		dst = wire.AppendBytes(dst, m.subscription, false)
		dst = wire.AppendBytes(dst, m.assignment, false)
	}
	return dst
}

// nullableString returns a string, or nil for nil.
func nullableString(b []byte) *string {
	if b == nil {
		return nil
	}
	return new(string(b))
}
