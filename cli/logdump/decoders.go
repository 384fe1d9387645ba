package logdump

import (
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/state"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/txn"
)

// decoder describes a record of an internal topic. describedKey is nil for an unknown kind of record.
type decoder func(key, value []byte) (describedKey, describedValue map[string]any, err error)

// decoderOf returns the decoder for a topic, or for the name of a partition's directory. It is nil for other topics.
func decoderOf(name string) decoder {
	// A directory is named TOPIC-PARTITION, perhaps with a suffix after a dot. The names of internal topics have no hyphen.
	topic, rest, _ := strings.Cut(name, "-")
	partition, _, _ := strings.Cut(rest, ".")
	if strings.Trim(partition, "0123456789") != "" {
		return nil // no number follows the hyphen, so this is another topic, such as "__consumer_offsets-copy"
	}
	switch topic {
	case protocol.ConsumerOffsetsTopic:
		return group.DescribeRecord
	case protocol.TransactionStateTopic:
		return txn.DescribeRecord
	case protocol.ShareGroupStateTopic:
		return state.DescribeRecord
	}
	return nil
}

// Decodes reports whether the records of a topic can be decoded.
func Decodes(topic string) bool { return decoderOf(topic) != nil }

// partitionNameOf returns the name of a segment's partition. That is usually the name of its directory. But if a broker has
// moved records out of a log ("set them aside"), the name of their file says which partition they are from.
func partitionNameOf(path string) string {
	if f, ok := storage.ParseAsidePath(path); ok {
		return f.Partition.String()
	}
	return filepath.Base(filepath.Dir(path))
}
