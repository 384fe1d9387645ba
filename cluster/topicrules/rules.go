package topicrules

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// MaxRules limits the rules of a cluster, because each change of a topic is compared with all of them.
const MaxRules = 1000

// Set has all rules of a cluster. It is immutable.
type Set struct {
	Rules []*Rule // sorted by name
	Names Pattern // the name pattern; its Text is "" if there is none
	// NamesErr is the mistake in the name pattern, if it has one.
	NamesErr error
}

// Rule is one rule.
type Rule struct {
	Name    string
	Topics  Pattern
	Except  Pattern
	Protect bool
	Bounds  []*Bound
	Err     error // the first mistake of a broken rule; it begins with the name of a setting
}

// Parse returns the rules in the dynamic configuration for all brokers. It ignores the other settings.
func Parse(settings map[string]string) *Set {
	s := &Set{}
	byRule := groupByRule(settings)
	for _, name := range slices.Sorted(maps.Keys(byRule)) {
		s.Rules = append(s.Rules, parseRule(name, byRule[name]))
	}
	s.Names, s.NamesErr = parseNamePattern(settings)
	return s
}

func groupByRule(settings map[string]string) map[string]map[string]string {
	byRule := map[string]map[string]string{}
	for setting, value := range settings {
		if !strings.HasPrefix(setting, ruleconfig.Prefix) {
			continue
		}
		name, key := ruleconfig.Split(setting)
		if byRule[name] == nil {
			byRule[name] = map[string]string{}
		}
		byRule[name][key] = strings.TrimSpace(value)
	}
	return byRule
}

func parseNamePattern(settings map[string]string) (Pattern, error) {
	text := strings.TrimSpace(settings[ruleconfig.NamePattern])
	if text == "" {
		return Pattern{}, nil
	}
	pattern, err := parsePattern(text)
	if err != nil {
		return pattern, fmt.Errorf("%s: %w", ruleconfig.NamePattern, err)
	}
	return pattern, nil
}

// IsEmpty reports whether the cluster has neither rules nor a name pattern.
func (s *Set) IsEmpty() bool { return len(s.Rules) == 0 && s.Names.Text == "" }

// CheckEdit returns the first mistake in a change of the dynamic configuration for all brokers. edited has the names of the settings
// that differ. CheckEdit looks only at their rules, so a broken rule does not stand in the way of others. A rule can always be removed.
func CheckEdit(before, after map[string]string, edited []string) error {
	changed := map[string]bool{}
	for _, setting := range edited {
		if _, isSet := after[setting]; isSet && ruleconfig.IsMisspelt(setting) {
			return fmt.Errorf("%.300q is no setting; write %s or %s", setting, ruleconfig.Setting("NAME", "KEY"), ruleconfig.NamePattern)
		}
		if strings.HasPrefix(setting, ruleconfig.Prefix) {
			name, _ := ruleconfig.Split(setting)
			changed[name] = true
		}
	}
	byRule := groupByRule(after)
	if n := len(byRule); n > MaxRules && n > len(groupByRule(before)) {
		return fmt.Errorf("a cluster can have %d rules, and not %d; let one pattern cover several topics", MaxRules, n)
	}
	for _, name := range slices.Sorted(maps.Keys(byRule)) {
		if !changed[name] {
			continue
		}
		if err := parseRule(name, byRule[name]).Err; err != nil {
			return err
		}
	}
	if !slices.Contains(edited, ruleconfig.NamePattern) {
		return nil
	}
	_, err := parseNamePattern(after)
	return err
}

var validName = lazyregexp.New(`^[A-Za-z0-9_-]{1,64}$`)

// parseRule parses the settings of one rule, by their keys. It goes on after a mistake, because a broken rule needs its patterns.
func parseRule(name string, values map[string]string) *Rule {
	r := &Rule{Name: name}
	fail := func(key string, err error) {
		if r.Err == nil {
			r.Err = fmt.Errorf("%.300s: %w", ruleconfig.Setting(name, key), err)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !validName().MatchString(name) {
			fail(key, errors.New("the name of a rule has 1 to 64 letters, digits, '-' and '_'"))
		}
		if err := r.set(key, values[key]); err != nil {
			fail(key, err)
		}
	}
	if _, hasPattern := values[ruleconfig.Topics]; !hasPattern {
		fail(ruleconfig.Topics, errors.New("it is missing, and each rule needs a pattern of names; to remove a rule, remove all its settings"))
	}
	return r
}

func (r *Rule) set(key, value string) (err error) {
	switch key {
	case ruleconfig.Topics:
		r.Topics, err = parsePattern(value)
	case ruleconfig.Except:
		r.Except, err = parsePattern(value)
	case ruleconfig.Protect:
		r.Protect = strings.EqualFold(value, "true")
		if !r.Protect && !strings.EqualFold(value, "false") {
			err = fmt.Errorf("it takes true or false, and not %.100q", value)
		}
	default:
		err = r.setBound(key, value)
	}
	return err
}

func (r *Rule) setBound(key, value string) error {
	subject, limit, err := splitBoundKey(key)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(r.Bounds, func(b *Bound) bool { return b.Subject == subject })
	if i < 0 {
		i = len(r.Bounds)
		r.Bounds = append(r.Bounds, &Bound{Subject: subject})
	}
	return r.Bounds[i].set(limit, value)
}

// Covers reports whether the rule applies to a topic. A broken rule without a usable pattern covers all topics.
func (r *Rule) Covers(topic string) bool {
	matches := r.Topics.expr == nil || r.Topics.Matches(topic)
	return matches && !r.Except.Matches(topic)
}

// Covers reports whether any rule covers a topic.
func (s *Set) Covers(topic string) bool {
	return slices.ContainsFunc(s.Rules, func(r *Rule) bool { return r.Covers(topic) })
}

// Covering returns the rules that cover a topic.
func (s *Set) Covering(topic string) (rules []*Rule) {
	for _, r := range s.Rules {
		if r.Covers(topic) {
			rules = append(rules, r)
		}
	}
	return rules
}
