package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Summary says what a log contains, without opening it. If a broker finds two logs of one partition, it compares their summaries
// to choose one.
type Summary struct {
	TopicID protocol.TopicID // zero if it is unknown
	history history          // the start offset, the end offset and the leader epochs
	// damaged means that the last segment begins with bytes that are not a batch. A power failure can cause that. The
	// history then ends at that segment's base offset, and so will the log after its recovery.
	damaged bool
}

// Summarize reads the names of a log's files, its leader epochs, and the headers of the batches in
// its last segment. It changes nothing. The error wraps kerr.CorruptMessage if the file with the topic id
// or the file with the leader epochs cannot be read or understood. It is no error if either file is missing.
func Summarize(fsys vfs.FS, dir string) (Summary, error) {
	d := &logDir{fs: fsys, path: dir}
	leaderEpochs := &epochs{dir: d}
	var s Summary
	data, err := vfs.ReadFile(fsys, d.join(metadataFile), maxCheckpointBytes)
	if err == nil {
		s.TopicID, err = parseMetadata(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Summary{}, fmt.Errorf("%s: %w: %w", d.join(metadataFile), err, kerr.CorruptMessage)
	}
	err = leaderEpochs.load()
	missingOrEmpty := errors.Is(err, fs.ErrNotExist) || errors.Is(err, errEmptyEpochsFile)
	if err != nil && !missingOrEmpty {
		return Summary{}, fmt.Errorf("%w: %w", err, kerr.CorruptMessage)
	}
	logFiles, err := listLogFiles(fsys, dir)
	if err != nil {
		return Summary{}, err
	}
	if len(logFiles) == 0 { // the log is empty; a crash can lose files whose directory was not synced yet
		return s, nil
	}
	first, last := logFiles[0], logFiles[len(logFiles)-1]
	s.history.start = first.base
	s.history.end, s.damaged, err = endOfSegment(fsys, d.join(last.name), last.base, leaderEpochs)
	s.history.epochs = leaderEpochs.entries
	if len(leaderEpochs.entries) > 0 && IsTiered(fsys, dir) {
		// The log's records in tiered storage count too. The first leader epoch shows where they begin.
		s.history.start = min(s.history.start, leaderEpochs.entries[0].offset)
	}
	return s, err
}

type listedLogFile struct {
	name string
	base int64
}

// listLogFiles returns the .log files of a directory in ascending order. It leaves out those with an extra suffix, such as ".deleted".
func listLogFiles(fsys vfs.FS, dir string) ([]listedLogFile, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []listedLogFile
	for _, e := range entries {
		if f, ok := parseFileName(e.Name()); ok && f.suffix == logSuffix && f.state == "" {
			files = append(files, listedLogFile{name: e.Name(), base: f.base})
		}
	}
	return files, nil
}

// endOfSegment returns the offset after the last whole batch of a segment, or base if it has none.
// damaged is true if the file begins with bytes that are neither a batch nor zeros. endOfSegment also adds the
// batches' epochs to leaderEpochs, because after a crash the file with the leader epochs may lack them.
func endOfSegment(fsys vfs.FS, name string, base int64, leaderEpochs *epochs) (end int64, damaged bool, err error) {
	file, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return 0, false, err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return 0, false, err
	}
	sc := scan(file, 0, size)
	defer sc.close()
	end = base
	for {
		h, more, err := sc.next()
		corrupt := errors.Is(err, kerr.CorruptMessage)
		if err != nil && !corrupt {
			return 0, false, err
		}
		if corrupt || !more { // a corrupt batch counts as the end of the segment, because a crash can leave one there
			foundNoBatch := sc.pos == 0
			damaged = foundNoBatch && !isBlank(sc.block[:sc.blockLen]) // these are the bytes that the scanner has read
			return end, damaged, nil
		}
		end = h.nextOffset()
		leaderEpochs.addUnsaved(h.epoch, h.base)
	}
}

// Supersedes reports whether this log makes another log of the same partition unnecessary. That is the case if this
// log ends in a later leader epoch, because that epoch's leader had all committed records. If both end in the same
// epoch, the longer log has everything.
func (s Summary) Supersedes(other Summary) bool {
	switch {
	case !s.TopicID.IsZero() && !other.TopicID.IsZero() && s.TopicID != other.TopicID:
		// They belong to different topics. An unknown id does not show that, because a crash can remove the id.
		return false
	case s.damaged && s.history.isEmpty() && s.TopicID.IsZero(): // nothing shows that s is a log at all
		return false
	case other.history.isEmpty():
		return true
	case s.history.isEmpty(): // s wins only if it is surely the same topic, and starts after all records of the other log
		return s.history.start >= other.history.end && !s.TopicID.IsZero() && s.TopicID == other.TopicID
	}
	last, _ := s.history.epochAt(s.history.end - 1)
	otherLast, _ := other.history.epochAt(other.history.end - 1)
	if otherLast < 0 { // the other log's last epoch is unknown, so the two cannot be compared
		return false
	}
	return last > otherLast || (last == otherLast && s.history.end >= other.history.end)
}
