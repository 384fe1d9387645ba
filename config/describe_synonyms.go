package config

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Synonym is the value that one layer gives a property, under the property's name or an equivalent one.
type Synonym struct {
	Name   string
	Value  string
	Null   bool
	Source kmsg.ConfigSource
}

// synonymsOf lists the values of a broker property and of its synonyms in all layers, strongest
// first. As in Kafka, the list begins at the strongest value under the property's own name. For example, if the file sets both
// log.retention.ms and log.retention.hours, the list for log.retention.hours lacks the stronger log.retention.ms.
func (l *layers) synonymsOf(name string, sensitive bool) []Synonym {
	// l.lowered has the defaults that were lowered for a small cluster. They must not look like the operator's choice, which would stay
	// when the cluster grows.
	if value := l.static[name]; slices.Contains(l.lowered, name+"="+value) {
		return []Synonym{{Name: name, Value: value, Source: kmsg.ConfigSourceDefaultConfig}}
	}
	all := synonyms(name)
	if base, ok := listenerOverride(name); ok {
		all = []string{name, base}
	}
	var found []Synonym
	add := func(layer map[string]string, source kmsg.ConfigSource) {
		for _, synonym := range all {
			if value, ok := layer[synonym]; ok {
				found = append(found, Synonym{Name: synonym, Value: value, Null: sensitive, Source: source})
			}
		}
	}
	add(l.broker, kmsg.ConfigSourceDynamicBrokerConfig)
	add(l.cluster, kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	add(l.static, kmsg.ConfigSourceStaticBrokerConfig)
	for _, synonym := range all {
		if p := brokerTable.byName[synonym]; p != nil && p.value != null && !p.unlisted { // it has a default
			found = append(found, Synonym{Name: synonym, Value: p.value, Null: sensitive, Source: kmsg.ConfigSourceDefaultConfig})
		}
	}
	first := slices.IndexFunc(found, func(s Synonym) bool { return s.Name == name })
	if first < 0 {
		return nil
	}
	return found[first:]
}

// rawValue returns the text that is set under exactly this name, from the strongest layer that has one.
func (l *layers) rawValue(name string) (string, bool) {
	for _, layer := range []map[string]string{l.broker, l.cluster, l.static} {
		if value, ok := layer[name]; ok {
			return value, true
		}
	}
	return "", false
}

// finish sets Source and IsDefault from the synonyms.
func (e Entry) finish() Entry {
	if len(e.Synonyms) > 0 {
		e.Source = e.Synonyms[0].Source
	}
	e.IsDefault = e.Source == kmsg.ConfigSourceDefaultConfig
	return e
}
