package declared

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file plans the changes of the rules for topics. All rules change in one request, before any topic does. So the new rules judge
// the file's topics. Before that, the brokers could validate the topics only by the old rules, so the plan checks them itself.

// RuleChange creates, changes or removes a rule for topics, or the name pattern.
type RuleChange struct {
	Name         string // "" for the name pattern
	New, Removed bool
	Settings     Settings // with the full names of the brokers' settings
	Unprotects   string   // says which topics lose their protection from deletion; "" if none do
}

// IsNamePattern reports whether the change is about the name pattern.
func (c RuleChange) IsNamePattern() bool { return c.Name == namePatternEntry }

// creationDefaults is what a new topic gets from the controller.
type creationDefaults struct {
	partitions, replicas int
	config               map[string]string
}

// readRules reads what the plan of a file with rules needs. It leaves c.rules empty if no broker enforces rules.
func (c *Cluster) readRules(ctx context.Context, client *kgo.Client) (err error) {
	c.ruleFacts, err = admin.ReadRuleFacts(ctx, client)
	if err != nil {
		return err
	}
	enforcing := c.ruleFacts.Enforcing
	if len(enforcing) == 0 {
		return c.ruleFacts.Err
	}
	metadata, err := admin.Brokers(ctx, client)
	if err != nil {
		return err
	}
	c.ruleBroker = enforcing[0]
	if slices.Contains(enforcing, metadata.ControllerID) { // the controller creates the topics, so its defaults count
		c.ruleBroker = metadata.ControllerID
	}
	broker := client.Broker(int(c.ruleBroker))
	c.rules, err = admin.ReadRules(ctx, client, broker)
	if err != nil {
		return err
	}
	c.creationDefaults, err = readCreationDefaults(ctx, broker, c.ruleBroker)
	return err
}

func readCreationDefaults(ctx context.Context, broker kmsg.Requestor, id int32) (d creationDefaults, err error) {
	described, err := admin.BrokerSettings(ctx, broker, id)
	if err != nil {
		return d, err
	}
	inherited := map[string]string{}
	for _, c := range described {
		switch {
		case c.Value == nil:
		case c.Name == "num.partitions":
			d.partitions, _ = strconv.Atoi(*c.Value)
		case c.Name == "default.replication.factor":
			d.replicas, _ = strconv.Atoi(*c.Value)
		case config.IsTopicDefault(c.Name):
			inherited[c.Name] = *c.Value
		}
	}
	d.config, err = config.TopicDefaults(inherited)
	return d, err
}

// readRulesForExport treats rules that the brokers hide as a warning.
func (c *Cluster) readRulesForExport(ctx context.Context, client *kgo.Client) (err error) {
	c.rules, err = admin.ReadRules(ctx, client, client)
	if errors.Is(err, admin.ErrRulesHidden) {
		c.hiddenRules = err
		return nil
	}
	return err
}

// planRules plans the changes of the rules. The changes of topics must be planned already.
func (p *planner) planRules() {
	if len(p.file.rules) == 0 {
		return
	}
	facts := p.cluster.ruleFacts
	if len(facts.Enforcing) == 0 {
		p.refuse(p.file.firstRuleLine(), "no broker of this cluster enforces rules for topics, which need Gracchus; "+
			"remove %s and %s from the file", rulesKey, NamePatternKey)
		return
	}
	p.Warnings = append(p.Warnings, facts.Warnings()...)
	p.RuleBroker = p.cluster.ruleBroker
	before := p.cluster.rules
	present := settingsByRule(before.Settings)
	afterSettings := merged(before.Settings, nil)
	for name, rule := range sorted(p.file.rules) {
		change := RuleChange{Name: name, New: len(present[name]) == 0, Removed: len(rule.settings) == 0}
		change.Settings = compareRule(present[name], rule.settings)
		if len(change.Settings) == 0 {
			continue
		}
		p.Rules = append(p.Rules, change)
		for setting := range present[name] {
			delete(afterSettings, setting)
		}
		maps.Copy(afterSettings, rule.settings)
	}
	if len(p.Rules) == 0 {
		return
	}
	after := topicrules.Parse(afterSettings)
	ended := facts.EndedProtection(before.Set, after)
	for i, change := range p.Rules {
		p.Rules[i].Unprotects = ended[change.Name]
	}
	p.judgeTopics(after)
}

func (f *File) firstRuleLine() (first int) {
	for _, rule := range f.rules {
		if first == 0 || rule.line < first {
			first = rule.line
		}
	}
	return first
}

