package logdump

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// The broker may be running, so a file that disappears while a directory is examined is not reported.

// tieredCache is the directory in which Kafka keeps indexes of segments that it has moved to remote storage.
const tieredCache = "remote-log-index-cache"

// listing has the content of a directory. Symbolic links count as what they lead to.
type listing struct {
	files []fileName // the files of a log, in the order in which they are examined
	dirs  []string
}

// list lists a directory. ok is false if the directory is gone or cannot be read. Only the second case is reported.
func (d *Dump) list(dir string) (l listing, ok bool) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		if !isGone(dir) {
			d.reportUnexaminedPath(dir, "%v", err)
		}
		return l, false
	}
	for _, e := range entries {
		f := parseName(e.Name())
		isLogFile := f.base >= 0 && f.suffix != "" // a base offset and a known suffix, as in 00000000000000000042.index
		if isLogFile {
			l.files = append(l.files, f) // [Dump.examineFile] reports it if it is not a regular file
			continue
		}
		if e.Type().IsRegular() || isForeignDirectory(e.Name()) {
			continue // it cannot be a partition
		}
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path) // unlike e.IsDir, this follows a symbolic link
		if err == nil && info.IsDir() {
			l.dirs = append(l.dirs, e.Name())
		} else if err != nil && !isGone(path) {
			d.reportUnexaminedPath(path, "%v", err)
		}
	}
	slices.SortFunc(l.files, func(a, b fileName) int {
		return cmp.Or(
			cmp.Compare(a.state, b.state), // the state is a second suffix such as ".deleted"; files in use have none, and come first
			cmp.Compare(a.base, b.base),
			slices.Index(suffixes, a.suffix)-slices.Index(suffixes, b.suffix),
		)
	})
	return l, true
}

// isForeignDirectory reports whether a name in a log directory is known not to be a partition.
func isForeignDirectory(name string) bool {
	isHidden := name[0] == '.' && !strings.Contains(name, "-") // the name of a partition may begin with a dot, but has a hyphen
	return isHidden || name == "lost+found" || name == tieredCache
}

// isGone reports whether a name does not exist. A symbolic link that leads nowhere exists.
func isGone(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, os.ErrNotExist)
}

// hasFile lists a directory again, and reports whether a file satisfies accept. It ignores files that are being deleted or
// replaced. It returns false if the directory cannot be listed.
func hasFile(dir string, accept func(fileName) bool) bool {
	entries, _ := os.ReadDir(dir)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		f := parseName(e.Name())
		return f.state == inUse && accept(f)
	})
}

// examineDirectory examines the directory of a partition, or a log directory.
func (d *Dump) examineDirectory(dir string) {
	l, ok := d.list(dir)
	if !ok {
		return
	}
	_, hasPartitionName := partitionOf(dir)
	// The name alone does not tell. A log directory may be called "kafka-1", but then it has subdirectories.
	isPartition := len(l.files) > 0 || (hasPartitionName && len(l.dirs) == 0)
	if isPartition {
		d.examinePartition(dir, l, d.readSavedOffsets(parentOf(dir)))
	}
	// Whether dir is a partition or not, examine each of its subdirectories as a partition.
	saved := d.readSavedOffsets(dir)
	for _, name := range l.dirs {
		path := filepath.Join(dir, name)
		below, ok := d.list(path)
		if !ok {
			continue
		}
		d.examinePartition(path, below, saved)
		for _, deeper := range below.dirs {
			d.reportUnexaminedPath(filepath.Join(path, deeper), "the directory is too deep for a partition; name its log directory")
		}
	}
	d.reportMissingPartitions(dir, l, saved)
}

func parentOf(dir string) string {
	path, _ := filepath.Abs(dir) // Abs fails only without a working directory; the caller then finds no checkpoints
	return filepath.Dir(path)
}

// partitionOf returns the partition that a directory's name stands for. It returns false for other names, such as those of
// directories that are being deleted.
func partitionOf(dir string) (protocol.TopicPartition, bool) {
	path, _ := filepath.Abs(dir) // as in parentOf
	return protocol.ParseTopicPartitionDir(filepath.Base(path))
}

// readSavedOffsets reads the checkpoints of a log directory. Call it before reading the segments: they then reach at least as
// far as the checkpoints, unless a broker truncates the log meanwhile.
func (d *Dump) readSavedOffsets(logDir string) storage.SavedOffsets {
	saved, err := storage.ReadSavedOffsets(vfs.OS(), logDir)
	if err != nil {
		d.reportUnexaminedPath(logDir, "missing segments cannot be found without the checkpoints: %v", err)
	}
	return saved
}

// reportMissingPartitions reports the partitions that have records according to the checkpoints, but no directory.
func (d *Dump) reportMissingPartitions(logDir string, l listing, saved storage.SavedOffsets) {
	missing := maps.Clone(saved.HighWatermarks)
	for _, name := range l.dirs {
		// A broker deletes orders-0 by renaming it to orders-0.ID-delete, and updates the checkpoints a few seconds later.
		// So a renamed directory counts as present. The same holds for a directory that it has set aside as orders-0.ID-stray.
		isRenamed := strings.HasSuffix(name, "-delete") || strings.HasSuffix(name, "-stray")
		if dot := strings.LastIndexByte(name, '.'); dot > 0 && isRenamed {
			name = name[:dot]
		}
		if tp, ok := protocol.ParseTopicPartitionDir(name); ok {
			delete(missing, tp)
		}
	}
	if len(missing) == 0 {
		return
	}
	// A running broker may have deleted or created partitions during the dump. So report only those that are still in the
	// checkpoints of both recovery points and high watermarks, and still have no directory.
	now, _ := storage.ReadSavedOffsets(vfs.OS(), logDir)
	for _, tp := range slices.SortedFunc(maps.Keys(missing), protocol.TopicPartition.Compare) {
		_, isKnown := now.RecoveryPoints[tp]
		path := filepath.Join(logDir, tp.String())
		if isKnown && now.HighWatermarks[tp] > 0 && isGone(path) {
			d.reportMissing(path, "the directory of the partition is missing: the checkpoints say that it had reached offset %d",
				now.HighWatermarks[tp])
		}
	}
}
