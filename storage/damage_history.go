package storage

import (
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

const (
	maxIncidents  = 100
	maxDamageText = 1000 // the length of a reason or a detail in the history

	// One event can damage many files, and the scrubber may need days to find them all. So later damage begins a new incident only if
	// the scrubber has checked its log or directory since the last incident began. These two bound the length of an incident anyway.
	shortestIncident = time.Minute
	longestIncident  = 7 * 24 * time.Hour
)

// damageHistory has the recent damage of one log directory, and counts its incidents. An incident is one event that damages files,
// however many. Any goroutine may use it.
type damageHistory struct {
	mu    sync.Mutex // never held while the disk or a log is used
	saved savedHistory
}

// savedHistory is the part of the scrubFile that has the history.
type savedHistory struct {
	// Entries are in the order of their last change. They include open damage, which is no new incident when it is found again
	// after a restart.
	Entries   []replicastatus.Damage `json:"damage,omitempty"`
	Incidents []time.Time            `json:"incidents,omitempty"` // when each was first noticed, the oldest first
}

// add records damage or its new state. lastIntact is the last time at which the scrubber knew all damage of that log or directory. add
// returns the number of recent incidents.
func (h *damageHistory) add(damage replicastatus.Damage, lastIntact time.Time) (incidents int, isNewIncident bool) {
	damage.Reason = text.Truncate(damage.Reason, maxDamageText)
	damage.Detail = text.Truncate(damage.Detail, maxDamageText)
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.saved
	s.expire()
	before := len(s.Entries)
	s.Entries = slices.DeleteFunc(s.Entries, func(old replicastatus.Damage) bool { return continues(old, damage) })
	wasKnown := len(s.Entries) < before
	s.Entries = append(s.Entries, damage)
	isNewIncident = !wasKnown && s.beginsIncident(damage.Found, lastIntact)
	if isNewIncident {
		s.Incidents = append(s.Incidents, damage.Found)
	}
	s.limit()
	return len(s.Incidents), isNewIncident
}

// continues reports whether next is a later report about the open damage old.
func continues(old, next replicastatus.Damage) bool {
	if old.State.Ended() || old.Topic != next.Topic || old.Partition != next.Partition {
		return false
	}
	overlaps := old.From < next.To && next.From < old.To
	return overlaps || (old.File == next.File && old.From == next.From)
}

func (s *savedHistory) beginsIncident(found, lastIntact time.Time) bool {
	if len(s.Incidents) == 0 {
		return true
	}
	last := s.Incidents[len(s.Incidents)-1]
	age := found.Sub(last)
	wasIntactSince := lastIntact.After(last) && !lastIntact.After(found)
	return age >= longestIncident || (age >= shortestIncident && wasIntactSince)
}

// expire forgets what is too old. A time far in the future, from a wrong clock, would otherwise stay for ever.
func (s *savedHistory) expire() {
	isOld := func(at time.Time) bool { return time.Since(at).Abs() > replicastatus.IncidentMemory }
	s.Incidents = slices.DeleteFunc(s.Incidents, isOld)
	s.Entries = slices.DeleteFunc(s.Entries, func(d replicastatus.Damage) bool { return d.State.Ended() && isOld(d.Found) })
}

func (s *savedHistory) limit() {
	s.Entries = slices.Delete(s.Entries, 0, max(len(s.Entries)-replicastatus.DamageMemory, 0))
	s.Incidents = slices.Delete(s.Incidents, 0, max(len(s.Incidents)-maxIncidents, 0))
}

func (h *damageHistory) snapshot() savedHistory {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.saved.expire()
	return savedHistory{Entries: slices.Clone(h.saved.Entries), Incidents: slices.Clone(h.saved.Incidents)}
}

func (h *damageHistory) list(match func(replicastatus.Damage) bool) []replicastatus.Damage {
	return slices.DeleteFunc(h.snapshot().Entries, func(d replicastatus.Damage) bool { return !match(d) })
}

// restore takes the history from before the broker's start. It is called before any damage is noted.
func (h *damageHistory) restore(saved savedHistory) {
	// The start checks the directory's own files again, and reports those that are still damaged.
	saved.Entries = slices.DeleteFunc(saved.Entries, func(d replicastatus.Damage) bool { return d.Topic == "" && !d.State.Ended() })
	saved.limit()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.saved = saved
}
