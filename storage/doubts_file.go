package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// doubtsFileName is the file in each log directory that lists the doubts. Kafka ignores it.
const doubtsFileName = "gracchus-log-doubts.json"

// savedDoubts is the JSON in that file.
type savedDoubts struct {
	Version int `json:"version"`
	Format  int `json:"format"` // see storedFormat
	// Lock identifies the directory's lock file by boot id, device and inode (Config.FileID). If the next process finds the
	// same id, the host has not rebooted, and the directory was not copied. The directory then has everything that was written,
	// synced or not.
	Lock string `json:"lock"`
	// The partitions with each doubt, by topic. A partition with a stronger doubt is also in Rebooted if Evidence.AfterReboot is set.
	Rebooted map[string][]int32 `json:"rebooted,omitempty"` // the host has restarted without a clean stop
	Short    map[string][]int32 `json:"short,omitempty"`    // the log ended below one of its checkpoints
	Missing  map[string][]int32 `json:"missing,omitempty"`  // the log was gone
	// Outdated lists the logs that were set back. They are in Short too.
	Outdated map[string][]int32 `json:"outdated,omitempty"`
	// Durable lists the logs with Evidence.WasDurable. They are in Rebooted too.
	Durable map[string][]int32 `json:"durable,omitempty"`
	// NotDurable lists the logs that acknowledge unsynced records. They need not be in doubt.
	NotDurable map[string][]int32 `json:"not_durable,omitempty"`
	// Limits has Evidence.Limit by topic and partition.
	Limits map[string]map[int32]int64 `json:"limits,omitempty"`
	// Directories is the number of the broker's log directories. It shows the next process that one has left log.dirs.
	Directories int `json:"directories,omitempty"`
	// MayLackDisk means that any log may be missing without a trace; see Doubts.keepsTraces.
	MayLackDisk bool `json:"may_lack_disk,omitempty"`
}

const doubtsFileVersion = 1

// storedFormat is the value of the field Format. It stays 14 in later formats, because History asks only whether the field is there.
const storedFormat = 14

var errDoubtsFile = errors.New("the file of doubts is invalid")

func (s *savedDoubts) byDoubt() map[replicastatus.Doubt]map[string][]int32 {
	return map[replicastatus.Doubt]map[string][]int32{
		replicastatus.Rebooted: s.Rebooted, replicastatus.Short: s.Short, replicastatus.Missing: s.Missing,
		replicastatus.Outdated: s.Outdated,
	}
}

type doubtsFile struct {
	mu        sync.Mutex // held while the file is written; guards ownLockID and contentIsKnown
	ownLockID string     // the id of the lock file in this process, or "" if it is unknown

	// The next two fields describe the file on disk, so that a write that would change nothing can be skipped.

	// contentIsKnown means that this process has written the file, or has found in it just what it would have written.
	contentIsKnown bool
	// savedChangeCount is how often the doubts in memory had changed at the last write. It is 0 before the first write.
	savedChangeCount atomic.Int64
}

// fileContent is what doubtsFile reads and writes.
type fileContent struct {
	logs       map[protocol.TopicPartition]Evidence
	notDurable []protocol.TopicPartition
	// sameBoot means that the lock file's id shows that the host has not rebooted since the file was written, and that the
	// directory was not copied.
	sameBoot    bool
	directories int // 0 if the file does not say
	// showsRebootOfOldFormat means that the file is from another boot, and from before format 15, in which no log was durable.
	showsRebootOfOldFormat bool
	mayLackDisk            bool
}

// read returns the content of the file. A missing file has no doubts. read also initializes f. directories is the number of the
// broker's log directories.
func (f *doubtsFile) read(dir *directory, fileID func(string) (string, error), directories int) (fileContent, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ownLockID = lockID(dir, fileID)
	data, err := vfs.ReadFile(dir.fs, dir.join(doubtsFileName), maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return fileContent{}, nil
	}
	if err != nil {
		return fileContent{}, err
	}
	saved, err := parseDoubts(data)
	if err != nil {
		return fileContent{}, fmt.Errorf("%w: %w", errDoubtsFile, err)
	}
	if saved.Version != doubtsFileVersion {
		return fileContent{}, fmt.Errorf("%w: it has version %d", errDoubtsFile, saved.Version)
	}
	logs := saved.evidence()
	sameLock := saved.Lock == f.ownLockID
	// A process starts without doubts. If the file has none either, and says the same about the directory, it need not be written
	// until a doubt arises.
	f.contentIsKnown = sameLock && len(logs)+len(saved.NotDurable) == 0 && saved.Format == storedFormat && saved.Directories == directories
	sameBoot := sameLock && f.ownLockID != "" && !dir.droppedCache // two unknown ids prove nothing
	if !hasTrailer(data) {                                         // the next write adds the checksum
		f.contentIsKnown = false
	}
	otherBoot := !sameLock && f.ownLockID != "" && saved.Lock != ""
	return fileContent{
		logs: logs, notDurable: partitionsIn(saved.NotDurable), sameBoot: sameBoot, directories: saved.Directories,
		mayLackDisk: saved.MayLackDisk, showsRebootOfOldFormat: otherBoot && saved.Directories == 0,
	}, nil
}

