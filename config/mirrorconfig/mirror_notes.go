package mirrorconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A mirror's definition has only what the operator has asked for. Its notes are stored beside it, as
// gracchus.note.mirror.<name>.<key>. Their names do not begin with Prefix, because brokers of earlier releases stop a mirror that
// has an unknown key there. Those brokers store a note, and ignore it.

const notePrefix = "gracchus.note.mirror."

// The keys of the notes, each with its only value.
const (
	// RulesNote says that the mirror keeps the rules from before mirror.version 3. Its patterns select no name that begins with
	// two underscores, and its retention.ms and retention.bytes have no effect until the switch.
	RulesNote    = "rules"
	EarlierRules = "earlier"
	// ACLsNote says that a switch has removed the mirror's setting "acls", so that the source's ACLs are no longer copied.
	ACLsNote   = "acls"
	ACLsPaused = "paused"
)

// EarlierRulesText tells the user what RulesNote means.
const EarlierRulesText = "no name that begins with __ is copied, and a retention from --config applies only after the switch"

var noteValues = map[string]string{RulesNote: EarlierRules, ACLsNote: ACLsPaused}

// Note returns the name of one of a mirror's notes.
func Note(mirror, key string) string { return notePrefix + mirror + "." + key }

// IsNote reports whether a broker's setting is a note about a mirror.
func IsNote(name string) bool { return strings.HasPrefix(name, notePrefix) }

// IsRulesNote reports whether a broker's setting is the RulesNote of a mirror.
func IsRulesNote(name string) bool {
	_, key := SplitNote(name)
	return IsNote(name) && key == RulesNote
}

// SplitNote returns the two parts of a note's name.
func SplitNote(name string) (mirror, key string) {
	mirror, key, _ = strings.Cut(strings.TrimPrefix(name, notePrefix), ".")
	return mirror, key
}

func keepsEarlierRules(settings map[string]string, mirror string) bool {
	return settings[Note(mirror, RulesNote)] == EarlierRules
}

// applyNotes applies the notes to a definition that has all its settings.
func (m *Mirror) applyNotes(settings map[string]string) {
	m.ACLsPaused = !m.ACLs && settings[Note(m.Name, ACLsNote)] == ACLsPaused
	m.EarlierRules = keepsEarlierRules(settings, m.Name)
	if m.EarlierRules {
		m.Topics = m.Topics.WithoutSystemNames()
		m.Groups = m.Groups.WithoutSystemNames()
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
		if value, known := noteValues[key]; !known || after[name] != value {
			return fmt.Errorf("%s: the only notes are %s=%s and %s=%s", name, RulesNote, EarlierRules, ACLsNote, ACLsPaused)
		}
		if !isDefined(after, mirror) {
			return fmt.Errorf("%s: there is no mirror %s", name, mirror)
		}
	}
	return nil
}

// DropOutdatedNotes removes from after the notes that a change of the settings has made wrong. Brokers do that, because the
// commands of earlier releases know no notes.
func DropOutdatedNotes(before, after map[string]string) {
	mirrors := Parse(after)
	for name := range before {
		if !IsNote(name) {
			continue
		}
		mirror, key := SplitNote(name)
		// A broker of an earlier release deletes a mirror without its notes. A new mirror of that name must not inherit them.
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
