package commitlog

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// EpochRange returns the offsets at which the first and the last leader epoch of a log begin, or −1 twice if the log
// has no epochs. Retention moves the first one to the start of the log. EpochRange only reads, and the log may be open.
func EpochRange(fsys vfs.FS, dir string) (first, last int64, err error) {
	path := filepath.Join(dir, epochsFile)
	data, err := vfs.ReadFile(fsys, path, maxCheckpointBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return -1, -1, err
	}
	all, err := parseEpochs(data)
	if err != nil {
		return -1, -1, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	if len(all) == 0 {
		return -1, -1, nil
	}
	return all[0].offset, all[len(all)-1].offset, nil
}

// IsTiered reports whether the directory of a log shows that older segments may be in remote storage. Kafka
// leaves no such sign.
func IsTiered(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat(filepath.Join(dir, tieredFile))
	return err == nil
}
