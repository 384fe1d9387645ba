package storage

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

type dirKind int

const (
	liveDir      dirKind = iota // <topic>-<partition>: a log in use
	deleteDir                   // …-delete: a deleted partition
	futureDir                   // …-future: a future log
	strayDir                    // …-stray: a partition that Kafka or an operator has put out of use
	duplicateDir                // the superfluous one of two directories of a partition; scan assigns this kind
)

// Kafka's suffixes of the directories that are not in use.
const (
	deleteSuffix = "-delete"
	futureSuffix = "-future"
	straySuffix  = "-stray"
)

// maxDirName is the longest file name, in bytes, that common file systems allow.
const maxDirName = 255

// foreignDir reports whether the sub-directory belongs to Kafka but is not a partition: the
// index cache of tiered storage, or the metadata log of a migration to KRaft.
func foreignDir(name string) bool {
	return name == "remote-log-index-cache" || strings.HasPrefix(name, "__cluster_metadata-")
}

// parseDirName parses the name of a partition's directory, such as "orders-3" or "orders-3.<unique id>-delete". For a deleted
// or stray partition, the topic may be cut off to keep the name within 255 bytes, so it is only a hint for people.
func parseDirName(name string) (protocol.TopicPartition, dirKind, error) {
	kind := liveDir
	rest := name
	for suffix, k := range map[string]dirKind{deleteSuffix: deleteDir, futureSuffix: futureDir, straySuffix: strayDir} {
		if !strings.HasSuffix(name, suffix) {
			continue
		}
		dot := strings.LastIndexByte(name, '.')
		hasID := dot >= 0 && dot+1 < len(name)-len(suffix) // there is text between the dot and the suffix
		if !hasID || strings.ContainsAny(name, " \t\n\v\f\r") {
			return protocol.TopicPartition{}, 0, fmt.Errorf("%q is not of the form topic-partition.id%s", name, suffix)
		}
		kind = k
		rest = name[:dot]
	}
	tp, ok := protocol.ParseTopicPartitionDir(rest)
	if !ok {
		return protocol.TopicPartition{}, 0, fmt.Errorf("%q is not of the form topic-partition", name)
	}
	return tp, kind, nil
}

// futureDirName returns a new name for the directory of a future log. The name must have the whole topic, because after a
// restart it tells which partition was being moved. It can therefore exceed maxDirName, and such a move is refused.
func futureDirName(tp protocol.TopicPartition) string {
	return tp.String() + uniqueSuffix(futureSuffix)
}

func uniqueSuffix(kind string) string {
	var id [16]byte
	rand.Read(id[:])
	return "." + hex.EncodeToString(id[:]) + kind
}

// deletedDirName returns a new name for the directory of a deleted partition. It cuts off the
// topic if the name would be too long.
func deletedDirName(tp protocol.TopicPartition) string {
	tail := fmt.Sprintf("-%d%s", tp.Partition, uniqueSuffix(deleteSuffix))
	topic := tp.Topic
	if len(topic) > maxDirName-len(tail) {
		topic = topic[:maxDirName-len(tail)]
	}
	return topic + tail
}
