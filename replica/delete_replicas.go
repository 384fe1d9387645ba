package replica

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file deletes replicas for a StopReplica request. Each replica first loses its role as leader or follower, and then its log.
// The log directories work in parallel. If a disk hangs, the request does not wait, and that deletion goes on in the background.

// deletion holds the replicas that one request deletes in one log directory.
type deletion struct {
	requestPart                // the changes, and their positions in the request
	dir         string         // may be noDir
	disk        commitlog.Disk // the disk of dir, or nil
}

type deletionsByDir map[string]*deletion

// noDir stands for the directory of the partitions whose log is in no online log directory.
const noDir = ""

// errNotDeleted is the response while the disk hangs. The deletion continues. When it has
// finished, the broker asks the controller to repeat its requests. The repeated request finds
// nothing to delete.
var errNotDeleted = fmt.Errorf("not deleted yet: %w", errStalled)

// planDeletion adds c, which has this index in the request, to the deletion of its log directory.
func (r *Roles) planDeletion(deletions deletionsByDir, index int, c StopChange) error {
	if err := r.checkOwner(c.Partition); err != nil {
		return err
	}
	if _, running := r.deleting.LoadOrStore(c.Partition, true); running { // an earlier request's deletion still waits for the disk
		return errNotDeleted
	}
	dir := noDir
	var disk commitlog.Disk
	if log, ok := r.store.Log(c.Partition); ok {
		dir = log.Disk().Path()
		disk = log.Disk()
	}
	if deletions[dir] == nil {
		deletions[dir] = &deletion{dir: dir, disk: disk}
	}
	deletions[dir].add(index, c)
	return nil
}

// deleteInAllDirs ends roles and deletes their logs, with one operation for each directory. It stores the results in errs,
// which has an entry for each change of the request.
func (r *Roles) deleteInAllDirs(deletions []*deletion, errs []error) {
	outcomes := make([][]error, len(deletions)) // for each deletion, the result of each of its changes
	work := partitionChanges{
		n:       len(deletions),
		workers: r.workers,
		do: func(i int) error {
			outcomes[i] = r.deleteInDir(deletions[i])
			return nil
		},
		hangs: func(i int, isOverdue bool) bool {
			if disk := deletions[i].disk; disk != nil {
				return disk.Hangs()
			}
			// The disk is unknown. Assume that it hangs if the deletion takes long while any disk hangs.
			return isOverdue && r.store.Directories.Hangs()
		},
		timedOut: func(int) error { return errNotDeleted },
		finishedLate: func(i int, _ error) {
			r.events.deliver()
			if err := errors.Join(outcomes[i]...); err != nil {
				r.logger.Warn("partitions could not be deleted after their disk had responded again", "dir", deletions[i].dir, "err", err)
			}
			r.askForRoles()
		},
	}
	timeoutErrs := work.run()
	for i, d := range deletions {
		if timeoutErrs[i] == nil {
			d.storeResults(errs, outcomes[i])
			continue
		}
		for _, index := range d.indexes { // the deletion is still running, so outcomes[i] must not be read
			errs[index] = timeoutErrs[i]
		}
	}
}

// deleteInDir ends roles and deletes their logs together, which costs much less than one by one.
// It returns an error for each change. If the store fails, that error goes to the changes whose log
// still exists, or to all changes if the directory is offline.
func (r *Roles) deleteInDir(d *deletion) []error {
	defer func() {
		for _, c := range d.changes {
			r.deleting.Delete(c.Partition)
		}
	}()
	errs := make([]error, len(d.changes))
	async.ForEach(len(errs), r.workers, func(i int) { errs[i] = r.stopOrEndRole(d.changes[i]) })
	var ended []protocol.TopicPartition
	for i, c := range d.changes {
		if errs[i] == nil {
			ended = append(ended, c.Partition)
		}
	}
	err := r.store.Delete(ended...)
	if err == nil {
		return errs
	}
	dirIsOnline := r.isOnline(d.dir)
	for i, c := range d.changes {
		_, stillExists := r.store.Log(c.Partition)
		if errs[i] == nil && (stillExists || !dirIsOnline) {
			errs[i] = err
		}
	}
	return errs
}

// isOnline reports whether path is a log directory that has not failed. It is false for noDir.
func (r *Roles) isOnline(path string) bool {
	for _, dir := range r.store.Dirs() {
		if filepath.Clean(dir.Path) == path && dir.Err == nil {
			return true
		}
	}
	return false
}