// parseDoubts checks the file's trailer, if it has one, and decodes the JSON before it.
func parseDoubts(data []byte) (savedDoubts, error) {
	text, err := cutTrailer(data, nil)
	if err != nil {
		return savedDoubts{}, err
	}
	var saved savedDoubts
	err = json.Unmarshal(text, &saved)
	return saved, err
}

// evidence returns the saved doubts. A file from before format 15 has no limits, so a proven loss then has no bound.
func (s *savedDoubts) evidence() map[protocol.TopicPartition]Evidence {
	logs := map[protocol.TopicPartition]Evidence{}
	for doubt, topics := range s.byDoubt() {
		for topic, partitions := range topics {
			for _, partition := range partitions {
				limit, hasLimit := s.Limits[topic][partition]
				if !hasLimit && doubt.Proven() {
					limit = replicastatus.NoLimit
				}
				tp := protocol.TopicPartition{Topic: topic, Partition: partition}
				e := logs[tp] // a partition can be in two lists
				e.Doubt = max(e.Doubt, doubt)
				e.AfterReboot = e.AfterReboot || doubt == replicastatus.Rebooted
				e.Limit = max(e.Limit, limit)
				logs[tp] = e
			}
		}
	}
	for _, tp := range partitionsIn(s.Durable) {
		if e := logs[tp]; e.Doubt == replicastatus.Rebooted {
			e.WasDurable = true
			logs[tp] = e
		}
	}
	return logs
}

func partitionsIn(topics map[string][]int32) (list []protocol.TopicPartition) {
	for topic, partitions := range topics {
		for _, partition := range partitions {
			list = append(list, protocol.TopicPartition{Topic: topic, Partition: partition})
		}
	}
	return list
}

// lockID returns the id of the directory's lock file, or "" if this system has no such ids.
func lockID(dir *directory, fileID func(string) (string, error)) string {
	if fileID == nil {
		return ""
	}
	id, err := fileID(dir.join(lockFile))
	if err != nil {
		return ""
	}
	return id
}

// write replaces the file. The caller holds mu.
func (f *doubtsFile) write(dir *directory, content fileContent) error {
	saved := savedDoubts{
		Version: doubtsFileVersion, Format: storedFormat, Lock: f.ownLockID, Directories: content.directories, MayLackDisk: content.mayLackDisk,
		Rebooted: map[string][]int32{}, Short: map[string][]int32{}, Missing: map[string][]int32{},
		Outdated: map[string][]int32{}, Durable: map[string][]int32{}, NotDurable: map[string][]int32{}, Limits: map[string]map[int32]int64{},
	}
	slices.SortFunc(content.notDurable, protocol.TopicPartition.Compare)
	for _, tp := range content.notDurable {
		saved.NotDurable[tp.Topic] = append(saved.NotDurable[tp.Topic], tp.Partition)
	}
	byDoubt := saved.byDoubt()
	for tp, e := range content.logs {
		byDoubt[e.Doubt][tp.Topic] = append(byDoubt[e.Doubt][tp.Topic], tp.Partition)
		if e.Doubt.Proven() && e.AfterReboot {
			saved.Rebooted[tp.Topic] = append(saved.Rebooted[tp.Topic], tp.Partition)
		}
		if e.Doubt == replicastatus.Outdated {
			saved.Short[tp.Topic] = append(saved.Short[tp.Topic], tp.Partition)
		}
		if e.WasDurable {
			saved.Durable[tp.Topic] = append(saved.Durable[tp.Topic], tp.Partition)
		}
		if saved.Limits[tp.Topic] == nil {
			saved.Limits[tp.Topic] = map[int32]int64{}
		}
		saved.Limits[tp.Topic][tp.Partition] = e.Limit
	}
	for _, topics := range byDoubt {
		for _, partitions := range topics {
			slices.Sort(partitions)
		}
	}
	data, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(dir.fs, dir.join(doubtsFileName), appendTrailer(data))
}
