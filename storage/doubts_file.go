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
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// A "doubt" is a reason why a log may lack records that this broker has acknowledged, for example after a power failure.
// The type Doubts keeps them in memory. This file saves them, so that they outlast a restart.

// doubtsFileName is the file in each log directory that lists the doubts. Kafka and earlier releases ignore it.
const doubtsFileName = "gracchus-log-doubts.json"

// savedDoubts is the content of that file.
type savedDoubts struct {
	Version int `json:"version"`
	Format  int `json:"format"` // the stored format of the release that has written the file; see History
	// Lock identifies the directory's lock file by boot id, device and inode (Config.FileID). If the next process finds the
	// same id, the host has not rebooted, and the directory is not a copy. The directory then has everything that was
	// written, synced or not.
	Lock string `json:"lock"`
	// The partitions with each doubt, by topic.
	Rebooted map[string][]int32 `json:"rebooted,omitempty"` // the host has restarted without a clean stop
	Short    map[string][]int32 `json:"short,omitempty"`    // the log ended below one of its checkpoints
	Missing  map[string][]int32 `json:"missing,omitempty"`  // the log was gone
}

const doubtsFileVersion = 1

var errDoubtsFile = errors.New("the file of doubts is invalid")

func (s *savedDoubts) byDoubt() map[replicastatus.Doubt]map[string][]int32 {
	return map[replicastatus.Doubt]map[string][]int32{
		replicastatus.Rebooted: s.Rebooted, replicastatus.Short: s.Short, replicastatus.Missing: s.Missing,
	}
}

// doubtsFile reads and writes the file of one directory.
type doubtsFile struct {
	mu        sync.Mutex // held while the file is written; guards ownLockID and contentIsKnown
	ownLockID string     // the id of the lock file in this process, or "" if it is unknown

	// The next two fields describe the file on disk, so that a write that would change nothing can be skipped.

	// contentIsKnown means that this process has written the file, or has found in it just what it would have written.
	contentIsKnown bool
	// savedChangeCount is how often the doubts in memory had changed at the last write. It is 0 before the first write.
	savedChangeCount atomic.Int64
}

// read returns the doubts in the file. sameBoot is true if the lock file's id shows that the host has not rebooted since
// the file was written, and that the directory is not a copy. A missing file has no doubts. read also initializes f.
func (f *doubtsFile) read(
	dir *directory, fileID func(string) (string, error),
) (doubts map[protocol.TopicPartition]replicastatus.Doubt, sameBoot bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ownLockID = lockID(dir, fileID)
	data, err := vfs.ReadFile(dir.fs, dir.join(doubtsFileName), maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	var saved savedDoubts
	if err := json.Unmarshal(data, &saved); err != nil {
		return nil, false, fmt.Errorf("%w: %w", errDoubtsFile, err)
	}
	if saved.Version != doubtsFileVersion {
		return nil, false, fmt.Errorf("%w: it has version %d", errDoubtsFile, saved.Version)
	}
	doubts = map[protocol.TopicPartition]replicastatus.Doubt{}
	for doubt, topics := range saved.byDoubt() {
		for topic, partitions := range topics {
			for _, partition := range partitions {
				tp := protocol.TopicPartition{Topic: topic, Partition: partition}
				doubts[tp] = max(doubts[tp], doubt) // a higher value is a stronger doubt
			}
		}
	}
	sameLock := saved.Lock == f.ownLockID
	// A process starts without doubts. If the file has none either, and names the same lock, it need not be written until a doubt arises.
	f.contentIsKnown = sameLock && len(doubts) == 0 && saved.Format == storedFormat
	sameBoot = sameLock && f.ownLockID != "" // two unknown ids prove nothing
	return doubts, sameBoot, nil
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
func (f *doubtsFile) write(dir *directory, doubts map[protocol.TopicPartition]replicastatus.Doubt) error {
	saved := savedDoubts{
		Version: doubtsFileVersion, Format: storedFormat, Lock: f.ownLockID,
		Rebooted: map[string][]int32{}, Short: map[string][]int32{}, Missing: map[string][]int32{},
	}
	byDoubt := saved.byDoubt()
	for tp, doubt := range doubts {
		byDoubt[doubt][tp.Topic] = append(byDoubt[doubt][tp.Topic], tp.Partition)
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
	return vfs.WriteFileAtomic(dir.fs, dir.join(doubtsFileName), data)
}
