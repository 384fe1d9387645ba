package storage

import (
	"errors"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// A log is "set back" if an older state of its files has replaced the last one, as with a snapshot of the disk. The files agree
// with each other then, so only something outside of them can show the loss:
//
//   - The marker of a clean stop names the broker's last registration. It is "old" if ZooKeeper knows a later one.
//   - Another replica has committed records that the log lacks (NoteSetBack).
//
// Either way the log gets the doubt replicastatus.Outdated.

// oldMarkerFile is the name of an old marker from the start until the doubts about its directory are durable.
const oldMarkerFile = "gracchus-set-back"

// Registrations tells a Store of the broker's registrations in ZooKeeper.
type Registrations struct {
	// Last is the broker epoch of the last registration before this process, as far as ZooKeeper knows. It is 0 if none is known.
	Last int64
	// Current returns the broker epoch of the last registration of this process, or −1 if that is unknown. mayExist is false if this
	// process has certainly not registered.
	Current func() (epoch int64, mayExist bool)
}

// TrackRegistrations lets Load notice a log directory that was set back, and Stop leave the evidence for the next start. Call it
// before Load.
func (s *Store) TrackRegistrations(r Registrations) {
	for _, d := range s.Directories {
		d.age.registrations = r
	}
}

// directoryAge says whether a log directory has the broker's last state. Only hasOldMarker changes after the start.
type directoryAge struct {
	registrations Registrations
	markerEpoch   int64       // the broker epoch in the marker at the start, or unknownBrokerEpoch
	hasOldMarker  atomic.Bool // oldMarkerFile exists
	isSetBack     bool
}

// epochAtStop returns the broker epoch for a new marker.
func (a *directoryAge) epochAtStop() int64 {
	if a.registrations.Current == nil {
		return a.markerEpoch
	}
	if epoch, mayExist := a.registrations.Current(); mayExist {
		return epoch
	}
	return a.markerEpoch
}

// findOldMarker looks for the old marker of an earlier start, which has ended before it saved its doubts.
func (d *directory) findOldMarker() error {
	_, err := d.fs.Stat(d.join(oldMarkerFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	d.age.hasOldMarker.Store(err == nil)
	return err
}

// removeOldMarker must be called only when the directory's doubts are durable, or if the marker is explained.
func (d *directory) removeOldMarker() error {
	if !d.age.hasOldMarker.Load() {
		return nil
	}
	if err := d.fs.Remove(d.join(oldMarkerFile)); err != nil {
		return err
	}
	d.age.hasOldMarker.Store(false)
	return d.fs.SyncDir(d.path)
}

// findSetBack decides which of the directories with an old marker were set back. wereOffline lists the directories that were
// offline in the last run, according to the others.
func (ds Directories) findSetBack(wereOffline []string) {
	// A directory also keeps its marker if the broker runs without it. Its logs acknowledge nothing meanwhile, so they lack nothing.
	// Only the other directories can tell that. They cannot if they are offline now, or if Kafka has used them last.
	cannotTell := func(d *directory) bool {
		return !d.online() || d.lastStopClean && d.age.markerEpoch == unknownBrokerEpoch && !d.age.hasOldMarker.Load()
	}
	mayHaveRunWithout := slices.ContainsFunc(ds, cannotTell)
	for d := range ds.online() {
		if !d.age.hasOldMarker.Load() {
			continue
		}
		if mayHaveRunWithout || slices.Contains(wereOffline, d.path) {
			d.age.markerEpoch = unknownBrokerEpoch // the next start may lack the explanation
			d.failUnlessFull(d.removeOldMarker())
			continue
		}
		d.age.isSetBack = true
		d.noteDamage(setBackDamage(d.path, "the log directory was set back: the broker has run since its clean stop"))
	}
}

// offlinePaths returns the paths of the directories that are offline.
func (ds Directories) offlinePaths() (paths []string) {
	for _, d := range ds {
		if !d.online() {
			paths = append(paths, d.path)
		}
	}
	return paths
}

// outdated is the evidence about a log that was set back. Its offset limit is as old as its records, and so bounds nothing.
var outdated = Evidence{Doubt: replicastatus.Outdated, Limit: replicastatus.NoLimit}

// NoteSetBack puts a log in doubt because another replica has the committed offsets from the offset from to before the offset to,
// and this log lacks them. It does not wait for a disk. Call Doubts.SaveRaised afterwards.
//
// hasCopied means that the log has matched a leader's since the start. That leader was set back then, and this disk is not damaged.
func (s *Store) NoteSetBack(tp protocol.TopicPartition, from, to int64, hasCopied bool) {
	s.Doubts.raise(tp, outdated)
	pl := s.table.get(tp)
	if pl == nil || hasCopied {
		return
	}
	damage := setBackDamage(pl.log.Dir(), "the log was set back: another replica has committed records that it lacks")
	damage.Topic = tp.Topic
	damage.Partition = tp.Partition
	damage.From = from
	damage.To = to
	pl.dir.noteDamage(damage)
}

// setBackDamage returns a damage that has ended, because the broker no longer trusts the content. The doubts show the rest.
func setBackDamage(path, reason string) replicastatus.Damage {
	return replicastatus.Damage{
		File: path, Reason: reason, Found: time.Now(), State: replicastatus.DamageRepaired,
		Detail: "The broker compares its records with the other replicas before it leads, and copies what it lacks.",
	}
}
