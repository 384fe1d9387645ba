package config

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// This file describes the configuration for DescribeConfigs.

// Entry is one property as DescribeConfigs shows it.
type Entry struct {
	Name      string
	Value     string // not meaningful when Null
	Null      bool   // the property has no value, or is sensitive
	Source    kmsg.ConfigSource
	IsDefault bool // version 0 has this instead of Source
	ReadOnly  bool
	Sensitive bool
	Type      kmsg.ConfigType // 0: Kafka has no such property
	Doc       string
	Synonyms  []Synonym // all layers that have a value, the effective one first
}

// DescribeTopic lists all topic properties in name order, for a topic with these overrides.
func (s *Settings) DescribeTopic(overrides map[string]string) []Entry {
	return s.DescribeTopicProperties(overrides, nil)
}

// DescribeTopicProperties is DescribeTopic for the properties with these names. Without names, it lists all.
func (s *Settings) DescribeTopicProperties(overrides map[string]string, names []string) []Entry {
	l := s.layers.Load()
	v := topicValues(l.values, overrides)
	entries := make([]Entry, 0, cmp.Or(len(names), len(topicTable.rows)))
	for i := range topicTable.rows {
		p := &topicTable.rows[i]
		if len(names) > 0 && !slices.Contains(names, p.name) {
			continue
		}
		// An internal property is shown only if the topic sets it, or the caller asks for it by name.
		if _, own := overrides[p.name]; p.internal && !own && len(names) == 0 {
			continue
		}
		e := Entry{
			Name:   p.name,
			Value:  v[p.name],
			Type:   kmsg.ConfigType(p.kind),
			Doc:    p.documentation(),
			Source: kmsg.ConfigSourceDefaultConfig,
		}
		if _, own := overrides[p.name]; own {
			e.Synonyms = append(e.Synonyms, Synonym{Name: p.name, Value: e.Value, Source: kmsg.ConfigSourceDynamicTopicConfig})
		}
		if defaultProperty := p.broker; defaultProperty != "" { // the broker property that gives the default
			const sensitive = false
			e.Synonyms = append(e.Synonyms, l.synonymsOf(defaultProperty, sensitive)...)
		}
		entries = append(entries, e.finish())
	}
	// Gracchus's own settings of relay topics and mirrored topics are not in the table.
	entries = append(entries, describeRelay(overrides, names)...)
	entries = append(entries, describeMirror(overrides, names)...)
	slices.SortFunc(entries, byName)
	return entries
}

// DescribeBroker lists every broker property in name order. Like Kafka, it also lists unknown
// properties that were given.
func (s *Settings) DescribeBroker() []Entry {
	l := s.layers.Load()
	shown := map[string]bool{}
	for i := range brokerTable.rows {
		// Internal and unlisted properties are shown only if they are set; the next loop adds those. An "unlisted" property,
		// such as super.users, is one that Kafka reads, but describes like an unknown one.
		if !brokerTable.rows[i].internal && !brokerTable.rows[i].unlisted {
			shown[brokerTable.rows[i].name] = true
		}
	}
	for _, layer := range []map[string]string{l.static, l.cluster, l.broker} {
		for name := range layer {
			shown[name] = true
		}
	}
	entries := make([]Entry, 0, len(shown))
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		entries = append(entries, l.describe(name))
	}
	return entries
}

// DescribeClusterDefaults lists the properties that are set in the cluster-wide dynamic layer.
func (s *Settings) DescribeClusterDefaults() []Entry {
	l := s.layers.Load()
	var entries []Entry
	for _, name := range slices.Sorted(maps.Keys(l.cluster)) {
		e := l.describe(name)
		e.Value = l.cluster[name]
		e.Null = e.Sensitive
		e.Synonyms = []Synonym{{Name: name, Value: e.Value, Null: e.Sensitive, Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig}}
		entries = append(entries, e.finish())
	}
	return entries
}

func (l *layers) describe(name string) Entry {
	p, isReadOnly := l.describedAs(name)
	e := Entry{Name: name, Source: kmsg.ConfigSourceDefaultConfig, ReadOnly: isReadOnly}
	if p == nil { // an unknown property may be a secret
		e.Sensitive = true
	} else {
		e.Type = kmsg.ConfigType(p.kind)
		e.Doc = p.documentation()
		e.Sensitive = p.kind == kindPassword
	}
	if e.Sensitive {
		e.Null = true
	} else if text, known := l.values.lookup(name); known {
		e.Value = text
	} else if raw, given := l.rawValue(name); given && brokerTable.byName[name] == nil {
		e.Value = raw // not parsed, because it is outside brokerTable: a property of one listener, of a mirror, or of dynamicOnly
	} else {
		e.Null = true
	}
	e.Synonyms = l.synonymsOf(name, e.Sensitive)
	return e.finish()
}

// describedAs returns the definition that DescribeConfigs shows for a property, or nil if it is unknown. As in Kafka, an unlisted
// property counts as unknown.
func (l *layers) describedAs(name string) (p *property, isReadOnly bool) {
	if listed := brokerTable.byName[name]; listed != nil && !listed.unlisted {
		return listed, listed.mode == readOnly
	}
	if base, ok := listenerOverride(name); ok && brokerTable.byName[base] != nil { // listener.name.<listener>.<base>
		return brokerTable.byName[base], true
	}
	if _, isOfMirror := l.current.Mirrors[name]; isOfMirror {
		return mirrorProperty(name), true
	}
	if _, isForAll := l.cluster[name]; isForAll && ruleconfig.IsSetting(name) {
		return &topicRuleProperty, false
	}
	return dynamicOnly.byName[name], true // a property that cannot be set in the file, or nil
}

func byName(a, b Entry) int { return cmp.Compare(a.Name, b.Name) }
