package commitlog

import (
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// tierState knows whether a log is tiered.
//
// A log gets a marker file, the empty tieredFile, before its first records leave the disk. After a restart, nothing else would
// show reliably that it has remote records:
//
//   - The topic's configuration does not. Kafka accepts the removal of remote.storage.enable, and a follower may learn of the
//     setting late.
//   - A saved start offset below the first segment does not. An ordinary log can have one after a crash.
type tierState struct {
	*core

	hasMarkerFile bool // tieredFile exists; guarded by the log's mu
	// endUnknown means that this replica does not know the partition's end offset. The log was created empty for an existing tiered
	// partition, and was not yet compared with a leader or with remote storage. The file unknownEndFile records this.
	endUnknown atomic.Bool
	isShort    atomic.Bool // see Tier.MarkShort
}

// enabled reports whether the running log must be treated as tiered. It need not check the marker file. That file has made
// the loader look for remote records, and hasRemote now says whether there are any.
func (ts *tierState) enabled() bool { return ts.enabledWith(ts.cfg.Load()) }

func (ts *tierState) enabledWith(cfg *config.Topic) bool {
	return cfg.RemoteStorage || ts.offsets.hasRemote() || ts.endUnknown.Load() || ts.isShort.Load()
}

// loadsAsTiered reports whether loading the log looks for remote records. The loader uses it, and so does code that deletes files
// and must prepare for a load after a crash. The caller holds mu.
func (ts *tierState) loadsAsTiered() bool { return ts.hasMarkerFile || ts.cfg.Load().RemoteStorage }

// createMarkerFile creates tieredFile. On a full disk it returns nil without the file, because retention must go on to free space.
// The caller holds mu, and syncs the directory.
func (ts *tierState) createMarkerFile() error {
	if ts.hasMarkerFile {
		return nil
	}
	err := ts.dir.touch(tieredFile)
	ts.hasMarkerFile = err == nil
	ts.dir.changed = true
	if vfs.IsNoSpace(err) {
		return nil
	}
	return err
}

// removeMarkerFile removes tieredFile. The caller holds mu, and syncs the directory.
func (ts *tierState) removeMarkerFile() error {
	if !ts.hasMarkerFile {
		return nil
	}
	ts.hasMarkerFile = false
	ts.dir.changed = true
	return ts.dir.remove(tieredFile)
}
