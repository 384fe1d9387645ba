package simulator

import (
	"bytes"
	"iter"
	"path"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// LogOf returns the content of a replica's log.
func LogOf(disk *vfstest.Mem, partition protocol.TopicPartition) []byte {
	dir := path.Join("/a", partition.String())
	entries, err := disk.ReadDir(dir)
	if err != nil {
		dir = path.Join("/b", partition.String())
		entries, err = disk.ReadDir(dir)
	}
	if err != nil {
		return nil
	}
	var all []byte
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			b, err := vfs.ReadFile(disk, path.Join(dir, e.Name()), 1<<30)
			if err != nil {
				return nil
			}
			all = append(all, b...)
		}
	}
	return all
}

// SameBatches returns the offset of the first batch in which two logs differ.
func SameBatches(read, log []byte) (offset int64, same bool) {
	if bytes.HasPrefix(log, read) {
		return 0, true
	}
	for {
		b, rest, err := record.Next(read)
		if err != nil || !bytes.HasPrefix(log, b) {
			return offset, false
		}
		offset, read, log = b.NextOffset(), rest, log[len(b):]
	}
}

// BatchesOf yields the whole batches of a log.
func BatchesOf(log []byte) iter.Seq[record.Batch] {
	return func(yield func(record.Batch) bool) {
		b, rest, err := record.Next(log)
		for err == nil && yield(b) {
			b, rest, err = record.Next(rest)
		}
	}
}

// FirstValue returns the value of the first record in a batch.
func FirstValue(b record.Batch) string {
	for r, err := range b.Records(1 << 20) {
		if err == nil {
			return string(r.Value)
		}
	}
	return ""
}
