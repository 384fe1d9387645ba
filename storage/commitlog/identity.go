package commitlog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Identity returns the topic's id and the latest leader epoch in the files of a log that is not open.
// The id is zero, or the epoch −1, if its file is missing or a power failure has damaged it. Identity
// changes nothing.
func Identity(fsys vfs.FS, dir string) (id protocol.TopicID, epoch int32, err error) {
	var files [2][]byte
	for i, name := range []string{metadataFile, epochsFile} {
		files[i], err = vfs.ReadFile(fsys, filepath.Join(dir, name), maxCheckpointBytes)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return protocol.TopicID{}, -1, err
		}
	}
	metadataText, epochsText := files[0], files[1]
	if id, err = parseMetadata(metadataText); err != nil {
		id = protocol.TopicID{}
	}
	if all, err := parseEpochs(epochsText); err == nil && len(all) > 0 {
		return id, all[len(all)-1].epoch, nil
	}
	return id, -1, nil
}

// ReplaceTopicID gives a log that is not open another topic id. It overwrites the file in place, which keeps the
// file's owner. The text is far shorter than a sector, so a power failure leaves the old or the new id.
func ReplaceTopicID(fsys vfs.FS, dir string, id protocol.TopicID) error {
	file, err := fsys.OpenFile(filepath.Join(dir, metadataFile), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	data := formatMetadata(id)
	_, err = file.WriteAt(data, 0)
	if err == nil {
		err = file.Truncate(int64(len(data)))
	}
	if err == nil {
		err = file.Sync()
	}
	closeErr := file.Close()
	return errors.Join(err, closeErr)
}

// NeverHadRecords reports whether a log that is not open ends at offset 0: its only segment, if any, begins at 0 and is empty.
// It goes by the size of the file, so it returns false for a preallocated segment even if that has no records. It also returns
// false for a log that uses the journal, which can have the only copy of the records.
func NeverHadRecords(fsys vfs.FS, dir string) (bool, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if parseJournalIDFile(e.Name()) != 0 {
			return false, nil
		}
		if f, ok := parseFileName(e.Name()); ok && f.suffix == logSuffix {
			info, err := e.Info()
			if err != nil {
				return false, err
			}
			if f.base > 0 || info.Size() > 0 {
				return false, nil
			}
		}
	}
	return true, nil
}

// HasRemoteRecords reports whether the log in dir is marked as one whose older records may be in remote storage.
func HasRemoteRecords(fsys vfs.FS, dir string) (bool, error) {
	_, err := fsys.Stat(filepath.Join(dir, tieredFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, nil
}
