package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// metaCopyFile has a copy of meta.properties, followed by a trailer with a checksum. A mere checksum would not do, because the
// broker may have its id from nowhere else. Kafka ignores the file.
//
// Operators edit and remove meta.properties, and Kafka rewrites it. So the copy counts only if the file looks like a damaged
// form of it: it has zeros in place of text, or differs in one bit.
const metaCopyFile = "gracchus-meta-copy"

var (
	errMetaZeroed  = errors.New("it has zeros in place of text")
	errMetaFlipped = errors.New("one bit differs from its copy in " + metaCopyFile)
)

type metaFiles struct {
	exists   bool
	original []byte
	copied   []byte // nil if the copy is missing or damaged
	copyErr  error  // what is wrong with the copy
}

func readMetaFiles(fsys vfs.FS, dir string) (metaFiles, error) {
	original, err := vfs.ReadFile(fsys, filepath.Join(dir, metaFile), maxMetaBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return metaFiles{}, nil
	}
	if err != nil {
		return metaFiles{}, err
	}
	files := metaFiles{exists: true, original: original}
	data, err := vfs.ReadFile(fsys, filepath.Join(dir, metaCopyFile), 2*maxMetaBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return files, nil
	}
	if err != nil {
		return metaFiles{}, err
	}
	if !hasTrailer(data) {
		files.copyErr = errors.New("it has no checksum")
		return files, nil
	}
	files.copied, files.copyErr = cutTrailer(data, nil)
	return files, nil
}

// damage returns what the copy shows to be wrong with meta.properties, or nil.
func (f metaFiles) damage() error {
	switch {
	case f.copied == nil:
		return nil
	case isAllZeros(f.original) || isPartlyZeroed(f.original, f.copied):
		return errMetaZeroed
	case differsInOneBit(f.original, f.copied):
		return errMetaFlipped
	}
	return nil
}

// text returns the content that meta.properties should have.
func (f metaFiles) text() []byte {
	if f.damage() != nil {
		return f.copied
	}
	return f.original
}

// isEditedFor reports whether meta.properties names this broker and cluster, while its copy does not. An operator who changes
// broker.id from 1 to 3 changes only one bit too.
func (f metaFiles) isEditedFor(brokerID int32, clusterID string) bool {
	namesThem := func(text []byte) bool {
		m, err := parseMeta(text)
		return err == nil && m.BrokerID == brokerID && m.ClusterID == clusterID
	}
	return f.damage() != nil && namesThem(f.original) && !namesThem(f.copied)
}

// writeMeta gives meta.properties and its copy this text, unless they have it. It reports the damage that it repairs.
func (d *directory) writeMeta(text []byte) error {
	found := d.metaFiles
	if !bytes.Equal(found.original, text) {
		if err := vfs.WriteFileAtomic(d.fs, d.join(metaFile), text); err != nil {
			return fmt.Errorf("write %s (%d bytes are free): %w", metaFile, d.space.freeBytes(), err)
		}
	}
	if damage := found.damage(); damage != nil {
		d.noteRepairedFile(metaFile, damage, "The file is restored from its copy.")
	}
	d.metaFiles = metaFiles{exists: true, original: text, copied: found.copied}
	if bytes.Equal(found.copied, text) {
		return nil
	}
	err := vfs.WriteFileAtomic(d.fs, d.join(metaCopyFile), appendTrailer(bytes.Clone(text)))
	if vfs.IsNoSpace(err) { // the broker needs no copy to run, and its next start tries again
		return nil
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", metaCopyFile, err)
	}
	if found.copyErr != nil {
		d.noteRepairedFile(metaCopyFile, found.copyErr, "The file is copied again from "+metaFile+".")
	}
	d.metaFiles.copied = text
	return nil
}

func isAllZeros(data []byte) bool { return len(bytes.Trim(data, "\x00")) == 0 }

// isPartlyZeroed reports whether data has the length of intact, and a zero where intact has none.
func isPartlyZeroed(data, intact []byte) bool {
	if len(data) != len(intact) {
		return false
	}
	for i := range data {
		if data[i] == 0 && intact[i] != 0 {
			return true
		}
	}
	return false
}

func differsInOneBit(a, b []byte) bool {
	if len(a) != len(b) {
		return false
	}
	differing := 0
	for i := range a {
		differing += bits.OnesCount8(a[i] ^ b[i])
	}
	return differing == 1
}
