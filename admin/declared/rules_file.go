package declared

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file reads and exports the rules for topics. A rule in the file stands for some settings of all brokers: "replicas: {min: 3}"
// in the rule prod is gracchus.topic.rule.prod.replicas.min=3. Package topicrules finds the mistakes.

// The keys of the file for the rules, and for the pattern of new names.
const (
	rulesKey       = "rules"
	NamePatternKey = "topicNamePattern"
)

// namePatternEntry is the name under which the name pattern stands among the rules. No rule in a file can have it.
const namePatternEntry = ""

// topicRule is a rule for topics, or the name pattern: the regular expression that the names of new topics must match.
type topicRule struct {
	line     int
	settings map[string]string // by their full names; empty if the file removes the rule
}

// ruleReader reads one rule.
type ruleReader struct {
	*reader
	name     string
	settings map[string]string
	nodes    map[string]*yaml.Node // the place of each setting
}

func (r *reader) topicRules(section, namePattern *yaml.Node) {
	count := 0
	for _, e := range r.entries(section, rulesKey) {
		rule := r.topicRule(e)
		r.file.rules[e.key.Value] = rule
		if len(rule.settings) > 0 {
			count++
		}
		if count > topicrules.MaxRules {
			r.fail(e.key, "a cluster can have %d rules; let one pattern cover several topics", topicrules.MaxRules)
			break
		}
	}
	if namePattern == nil {
		return
	}
	rule := topicRule{line: namePattern.Line}
	if pattern, _ := r.pattern(namePattern, NamePatternKey); pattern != "" {
		rule.settings = map[string]string{ruleconfig.NamePattern: pattern}
	}
	if err := checkRule(rule.settings); err != nil {
		r.fail(namePattern, "%s%s", NamePatternKey, strings.TrimPrefix(err.Error(), ruleconfig.NamePattern))
	}
	r.file.rules[namePatternEntry] = rule
}

func checkRule(settings map[string]string) error {
	return topicrules.CheckEdit(nil, settings, slices.Collect(maps.Keys(settings)))
}

func (r *reader) pattern(n *yaml.Node, what string) (pattern string, ok bool) {
	if n.Kind != yaml.ScalarNode || isNull(n) { // without quotes, YAML reads [a-z] as a list
		r.wrongType(n, what, "one regular expression in quotes, such as 'orders|payments-.*'")
		return "", false
	}
	return strings.TrimSpace(n.Value), true
}

func (r *reader) topicRule(e entry) topicRule {
	rr := ruleReader{reader: r, name: e.key.Value, settings: map[string]string{}, nodes: map[string]*yaml.Node{}}
	errorsBefore := len(r.errs)
	switch {
	case strings.Contains(rr.name, "."):
		r.fail(e.key, "the name of the rule %.100q has a dot; use letters, digits, '-' and '_'", rr.name)
	case isNull(e.value): // a wrong indentation must not remove a rule
		r.fail(e.key, "rule %.100s is empty; give it the key topics, or write {} to remove it", rr.name)
	default:
		rr.read(e.value)
	}
	isReadWhole := len(r.errs) == errorsBefore
	if err := checkRule(rr.settings); err != nil && isReadWhole {
		// The error begins with the name of the setting. Use it to report the line of that setting.
		setting, _, _ := strings.Cut(err.Error(), ": ")
		place := rr.nodes[setting]
		if place == nil {
			place = e.key
		}
		r.fail(place, "rule %.100s: %s", rr.name, strings.TrimPrefix(err.Error(), ruleconfig.Setting(rr.name, "")))
	}
	return topicRule{line: e.key.Line, settings: rr.settings}
}

func (r ruleReader) read(n *yaml.Node) {
	const configKey = "config"
	fields := r.fields(n, "rule "+r.name,
		ruleconfig.Topics, ruleconfig.Except, ruleconfig.Protect, ruleconfig.Partitions, ruleconfig.Replicas, configKey)
	for key, value := range sorted(fields) {
		switch key {
		case ruleconfig.Topics, ruleconfig.Except:
			pattern, _ := r.pattern(value, key)
			r.set(key, value, pattern)
		case ruleconfig.Protect:
			r.set(key, value, strconv.FormatBool(r.flag(value, key)))
		case ruleconfig.Partitions, ruleconfig.Replicas:
			r.bound(key, value, ruleconfig.Min, ruleconfig.Max)
		case configKey:
			for _, e := range r.entries(value, configKey) {
				r.bound(ruleconfig.ConfigPrefix+e.key.Value, e.value, ruleconfig.Min, ruleconfig.Max, ruleconfig.Values)
			}
		}
	}
}

