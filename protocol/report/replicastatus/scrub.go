package replicastatus

import (
	"time"
)

// An incident is one event that has damaged a disk, however many files it has hit.
const (
	// IncidentMemory is how long a log directory remembers an incident, and damage that has ended.
	IncidentMemory = 30 * 24 * time.Hour
	// IncidentsToReplace is the number of incidents from which on a disk is named as one to replace.
	IncidentsToReplace = 3
)

// Directory says how well a log directory is checked, and how often it was damaged.
type Directory struct {
	Path   string `json:"path"`
	Failed bool   `json:"failed,omitempty"` // the directory is offline
	Off    bool   `json:"off,omitempty"`    // the scrubber is switched off
	// Checked is when the scrubber last ended a pass that has checked all logs. It is zero before the first one.
	Checked time.Time `json:"checked,omitzero"`
	Overdue bool      `json:"overdue,omitempty"` // the next such pass is late
	// Pass is the running pass, or else the last one. Its Began is zero if there was none.
	Pass      Scrub `json:"pass,omitzero"`
	Incidents int   `json:"incidents,omitempty"` // within IncidentMemory
}

// ShouldBeReplaced reports whether the disk is damaged again and again.
func (d Directory) ShouldBeReplaced() bool { return d.Incidents >= IncidentsToReplace }

// Scrub is the progress of a walk through the logs of one directory: through all of them, or through those of one topic.
type Scrub struct {
	Topic     string    `json:"topic,omitempty"` // "" for a pass through all logs
	Directory string    `json:"directory,omitempty"`
	Began     time.Time `json:"began"`
	Ended     time.Time `json:"ended,omitzero"` // zero while it runs
	// Partitions and Bytes are counted at the beginning. Logs grow, so DoneBytes can exceed Bytes.
	Partitions     int   `json:"partitions"`
	DonePartitions int   `json:"donePartitions"`
	Bytes          int64 `json:"bytes"`
	DoneBytes      int64 `json:"doneBytes"`
	// Error says why some records are left unchecked. Damage is no error.
	Error string `json:"error,omitempty"`
	// Blocked says that the walk cannot go on, for the reason in Error.
	Blocked bool `json:"blocked,omitempty"`
}

// Runs reports whether the walk has begun, and not ended.
func (s Scrub) Runs() bool { return !s.Began.IsZero() && s.Ended.IsZero() }

// Percent says how far the walk is. It is 100 only after the end.
func (s Scrub) Percent() int {
	if !s.Ended.IsZero() {
		return 100
	}
	share := float64(s.DonePartitions) / float64(max(s.Partitions, 1))
	if s.Bytes > 0 {
		share = float64(s.DoneBytes) / float64(s.Bytes)
	}
	return int(min(100*share, 99))
}

// The states of a check. Commands print them, so they must not change.
const (
	ScrubWaiting    = "waiting" // for the first pass
	ScrubRunning    = "running"
	ScrubDone       = "done"
	ScrubIncomplete = "incomplete" // some logs are left unchecked
	ScrubOff        = "off"
	ScrubFailed     = "failed" // the directory is offline
)

// State returns the state of the walk.
func (s Scrub) State() string {
	switch {
	case s.Began.IsZero():
		return ScrubWaiting
	case s.Runs() && !s.Blocked:
		return ScrubRunning
	case s.Error != "":
		return ScrubIncomplete
	}
	return ScrubDone
}

// State returns the state of the directory's scrubber.
func (d Directory) State() string {
	switch {
	case d.Failed:
		return ScrubFailed
	case d.Off:
		return ScrubOff
	}
	return d.Pass.State()
}
