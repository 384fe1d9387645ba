package commitlog

import (
	"errors"
	"io/fs"
	"iter"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// deletedFile is a file that has got the suffix .deleted, and will be removed later. The delay lets a reader that has just
// found the file's segment still open it. It also gives an operator who deleted too much some time to notice.
type deletedFile struct {
	name string
	at   time.Time // when it was renamed
}

// deletedFiles removes the files of segments in two steps: it renames them at once, and removes
// them later.
type deletedFiles struct {
	*core
	snapshots *snapshots

	files []deletedFile // oldest first; guarded by the log's mu
}

// dropAll renames the files of segments that have left the log's list. It keeps the given order, so that a crash leaves a log
// without gaps: retention gives the oldest segment first, and a truncation the newest.
func (df *deletedFiles) dropAll(segments iter.Seq2[int, *segment]) error {
	return df.saveThenDropAll(segments, saveNothing)
}

// saveFunc may save the batches of a segment elsewhere before its files are dropped. A truncation that removes committed records
// uses it to set them aside.
type saveFunc func(*segment) error

func saveNothing(*segment) error { return nil }

// saveThenDropAll is dropAll, but it first calls save for each segment. After an error it drops no further segment, but still
// closes the files of all.
func (df *deletedFiles) saveThenDropAll(segments iter.Seq2[int, *segment], save saveFunc) (err error) {
	for _, s := range segments {
		if err == nil {
			err = save(s)
		}
		if err == nil {
			err = df.drop(s)
		}
		s.discard()
	}
	return err
}

// drop renames a segment's files and the producer snapshot at its base offset, so that they no
// longer belong to the log, even after a crash. A fetch that already holds a range of the segment can still read it.
func (df *deletedFiles) drop(s *segment) error {
	files := append(s.files(), df.snapshots.file(s.base))
	if df.tierState.loadsAsTiered() {
		// In a tiered log, deleting a local segment does not raise the log start offset. If the segment came back after a crash,
		// consumers would read it again. A power loss in the middle of the renaming could bring back the batches without their
		// transaction index and snapshot. To prevent that, first rename files[0], which has the batches, and make that durable.
		if err := df.dropFiles(files[:1]); err != nil {
			return err
		}
		files = files[1:]
	}
	return df.dropFiles(files)
}

// dropFiles durably marks files as deleted.
func (df *deletedFiles) dropFiles(files []*cachedFile) error {
	renamed, err := df.rename(files)
	df.add(renamed) // also after an error, so that they are removed later
	if err != nil {
		return err
	}
	return df.dir.syncOrFail()
}

// rename gives files the suffix .deleted. It skips those that do not exist.
func (df *deletedFiles) rename(files []*cachedFile) (renamed []deletedFile, err error) {
	for _, f := range files {
		name := f.name()
		err := f.rename(deletedSuffix)
		if err == nil {
			renamed = append(renamed, deletedFile{name: f.name(), at: time.Now()})
			continue
		}
		if vfs.IsNoSpace(err) { // a full disk may have no room for the longer name, so remove the file at once
			err = df.dir.remove(name)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return renamed, err
		}
	}
	return renamed, nil
}

// add remembers renamed files. The caller holds mu.
func (df *deletedFiles) add(files []deletedFile) {
	df.files = append(df.files, files...)
	df.dir.status.observer.FilesDeleted(df.dir.status.partition)
}

// take removes the oldest files from the list for as long as due(file) is true. It returns them, and the number of
// files that are left. The caller holds mu.
func (df *deletedFiles) take(due func(deletedFile) bool) (taken []deletedFile, left int) {
	i := 0
	for i < len(df.files) && due(df.files[i]) {
		i++
	}
	taken = df.files[:i]
	df.files = slices.Clone(df.files[i:])
	return taken, len(df.files)
}

// removeAll removes all renamed files now. The caller holds mu.
func (df *deletedFiles) removeAll() error {
	if err := df.remove(df.files); err != nil {
		return err
	}
	df.files = nil
	return nil
}

// remove removes renamed files. It needs no lock.
func (df *deletedFiles) remove(files []deletedFile) error {
	for _, f := range files {
		if err := df.dir.remove(f.name); err != nil {
			return err
		}
	}
	return nil
}
