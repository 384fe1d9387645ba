package storage

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// cleanShutdownFile is the marker of a clean stop in a log directory. It exists only while no broker uses the directory and
// everything in it is complete: all segments are durable, indexes have their final size, and each log has a producer snapshot
// at its end. Only its existence matters.
const cleanShutdownFile = ".kafka_cleanshutdown"

// cleanShutdownContent is what Kafka 3.9 writes. With ZooKeeper the broker epoch is always −1;
// KRaft stores it for KIP-966.
const cleanShutdownContent = `{"version":0,"brokerEpoch":-1}`

// consumeMarker reports whether the last stop was clean, and removes the marker, so that a
// later crash is not taken for a clean stop. The removal is durable before any log is opened.
// Otherwise a power loss could bring the marker back beside damaged files. The directory is synced even if
// there is no marker, because an earlier start may have removed it and ended before the sync.
func (d *directory) consumeMarker() (clean bool, err error) {
	name := d.join(cleanShutdownFile)
	_, err = d.fs.Stat(name)
	if err == nil {
		clean = true
		err = d.fs.Remove(name)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err == nil {
		err = d.fs.SyncDir(d.path)
	}
	if err != nil {
		return false, fmt.Errorf("remove the clean-shutdown marker: %w", err)
	}
	return clean, nil
}

func (d *directory) writeMarker() error {
	if err := vfs.WriteFileAtomic(d.fs, d.join(cleanShutdownFile), []byte(cleanShutdownContent)); err != nil {
		return fmt.Errorf("write the clean-shutdown marker: %w", err)
	}
	return nil
}
