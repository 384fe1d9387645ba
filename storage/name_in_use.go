package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file keeps a partition out of a directory that belongs to another topic. Orders and orders are two topics. But some file
// systems ignore the case of names, as that of macOS does by default. There, Orders-0 and orders-0 are the same directory.

// IgnoreCase reports whether the file system of any log directory ignores the case of names.
func (ds Directories) IgnoreCase() bool {
	return slices.ContainsFunc(ds, func(d *directory) bool { return d.ignoresCase })
}

// detectCase sets d.ignoresCase. It looks for the lock file under a name in capitals, so it writes nothing.
func (d *directory) detectCase() error {
	_, err := d.fs.Stat(d.join(strings.ToUpper(lockFile)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	d.ignoresCase = err == nil
	return err
}

// checkNameIsFree returns an error if the name of tp's directory leads to the files of another topic. id is the id of tp's topic,
// and may be zero. The caller has claimed tp, which has no log in use in d.
func (d *directory) checkNameIsFree(tp protocol.TopicPartition, id protocol.TopicID) error {
	name := tp.String()
	_, err := d.fs.Stat(d.join(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return storageError(err)
	}
	// The id alone does not show the owner, because a log without records has not written it yet.
	if err := d.checkSpelling(name); err != nil {
		return err
	}
	stored, _, err := commitlog.Identity(d.fs, d.join(name))
	if err != nil {
		return storageError(err)
	}
	if commitlog.IsOtherTopic(stored, id) {
		return fmt.Errorf("%s has topic id %v and not %v; move it elsewhere: %w", d.join(name), stored, id, kerr.InconsistentTopicID)
	}
	return nil
}

// checkSpelling returns an error if name, which exists, leads to a directory whose real name differs in case.
func (d *directory) checkSpelling(name string) error {
	if !d.ignoresCase {
		return nil
	}
	names, err := subdirectories(d.fs, d.path)
	if err != nil {
		return storageError(err)
	}
	for _, other := range names {
		if other != name && strings.EqualFold(other, name) {
			return fmt.Errorf("the file system of %s ignores case, so %s would be the directory of %s; "+
				"give the topic another name, or use a file system that respects case: %w", d.path, name, other, kerr.InvalidTopicException)
		}
	}
	return nil
}
