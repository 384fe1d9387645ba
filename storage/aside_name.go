package storage

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file builds and parses the names of the files with records that were set aside.

const (
	asidePrefix      = "gracchus-aside."
	damagedPrefix    = "gracchus-damaged." // in place of asidePrefix, for bytes that have failed a check
	asideSuffix      = ".log"
	unfinishedSuffix = ".tmp" // follows asideSuffix while the file is written
	asideTimeLayout  = "20060102T150405.000Z"

	// AsidePattern matches the names of all files with records that were set aside.
	AsidePattern = asidePrefix + "*" + asideSuffix
	// asideRetention is how long these files stay.
	asideRetention = 7 * 24 * time.Hour
)

// AsideFile is a file with records that were set aside. Its content is whole batches, as in a segment. Its name has the
// partition, the first and the last offset, and the time in UTC:
//
//	gracchus-aside.orders-0.00000000000000000500-999.20270101T184158.000Z.log
//
// The topic's name is shortened if the file's name would be too long. The file is not in the partition's directory, but
// directly in the log directory. There Kafka ignores it, and it stays when the partition is deleted.
type AsideFile struct {
	commitlog.Removed
	Path string
	Time time.Time // when it was set aside
}

// Expires returns the time at which the broker removes the file.
func (f AsideFile) Expires() time.Time { return f.Time.Add(asideRetention) }

func asideName(batches commitlog.Removed, at time.Time) string {
	stamp := at.UTC().Format(asideTimeLayout)
	tail := fmt.Sprintf("-%d.%020d-%d.%s%s", batches.Partition.Partition, batches.First, batches.Last, stamp, asideSuffix)
	topic := batches.Partition.Topic
	prefix := asidePrefix
	if batches.Damaged {
		prefix = damagedPrefix
	}
	room := maxDirName - len(prefix) - len(tail) - len(unfinishedSuffix) // maxDirName limits the names of files too
	return prefix + topic[:min(len(topic), room)] + tail
}

// ParseAsidePath parses the name of an AsideFile. It sets all fields except the size, Removed.Bytes. ok is false for other files.
func ParseAsidePath(path string) (f AsideFile, ok bool) {
	rest, hasPrefix := strings.CutPrefix(filepath.Base(path), asidePrefix)
	isDamaged := false
	if !hasPrefix {
		rest, isDamaged = strings.CutPrefix(rest, damagedPrefix)
	}
	rest, hasSuffix := strings.CutSuffix(rest, asideSuffix)
	// rest is PARTITION.OFFSETS.TIME. Both a topic's name and the time can contain dots, so parse from the end, where the time
	// has a fixed length. timeDot and offsetsDot are the positions of the dots before these two parts.
	timeDot := len(rest) - len(asideTimeLayout) - 1
	if !hasPrefix && !isDamaged || !hasSuffix || timeDot < 0 || rest[timeDot] != '.' {
		return AsideFile{}, false
	}
	at, err := time.Parse(asideTimeLayout, rest[timeDot+1:])
	if err != nil {
		return AsideFile{}, false
	}
	offsetsDot := strings.LastIndexByte(rest[:timeDot], '.')
	if offsetsDot < 0 {
		return AsideFile{}, false
	}
	tp, isPartition := protocol.ParseTopicPartitionDir(rest[:offsetsDot])
	first, last, hasOffsets := parseOffsetRange(rest[offsetsDot+1 : timeDot])
	if !isPartition || !hasOffsets {
		return AsideFile{}, false
	}
	return AsideFile{Removed: commitlog.Removed{Partition: tp, First: first, Last: last, Damaged: isDamaged}, Path: path, Time: at}, true
}

func parseOffsetRange(s string) (first, last int64, ok bool) {
	from, to, _ := strings.Cut(s, "-")
	first, err := strconv.ParseInt(from, 10, 64)
	if err != nil {
		return 0, 0, false
	}
	last, err = strconv.ParseInt(to, 10, 64)
	return first, last, err == nil
}
