package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// cleanShutdownFile is the "marker" of a clean stop in a log directory. It exists only while no
// broker uses the directory and everything in it is complete: all segments are durable, indexes have
// their final size, and each log has a producer snapshot at its end. Its content shows whether the
// directory is an old copy (set_back.go).
const cleanShutdownFile = ".kafka_cleanshutdown"

// markerContent has Kafka's format.
type markerContent struct {
	Version     int   `json:"version"`
	BrokerEpoch int64 `json:"brokerEpoch"` // of the broker's last registration, or unknownBrokerEpoch
}

// unknownBrokerEpoch proves nothing. Kafka with ZooKeeper always writes it.
const unknownBrokerEpoch = -1

// consumeMarker reports whether the last stop was clean, and removes the marker, so that a
// later crash is not taken for a clean stop. The removal is durable before any log is opened.
// Otherwise a power loss could bring the marker back beside damaged files. The directory is synced even if
// there is no marker, because an earlier start may have removed it and ended before the sync.
func (d *directory) consumeMarker() (clean bool, err error) {
	clean, err = d.removeMarker()
	if err == nil {
		err = d.fs.SyncDir(d.path)
	}
	if err != nil {
		return false, fmt.Errorf("remove the clean-shutdown marker: %w", err)
	}
	return clean, nil
}

// removeMarker removes the marker, if there is one. An old marker gets another name instead, because it is evidence.
func (d *directory) removeMarker() (existed bool, err error) {
	name := d.join(cleanShutdownFile)
	d.age.markerEpoch = unknownBrokerEpoch
	epoch, err := d.readMarkerEpoch()
	if errors.Is(err, fs.ErrNotExist) {
		return false, d.findOldMarker()
	}
	if err != nil {
		return false, err
	}
	d.age.markerEpoch = epoch
	if epoch != unknownBrokerEpoch && epoch < d.age.registrations.Last {
		d.age.hasOldMarker.Store(true)
		return true, d.fs.Rename(name, d.join(oldMarkerFile))
	}
	if err := d.findOldMarker(); err != nil {
		return false, err
	}
	return true, d.fs.Remove(name)
}

// NameBrokerEpoch reports whether the marker of some directory may have a broker epoch. Only then does Load use Registrations.Last.
func (ds Directories) NameBrokerEpoch() bool {
	for d := range ds.online() {
		if epoch, err := d.readMarkerEpoch(); !errors.Is(err, fs.ErrNotExist) && (err != nil || epoch != unknownBrokerEpoch) {
			return true
		}
	}
	return false
}

// readMarkerEpoch returns the broker epoch in the marker. It is unknown if the content is invalid or empty.
func (d *directory) readMarkerEpoch() (int64, error) {
	const maxMarkerBytes = 1 << 10
	name := d.join(cleanShutdownFile)
	info, err := d.fs.Stat(name)
	if err != nil || info.Size() == 0 || info.Size() > maxMarkerBytes {
		return unknownBrokerEpoch, err
	}
	data, err := vfs.ReadFile(d.fs, name, maxMarkerBytes)
	if err != nil {
		return unknownBrokerEpoch, err
	}
	content := markerContent{BrokerEpoch: unknownBrokerEpoch}
	if isValid := json.Unmarshal(data, &content) == nil; !isValid {
		return unknownBrokerEpoch, nil
	}
	return max(content.BrokerEpoch, unknownBrokerEpoch), nil
}

// writeMarker writes the marker: the directory can be opened without recovery.
func (d *directory) writeMarker() error {
	data, err := json.Marshal(markerContent{BrokerEpoch: d.age.epochAtStop()})
	if err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(d.fs, d.join(cleanShutdownFile), data); err != nil {
		return fmt.Errorf("write the clean-shutdown marker: %w", err)
	}
	return nil
}
