package topicrules

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file judges topics by the name pattern and the bounds. Each error wraps kerr.PolicyViolation, and has a text for the client.

// Violation is a value that a bound does not allow.
type Violation struct {
	Rule      string
	Subject   string
	Value     string
	Allowed   string // what the value must be, such as "at least 3" or "delete"
	IsDefault bool   // the topic inherits the value from the brokers
}

// String returns a text such as "retention.ms must be at most 1000, and not 2000".
func (v Violation) String() string {
	value := v.Value
	if v.IsDefault {
		value = "the brokers' default " + value
	}
	return fmt.Sprintf("%s must be %s, and not %.100s", v.Subject, v.Allowed, value)
}

// Violations returns all values of an existing topic that break a bound. It leaves out broken rules.
func (s *Set) Violations(t Topic) (found []Violation) {
	for _, r := range s.Covering(t.Name) {
		if r.Err == nil {
			found = append(found, r.violations(Change{To: t})...)
		}
	}
	return found
}

func (r *Rule) violations(c Change) (found []Violation) {
	for _, whole := range r.Bounds {
		value, known := c.To.value(whole.Subject)
		if !known || whole.allows(value) || !c.Changes(whole.Subject) {
			continue
		}
		// Some topics are exempt from a bound, or from a part of it.
		b := c.To.boundFor(whole)
		if b == nil || b.allows(value) {
			continue
		}
		_, isOwn := c.To.Overrides[b.Subject]
		found = append(found, Violation{
			Rule:      r.Name,
			Subject:   b.Subject,
			Value:     b.show(value),
			Allowed:   strings.TrimPrefix(b.Allowed(), "only "),
			IsDefault: !isOwn && !IsCount(b.Subject),
		})
	}
	return found
}

// CheckNew returns an error unless a topic may be created.
func (s *Set) CheckNew(t Topic) error {
	if !t.hasAllowedName(s.Names) {
		if s.NamesErr != nil {
			return refuse("No topic can be created until a setting of the brokers is corrected or removed: %v.", s.NamesErr)
		}
		return refuse("The name '%s' breaks the rule %s: it must match %s", t.Name, ruleconfig.NamePattern, s.Names.Text)
	}
	return s.CheckBounds(Change{To: t})
}

// CheckBounds returns an error if a change gives a topic a value that a bound does not allow.
func (s *Set) CheckBounds(c Change) error {
	if protocol.IsOwnTopic(c.To.Name) { // even a broken rule must not stop the brokers' own work
		return nil
	}
	var sentences []string
	for _, r := range s.Covering(c.To.Name) {
		if r.Err != nil {
			return r.refuseAsBroken(c.To.Name)
		}
		var texts []string
		for _, v := range r.violations(c) {
			texts = append(texts, v.String())
		}
		if len(texts) > 0 && len(sentences) < maxNamedRules {
			sentences = append(sentences, fmt.Sprintf("The topic '%s' would break the rule '%s': %s.", c.To.Name, r.Name, strings.Join(texts, "; ")))
		}
	}
	if len(sentences) == 0 {
		return nil
	}
	return refuse("%s", strings.Join(sentences, " "))
}

const maxNamedRules = 3

func (r *Rule) refuseAsBroken(topic string) error {
	return refuse("The rule '%.100s' has a mistake, so it refuses changes of the topic '%s'. Correct or remove it: %v.", r.Name, topic, r.Err)
}

func refuse(format string, args ...any) error {
	return apierror.New(kerr.PolicyViolation, format, args...)
}