// bound reads a map such as {min: 1d, max: 30d}.
func (r ruleReader) bound(subject string, n *yaml.Node, limits ...string) {
	if n.Kind != yaml.MappingNode || len(n.Content) == 0 {
		r.wrongType(n, subject, "a map with one or more of the keys "+strings.Join(limits, ", "))
		return
	}
	for limit, value := range sorted(r.fields(n, subject, limits...)) {
		key := subject + "." + limit
		nodes := []*yaml.Node{value}
		if limit == ruleconfig.Values {
			nodes = itemsOf(value)
		}
		var items []string
		for _, node := range nodes {
			item, _ := r.text(node, key)
			items = append(items, item)
		}
		r.set(key, value, strings.Join(items, ","))
	}
}

func (r ruleReader) set(key string, n *yaml.Node, written string) {
	setting := ruleconfig.Setting(r.name, key)
	if _, err := admin.ParseValue(setting, written); err != nil {
		r.fail(n, "%s takes %s, not %.100q", key, admin.ValueHelp(setting), written)
	}
	r.settings[setting] = plainRuleValue(setting, written)
	r.nodes[setting] = n
}

// plainRuleValue returns one spelling for the values of a rule's setting that mean the same.
func plainRuleValue(setting, value string) string {
	value = strings.TrimSpace(value)
	if parsed, err := admin.ParseValue(setting, value); err == nil {
		value = parsed
	}
	_, key := ruleconfig.Split(setting)
	switch {
	case key == ruleconfig.Protect:
		return strings.ToLower(value)
	case strings.HasSuffix(key, "."+ruleconfig.Values):
		return strings.Join(lists.Map(strings.Split(value, ","), strings.TrimSpace), ",")
	}
	return value
}

// addRules adds the name pattern and the rules. A file cannot declare one that has a mistake.
func (e *exporter) addRules(c *Cluster) {
	rules := c.rules
	if c.hiddenRules != nil {
		e.warnings = append(e.warnings, "the file lacks the rules: "+c.hiddenRules.Error())
	}
	if rules.NamesErr != nil {
		e.warnings = append(e.warnings, "the file lacks "+NamePatternKey+", which has a mistake: "+rules.NamesErr.Error())
	} else if rules.Names.Text != "" {
		put(e.next(yaml.MappingNode), NamePatternKey, newText(rules.Names.Text))
	}
	for _, r := range rules.Rules {
		if r.Err != nil {
			e.warnings = append(e.warnings, "the file lacks a rule that has a mistake: "+r.Err.Error())
		} else {
			e.addEntry(rulesKey, r.Name, exportTopicRule(r, rules.Settings))
		}
	}
}

func exportTopicRule(r *topicrules.Rule, settings map[string]string) *yaml.Node {
	n := newMap()
	put(n, ruleconfig.Topics, newText(r.Topics.Text))
	if r.Except.Text != "" {
		put(n, ruleconfig.Except, newText(r.Except.Text))
	}
	if _, isSet := settings[ruleconfig.Setting(r.Name, ruleconfig.Protect)]; isSet {
		put(n, ruleconfig.Protect, newValue(strconv.FormatBool(r.Protect)))
	}
	config := newMap()
	for _, b := range r.Bounds {
		limits := newMap()
		limits.Style = yaml.FlowStyle
		if b.Min != "" {
			put(limits, ruleconfig.Min, newValue(b.Min))
		}
		if b.Max != "" {
			put(limits, ruleconfig.Max, newValue(b.Max))
		}
		putUnlessEmpty(limits, ruleconfig.Values, newWords(b.Values))
		if topicrules.IsCount(b.Subject) {
			put(n, b.Subject, limits)
		} else {
			put(config, b.Subject, limits)
		}
	}
	putUnlessEmpty(n, "config", config)
	return n
}

// warnOfViolations names the exported topics that a cluster with these rules would not create.
func (e *exporter) warnOfViolations(c *Cluster) {
	var refused []string
	for name, present := range sorted(c.topics) {
		t := topicrules.Topic{Name: name, Partitions: present.partitions, Replicas: present.replicas, Overrides: ownValues(present.config)}
		if c.rules.CheckNew(t) != nil {
			refused = append(refused, name)
		}
	}
	if len(refused) > 0 {
		e.warnings = append(e.warnings, "the rules forbid the creation of "+text.List(refused, maxNames)+
			"; on another cluster, apply the file without the rules first")
	}
}
