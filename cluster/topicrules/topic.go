package topicrules

import (
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config/dataloss"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// Topic is what the rules need to know of a topic.
type Topic struct {
	Name       string
	Partitions int               // 0 if it is not to be judged
	Replicas   int               // the same
	Overrides  map[string]string // the settings that the topic has of its own
	Defaults   map[string]string // what it inherits from a broker; a missing value is unknown
}

// localPrefix begins the two settings for the retention of a tiered topic on the brokers' disks.
const localPrefix = "local."

// value returns the value of a subject that is in effect.
func (t Topic) value(subject string) (value string, known bool) {
	switch subject {
	case ruleconfig.Partitions:
		return strconv.Itoa(t.Partitions), t.Partitions > 0
	case ruleconfig.Replicas:
		return strconv.Itoa(t.Replicas), t.Replicas > 0
	}
	value, known = t.Overrides[subject]
	if !known {
		value, known = t.Defaults[subject]
	}
	value = strings.TrimSpace(value)
	const sameAsTotal = "-2"
	if total, isLocal := strings.CutPrefix(subject, localPrefix); isLocal && value == sameAsTotal {
		return t.value(total)
	}
	return value, known
}

// Change is a topic before and after a change. It implements dataloss.Values.
type Change struct {
	From, To Topic
}

// Changes reports whether a subject gets another value.
func (c Change) Changes(subject string) bool { return c.Before(subject) != c.After(subject) }

// Before returns the old value of a subject.
func (c Change) Before(subject string) string { return c.From.lossValue(subject) }

// After returns the new value of a subject.
func (c Change) After(subject string) string { return c.To.lossValue(subject) }

// lossValue returns a value as package dataloss takes it.
func (t Topic) lossValue(subject string) string {
	value, known := t.value(subject)
	if !known {
		return dataloss.Unknown
	}
	return strings.ToLower(value)
}