// settingsByRule groups the settings of rules as [File] does.
func settingsByRule(settings map[string]string) map[string]map[string]string {
	byRule := map[string]map[string]string{}
	for setting, value := range settings {
		name, _ := ruleconfig.Split(setting)
		if setting == ruleconfig.NamePattern {
			name = namePatternEntry
		} else if name == namePatternEntry { // a broken rule without a name
			continue
		}
		if byRule[name] == nil {
			byRule[name] = map[string]string{}
		}
		byRule[name][setting] = value
	}
	return byRule
}

func compareRule(present, wanted map[string]string) (changes Settings) {
	for setting := range sorted(merged(present, wanted)) {
		c := SettingChange{Name: setting}
		if value, isSet := present[setting]; isSet {
			c.Before = new(plainRuleValue(setting, value))
		}
		if value, isWanted := wanted[setting]; isWanted {
			c.After = &value
		}
		if c.Before == nil || c.After == nil || *c.Before != *c.After {
			changes = append(changes, c)
		}
	}
	return changes
}

// judgeTopics refuses the changes of topics that the new rules forbid.
func (p *planner) judgeTopics(rules *topicrules.Set) {
	refuse := func(topic string, err error) {
		if err != nil { // a topic that the file only implies has no line
			p.refuse(cmp.Or(p.wanted[topic].line, p.file.firstRuleLine()), "%s", strings.TrimSuffix(err.Error(), "."))
		}
	}
	defaults := p.cluster.creationDefaults
	for _, t := range p.NewTopics {
		refuse(t.Name, rules.CheckNew(topicrules.Topic{
			Name:       t.Name,
			Partitions: cmp.Or(t.Partitions, defaults.partitions),
			Replicas:   cmp.Or(t.Replicas, defaults.replicas),
			Overrides:  p.wanted[t.Name].config,
			Defaults:   defaults.config,
		}))
	}
	for _, t := range p.Topics {
		from := p.cluster.topics[t.Name].config.RuleTopic(t.Name)
		from.Partitions = t.PartitionsBefore
		from.Defaults = defaults.config
		to := from
		to.Partitions = t.Partitions
		to.Overrides = t.Settings.Change(admin.TopicResource(t.Name)).AppliedTo(from.Overrides)
		change := topicrules.Change{From: from, To: to}
		refuse(t.Name, rules.CheckBounds(change))
		if protector := rules.Protector(t.Name); protector != nil && change.Loss() != "" {
			refuse(t.Name, protector.Refuse(t.Name, change.Loss()))
		}
	}
}

// RuleSettings returns the changes of all rules.
func RuleSettings(changes []RuleChange) (all Settings) {
	for _, c := range changes {
		all = append(all, c.Settings...)
	}
	return all
}

// Unprotecting names the rules whose change can end a protection.
func (p *Plan) Unprotecting() (names []string) {
	for _, c := range p.Rules {
		if c.Unprotects != "" {
			names = append(names, c.Name)
		}
	}
	return names
}

// ReplacesRuleOf reports whether the plan changes a present rule that applies to a topic. The brokers may then refuse a change of
// the topic that they will accept after the rules have changed.
func (p *Plan) ReplacesRuleOf(topic string) bool {
	before := p.cluster.rules
	return slices.ContainsFunc(p.Rules, func(c RuleChange) bool {
		if c.IsNamePattern() {
			_, exists := p.cluster.topics[topic]
			return !c.New && !exists && !before.Names.Matches(topic)
		}
		i, found := slices.BinarySearchFunc(before.Rules, c.Name, func(r *topicrules.Rule, name string) int { return cmp.Compare(r.Name, name) })
		return found && before.Rules[i].Covers(topic)
	})
}

// rulesCheck looks for the new settings of rules. A broker that knows no rules shows only their names.
func rulesCheck(changes Settings) admin.BrokerCheck {
	return admin.BrokerCheck{Entries: len(changes), Lacks: func(ctx context.Context, broker kmsg.Requestor) (string, error) {
		shown, err := admin.AllBrokers.Describe(ctx, broker)
		if err != nil {
			return "", err
		}
		for _, s := range changes {
			v, isSet := shown[s.Name]
			isShown := !isSet
			if s.After != nil {
				isShown = isSet && (v.IsSensitive || text.OrEmpty(v.Value) == *s.After)
			}
			if !isShown {
				return "the change of " + s.Name, nil
			}
		}
		return "", nil
	}}
}
