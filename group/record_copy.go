package group

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file encodes and decodes the records that store copied offsets and settings in __consumer_offsets. keyCopy and
// keyCopiedSettings are the versions of their keys. Only Gracchus writes these records, and other coordinators skip them.
//
// All values use the flexible encoding. Each structure therefore ends with an empty list of tagged fields, which endStruct writes
// and r.Tags reads.

const (
	copyValueVersion  = 0    // each value begins with its version; there is only this one
	copyFirstFlexible = 0    // the first version with the flexible encoding
	copyIsFlexible    = true // makes the wire functions use that encoding
)

func appendCopyKey(dst []byte, group string, tp protocol.TopicPartition) []byte {
	return appendPartitionKey(dst, keyCopy, group, tp.Topic, tp.Partition)
}

func appendCopyValue(dst []byte, c Copy) []byte {
	dst = wire.AppendInt16(dst, copyValueVersion)
	dst = wire.AppendInt64(dst, c.Offset)
	dst = wire.AppendInt32(dst, c.LeaderEpoch)
	dst = wire.AppendString(dst, c.Metadata, copyIsFlexible)
	dst = wire.AppendBool(dst, c.Queue)
	return endStruct(append(dst, byte(c.State)))
}

// parseCopyValue reads the value of keyCopy. The error wraps errRecord.
func parseCopyValue(value []byte) (Copy, error) {
	version, r := coordinator.ReadValue(value, copyFirstFlexible)
	c := Copy{Offset: r.Int64(), LeaderEpoch: r.Int32(), Metadata: string(r.String()), Queue: r.Bool(), State: CopyState(r.Int8())}
	r.Tags(nil)
	unknownState := c.State < CopyCurrent || c.State > CopyReleased
	if version != copyValueVersion || r.Failed() || unknownState {
		return Copy{}, fmt.Errorf("value of a copy, version %d, %d bytes: %w", version, len(value), errRecord)
	}
	return c, nil
}

// appendCopiedSettings encodes the value of keyCopiedSettings. Each setting has its name, its value, and a flag that says
// whether it is in s.Kept, which lists the settings for which the group keeps its own value in this cluster.
func appendCopiedSettings(dst []byte, s *CopiedSettings) []byte {
	dst = wire.AppendInt16(dst, copyValueVersion)
	dst = wire.AppendArrayLen(dst, len(s.Values), copyIsFlexible)
	for _, name := range slices.Sorted(maps.Keys(s.Values)) {
		dst = wire.AppendString(dst, name, copyIsFlexible)
		dst = wire.AppendString(dst, s.Values[name], copyIsFlexible)
		dst = endStruct(wire.AppendBool(dst, slices.Contains(s.Kept, name)))
	}
	return endStruct(dst)
}

// parseCopiedSettings reads the value of keyCopiedSettings. The error wraps errRecord.
func parseCopiedSettings(value []byte) (*CopiedSettings, error) {
	const minSettingBytes = 4 // two lengths, the flag, and the number of tagged fields
	version, r := coordinator.ReadValue(value, copyFirstFlexible)
	s := &CopiedSettings{Values: map[string]string{}}
	for range r.ArrayLen(minSettingBytes) {
		name := string(r.String())
		s.Values[name] = string(r.String())
		if r.Bool() {
			s.Kept = append(s.Kept, name)
		}
		r.Tags(nil)
	}
	r.Tags(nil)
	if version != copyValueVersion || r.Failed() {
		return nil, fmt.Errorf("value of copied settings, version %d, %d bytes: %w", version, len(value), errRecord)
	}
	return s, nil
}

// addCopy applies a record of keyCopy while the coordinator loads its log. A tombstone deletes the copied offset.
func (l *loader) addCopy(r coordinator.Record, key recordKey) error {
	g := l.group(key.group)
	defer l.removeIfEmpty(key.group, g)
	tp := protocol.TopicPartition{Topic: l.topic(key.topic), Partition: key.partition}
	if r.Value == nil {
		g.copies.remove(tp)
		return nil
	}
	c, err := parseCopyValue(r.Value)
	if err != nil {
		return err
	}
	g.copies.put(tp, c)
	return nil
}

// addCopiedSettings is addCopy for a record of keyCopiedSettings.
func (l *loader) addCopiedSettings(r coordinator.Record, key recordKey) error {
	g := l.group(key.group)
	defer l.removeIfEmpty(key.group, g)
	mirror := string(key.member) // the key has the mirror's name where other keys have a member id
	if r.Value == nil {
		g.copies.putSettings(mirror, nil)
		return nil
	}
	s, err := parseCopiedSettings(r.Value)
	if err != nil {
		return err
	}
	g.copies.putSettings(mirror, s)
	return nil
}

// describeCopyValue decodes the value of either kind of record into named fields, for display.
func describeCopyValue(k recordKey, value []byte) (fields, error) {
	if k.version == keyCopy {
		c, err := parseCopyValue(value)
		return fields{
			"offset":      c.Offset,
			"leaderEpoch": c.LeaderEpoch,
			"metadata":    c.Metadata,
			"queue":       c.Queue,
			"state":       c.State.String(),
		}, err
	}
	s, err := parseCopiedSettings(value)
	if err != nil {
		return nil, err
	}
	return fields{"settings": s.Values, "kept": s.Kept}, nil
}
