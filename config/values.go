package config

import (
	"maps"
	"math"
	"strconv"
	"strings"
	"time"
)

// values has the canonical texts of parsed properties, by name. Properties without a value are
// absent.
type values map[string]string

// parseAll parses every property of the table. A property that is not in raw gets its default.
// parseAll stops at the first wrong value.
func (t table) parseAll(raw map[string]string) (values, *invalidValue) {
	v := make(values, len(t.rows))
	for i := range t.rows {
		p := &t.rows[i]
		given, ok := raw[p.name]
		if !ok {
			if p.value == null {
				continue
			}
			given = p.value
		}
		text, invalid := p.parse(given)
		if invalid != nil {
			return nil, invalid
		}
		v[p.name] = text
	}
	return v, nil
}

// lookup is like the getter string, but also reports whether the property has a value.
func (v values) lookup(name string) (string, bool) {
	text, ok := v[name]
	return text, ok
}

// The getters below return no error. Use them only for a property that has a value of the getter's type: parseAll has
// checked the type, and a default ensures a value. The panic in int64 reports a mistake of the programmer.

func (v values) string(name string) string { return v[name] }

func (v values) bool(name string) bool { return v[name] == "true" }

func (v values) int64(name string) int64 {
	n, err := strconv.ParseInt(v[name], 10, 64)
	if err != nil {
		panic("config: " + name + " is no number in the table: " + err.Error())
	}
	return n
}

func (v values) int32(name string) int32 { return int32(v.int64(name)) }

func (v values) int16(name string) int16 { return int16(v.int64(name)) }

func (v values) float64(name string) float64 {
	f, _ := parseDouble(v[name])
	return f
}

func (v values) list(name string) []string { return splitNonEmpty(v[name]) }

// millis returns a time in milliseconds as a duration. Longer times than a duration can hold become
// the longest duration, 292 years.
func (v values) millis(name string) time.Duration { return v.duration(name, time.Millisecond) }

// seconds is like millis, for a time in seconds.
func (v values) seconds(name string) time.Duration { return v.duration(name, time.Second) }

// minutes is like millis, for a time in minutes.
func (v values) minutes(name string) time.Duration { return v.duration(name, time.Minute) }

func (v values) duration(name string, unit time.Duration) time.Duration {
	return duration(v.int64(name), unit)
}

// duration returns n units, or the longest duration if that is too long.
func duration(n int64, unit time.Duration) time.Duration {
	if n > math.MaxInt64/int64(unit) {
		return math.MaxInt64
	}
	return time.Duration(n) * unit
}

// synonyms lists the properties for the same setting, strongest first. It includes name.
func synonyms(name string) []string {
	switch name {
	case "log.roll.ms", "log.roll.hours":
		return []string{"log.roll.ms", "log.roll.hours"}
	case "log.roll.jitter.ms", "log.roll.jitter.hours":
		return []string{"log.roll.jitter.ms", "log.roll.jitter.hours"}
	case "log.flush.interval.ms":
		// This property falls back to log.flush.scheduler.interval.ms. That one is also a setting of its own, so it has no case here.
		return []string{"log.flush.interval.ms", "log.flush.scheduler.interval.ms"}
	case "log.retention.ms", "log.retention.minutes", "log.retention.hours":
		return []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}
	}
	return []string{name}
}

// listenerOverride returns the <property> of a name "listener.name.<listener>.<property>", which sets that
// property for one listener. ok is false for other names.
func listenerOverride(name string) (base string, ok bool) {
	rest, ok := strings.CutPrefix(name, "listener.name.")
	if !ok {
		return "", false
	}
	_, base, ok = strings.Cut(rest, ".")
	return base, ok
}

// override copies the properties in stronger to base. It first removes their synonyms from base:
// log.retention.hours, set while the broker runs, must win over log.retention.ms in the file.
func override(base, stronger map[string]string) {
	for name := range stronger {
		for _, s := range synonyms(name) {
			delete(base, s)
		}
	}
	maps.Copy(base, stronger)
}
