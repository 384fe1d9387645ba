package mirrorconfig

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A mirror's definition has only what the operator has asked for. Its notes are stored beside it, as
// gracchus.note.mirror.<name>.<key>. Their names do not begin with Prefix, because a broker stops a mirror that has an unknown key
// there. It ignores an unknown note.

const notePrefix = "gracchus.note.mirror."

// ACLsNote is the key of a note whose only value is ACLsPaused. It says that a switch has removed the mirror's setting "acls", so that
// the source's ACLs are no longer copied. The other keys are the RetentionSettings; see Mirror.MinRetention.
const (
	ACLsNote   = "acls"
	ACLsPaused = "paused"
)

// Note returns the name of one of a mirror's notes.
func Note(mirror, key string) string { return notePrefix + mirror + "." + key }

// IsNote reports whether a broker's setting is a note about a mirror.
func IsNote(name string) bool { return strings.HasPrefix(name, notePrefix) }

// SplitNote returns the two parts of a note's name.
func SplitNote(name string) (mirror, key string) {
	mirror, key, _ = strings.Cut(strings.TrimPrefix(name, notePrefix), ".")
	return mirror, key
}

// applyNotes applies the notes to a definition that has all its settings.
func (m *Mirror) applyNotes(settings map[string]string) {
	m.ACLsPaused = !m.ACLs && settings[Note(m.Name, ACLsNote)] == ACLsPaused
	m.MinRetention = map[string]int64{}
	for _, name := range RetentionSettings() {
		if limit, err := strconv.ParseInt(strings.TrimSpace(settings[Note(m.Name, name)]), 10, 64); err == nil {
			m.MinRetention[name] = limit
		}
	}
}

// CheckNotes checks the notes that a change of the settings adds. Other notes may be those of a later release.
func CheckNotes(before, after map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(after)) {
		old, had := before[name]
		if !IsNote(name) || (had && old == after[name]) {
			continue
		}
		mirror, key := SplitNote(name)
		if key != ACLsNote || after[name] != ACLsPaused {
			return fmt.Errorf("%s: the only note that a client can set is %s=%s", name, ACLsNote, ACLsPaused)
		}
		if !isDefined(after, mirror) {
			return fmt.Errorf("%s: there is no mirror %s", name, mirror)
		}
	}
	return nil
}

// DropOutdatedNotes removes from after the notes that a change of the settings has made wrong.
func DropOutdatedNotes(before, after map[string]string) {
	mirrors := Parse(after)
	for name := range before {
		if !IsNote(name) {
			continue
		}
		mirror, key := SplitNote(name)
		// Kafka can delete a mirror without its notes. A new mirror of that name must not inherit them.
		isSameMirror := isDefined(before, mirror) && isDefined(after, mirror)
		if !isSameMirror {
			delete(after, name)
		} else if key == ACLsNote && ACLMirror(mirrors, mirrors[mirror].ClusterID) != "" {
			delete(after, name)
		}
	}
}

func isDefined(settings map[string]string, mirror string) bool {
	return settings[Setting(mirror, ClusterID)] != ""
}
