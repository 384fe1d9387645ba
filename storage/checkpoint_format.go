package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Names of Kafka's checkpoint files. Every log directory has one of each. They are text files:
// a version line ("0"), a line with the number of entries, and a line "topic partition offset"
// for each entry. An empty file has no entries; Kafka creates checkpoint files empty. This broker ends the last entry
// with a trailer, which has a checksum and the checkpointSerials.
const (
	recoveryPointFile = "recovery-point-offset-checkpoint"
	logStartFile      = "log-start-offset-checkpoint"
	highWatermarkFile = "replication-offset-checkpoint"
	cleanerFile       = "cleaner-offset-checkpoint"
)

const (
	checkpointVersion     = 0
	checkpointHeaderLines = 2 // the version and the count
)

var errCheckpoint = errors.New("malformed checkpoint")

type checkpointEntry struct {
	tp     protocol.TopicPartition
	offset int64
}

type checkpointContent struct {
	offsets map[protocol.TopicPartition]int64
	serials checkpointSerials // all 0 if the file has no trailer
}

func (c checkpointContent) hasChecksum() bool { return c.serials != checkpointSerials{} }

// checkAndParseCheckpoint reads a whole checkpoint file. If it has a trailer that does not fit, the error also wraps errChecksum.
func checkAndParseCheckpoint(data []byte) (checkpointContent, error) {
	var content checkpointContent
	text, err := cutTrailer(data, content.serials[:])
	if err != nil {
		return checkpointContent{}, fmt.Errorf("%w: %w", errCheckpoint, err)
	}
	content.offsets, err = parseCheckpoint(text)
	return content, err
}

// parseCheckpoint reads the entries of a checkpoint file. It accepts only what Kafka or this broker can
// have written: the right version, the announced number of lines, three fields in each, and no
// negative numbers. If a partition has two lines, the last one counts.
func parseCheckpoint(data []byte) (map[protocol.TopicPartition]int64, error) {
	lines := splitLines(bytes.TrimPrefix(data, []byte("\ufeff"))) // an editor may have added a byte order mark
	if len(lines) == 0 {
		return nil, nil
	}
	v, err := parseNumber(lines[0], math.MaxInt32)
	if err != nil {
		return nil, fmt.Errorf("%w: version line %q", errCheckpoint, clip(lines[0]))
	}
	if v != checkpointVersion {
		return nil, fmt.Errorf("%w: version %d, want %d", errCheckpoint, v, checkpointVersion)
	}
	if len(lines) == 1 {
		return nil, nil // a file with only the version counts as empty
	}
	count, err := parseNumber(lines[1], math.MaxInt32)
	if err != nil {
		return nil, fmt.Errorf("%w: count line %q", errCheckpoint, clip(lines[1]))
	}
	if entries := len(lines) - checkpointHeaderLines; int64(entries) != count {
		return nil, fmt.Errorf("%w: %d entries, but the count is %d", errCheckpoint, entries, count)
	}
	offsets := make(map[protocol.TopicPartition]int64, count)
	for i, line := range lines[checkpointHeaderLines:] {
		entry, err := parseCheckpointEntry(line)
		if err != nil {
			return nil, fmt.Errorf("%w: line %d: %w", errCheckpoint, checkpointHeaderLines+i+1, err)
		}
		offsets[entry.tp] = entry.offset
	}
	return offsets, nil
}

// salvageCheckpoint returns the entries that can still be read in a malformed checkpoint file. ok is false if the file has
// entries of another version, because their format is unknown.
func salvageCheckpoint(data []byte) (offsets map[protocol.TopicPartition]int64, ok bool) {
	whole := data[:bytes.LastIndexByte(data, '\n')+1] // a last line without a line end may be cut off, so leave it out
	lines := splitLines(whole)
	if len(lines) <= checkpointHeaderLines { // without entries, even a wrong version is harmless
		return nil, true
	}
	if v, err := parseNumber(lines[0], math.MaxInt32); err == nil && v != checkpointVersion {
		return nil, false
	}
	offsets = map[protocol.TopicPartition]int64{}
	for _, line := range lines[1:] { // the count line is skipped like any other line that is no entry
		if bytes.IndexByte(line, 0) >= 0 { // zeros may have joined the parts of two lines
			continue
		}
		if entry, err := parseCheckpointEntry(line); err == nil {
			offsets[entry.tp] = entry.offset
		}
	}
	return offsets, true
}

func parseCheckpointEntry(line []byte) (checkpointEntry, error) {
	fields := bytes.Fields(line)
	if len(fields) != 3 {
		return checkpointEntry{}, fmt.Errorf("%q has %d fields, want topic, partition and offset", clip(line), len(fields))
	}
	partition, err := parseNumber(fields[1], math.MaxInt32)
	if err != nil {
		return checkpointEntry{}, fmt.Errorf("partition %q", clip(fields[1]))
	}
	offset, err := parseNumber(fields[2], math.MaxInt64)
	if err != nil {
		return checkpointEntry{}, fmt.Errorf("offset %q", clip(fields[2]))
	}
	return checkpointEntry{protocol.TopicPartition{Topic: string(fields[0]), Partition: int32(partition)}, offset}, nil
}

func parseNumber(field []byte, limit int64) (int64, error) {
	n, err := strconv.ParseInt(string(field), 10, 64)
	if err != nil || n < 0 || n > limit {
		return 0, fmt.Errorf("%q is not a number in 0 … %d", clip(field), limit)
	}
	return n, nil
}

// splitLines splits data as a Java reader does: a final line end does not begin another line,
// and "\r\n" is one line end.
func splitLines(data []byte) [][]byte {
	if len(data) == 0 {
		return nil
	}
	lines := bytes.Split(bytes.TrimSuffix(data, []byte("\n")), []byte("\n"))
	for i := range lines {
		lines[i] = bytes.TrimSuffix(lines[i], []byte("\r"))
	}
	return lines
}

// clip shortens text that is quoted from a damaged file.
func clip(b []byte) []byte { return b[:min(len(b), 80)] }

func appendCheckpointHeader(dst []byte, entries int) []byte {
	dst = strconv.AppendInt(dst, checkpointVersion, 10)
	dst = append(dst, '\n')
	dst = strconv.AppendInt(dst, int64(entries), 10)
	return append(dst, '\n')
}

func appendCheckpointEntry(dst []byte, l checkpointEntry) []byte {
	dst = append(dst, l.tp.Topic...)
	dst = append(dst, ' ')
	dst = strconv.AppendInt(dst, int64(l.tp.Partition), 10)
	dst = append(dst, ' ')
	dst = strconv.AppendInt(dst, l.offset, 10)
	return append(dst, '\n')
}
