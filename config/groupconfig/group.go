package groupconfig

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file combines the values that are set for a group itself, its "own" values, with the broker's defaults.
// All settings are listed in [table]. They are of two kinds:
//
//   - A numeric setting has the function setNumber, which stores a value in Settings. Its default, minimum and maximum come
//     from the broker (b.limits).
//   - Any other setting has the function parse, which parses and stores a value. Its default is fixed.

// Settings returns the effective settings of a group that has these values of its own.
//
// The values were checked when they were set, but the broker's bounds may have changed since.
// Numbers are therefore clamped to the bounds, and a value that does not parse is replaced by its
// default.
func (b *Broker) Settings(own map[string]string) *Settings {
	settings := &Settings{}
	for i := range table {
		b.apply(&table[i], own, settings)
	}
	for _, m := range []*Membership{&settings.Consumer, &settings.Share, &settings.Streams.Membership} {
		// After such a change of the bounds, members might expire between two heartbeats. Let them send three in each session.
		if m.HeartbeatInterval >= m.SessionTimeout {
			m.HeartbeatInterval = max(m.SessionTimeout/3, millis(1)).Truncate(millis(1))
		}
	}
	return settings
}

// apply puts the effective value of one setting into settings, and returns its text.
func (b *Broker) apply(s *setting, own map[string]string, settings *Settings) string {
	text, given := own[s.name]
	text = strings.TrimSpace(text)
	if s.isNumeric() {
		l := b.limits[s.name]
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil { // the value is not set, or is no number
			n = l.byDefault
		}
		n = l.clamp(n)
		s.setNumber(settings, n)
		return strconv.FormatInt(n, 10)
	}
	if given {
		if canonical, err := s.parse(settings, text); err == nil {
			return canonical
		}
	}
	canonical, _ := s.parse(settings, s.defaultText) // the defaults are valid
	return canonical
}

func (s *setting) isNumeric() bool { return s.setNumber != nil }

// Entry is one setting of a group as DescribeConfigs shows it.
type Entry struct {
	Name, Value string // the value is the effective one
	Type        kmsg.ConfigType
	Doc         string
	Own         bool   // the group has a value of its own
	Broker      string // the broker property that has the default; "" if the default is fixed
	Default     string // the fixed default
}

// Describe lists all settings of a group that has these values of its own, in name order.
func (b *Broker) Describe(own map[string]string) []Entry {
	entries := make([]Entry, len(table))
	for i := range table {
		s := &table[i]
		e := Entry{Name: s.name, Value: b.apply(s, own, &Settings{}), Type: s.kind, Doc: s.doc, Default: s.defaultText}
		_, e.Own = own[s.name]
		if s.isNumeric() {
			e.Broker = s.defaultProperty()
		}
		entries[i] = e
	}
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Name, b.Name) })
	return entries
}
