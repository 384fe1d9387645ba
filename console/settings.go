package console

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// settings is the configuration of a topic, a group, a queue or a broker, as a page shows it.
type settings struct {
	Changed  []setting // those that are not the default
	Defaults []setting
	Mirrored mirroredTopic // empty unless the resource is a mirror's copy
}

// setting is one property.
type setting struct {
	Name   string
	Value  string
	Hidden bool   // it is a password
	Hint   string // the value in a readable unit, such as "7 days"
	Source string // where the value is set
	// Default is the value that applies if this resource does not set one itself.
	Default string
	About   string
	Edit    string // the URL of the form that changes it; "" if there is none
}

// settings returns the configuration of a resource, or nil and a note that says why it is missing.
func (r *request) settings(of admin.Resource) (*settings, []string) {
	values, err := r.configValues(of)
	if errors.Is(err, kerr.RequestTimedOut) { // show the broker's message, which gives the reason, without the resource's name
		return nil, []string{"The configuration is missing. " + sentence(strings.TrimPrefix(explainRefusal(err), of.String()+": "))}
	} else if err != nil {
		return nil, []string{"The configuration is missing: " + explain(err) + "."}
	}
	s := &settings{Mirrored: newMirroredTopic(values)}
	r.mirrored = &s.Mirrored // for the other parts of the page
	for _, name := range slices.Sorted(maps.Keys(values)) {
		c := values[name]
		one := newSetting(of, c)
		edit := address("/actions/edit-setting", nil, r.kindOf(of), of.Name, "name", name)
		// The console leaves some settings of a mirrored topic to its mirror. mayOpen checks the user's right to use the form.
		if isEditable(c) && !s.Mirrored.locks(name) && r.mayOpen(edit) {
			one.Edit = edit
		}
		if c.Source == kmsg.ConfigSourceDefaultConfig {
			s.Defaults = append(s.Defaults, one)
		} else {
			s.Changed = append(s.Changed, one)
		}
	}
	return s, nil
}

var sources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicTopicConfig:         "This topic",
	kmsg.ConfigSourceGroupConfig:                "This queue",
	kmsg.ConfigSourceDynamicBrokerConfig:        "This broker, while it runs",
	kmsg.ConfigSourceDynamicDefaultBrokerConfig: "All brokers, while they run",
	kmsg.ConfigSourceStaticBrokerConfig:         "File of the broker",
	kmsg.ConfigSourceDefaultConfig:              "Default",
}

// newSetting converts one value of a resource's configuration, and finds the default that the value overrides.
func newSetting(of admin.Resource, c admin.ConfigValue) setting {
	s := setting{
		Name:    c.Name,
		Hidden:  c.IsSensitive,
		Source:  cmp.Or(sources[c.Source], "Unknown"),
		About:   text.OrEmpty(c.Documentation),
		Default: "–",
	}
	if c.Source == kmsg.ConfigSourceGroupConfig && !groupconfig.AppliesTo(admin.ShareGroup, c.Name) {
		s.Source = "This group" // queues and other groups have the same ConfigSource, so only the setting's name tells them apart
	}
	if c.IsSensitive {
		return s
	}
	s.Value = text.OrEmpty(c.Value)
	s.Hint = hint(c.Name, s.Value)
	isInherited := of.Type != kmsg.ConfigResourceTypeBroker && !c.IsOwn(of) // a topic or group has the value from the broker
	switch {
	case c.Source == kmsg.ConfigSourceDefaultConfig || isInherited:
		s.Default = withHint(c.Name, s.Value)
	case len(c.ConfigSynonyms) > 1:
		next := c.ConfigSynonyms[1] // the synonyms are in the order of precedence, and the first is the value itself
		s.Default = withHint(next.Name, text.OrEmpty(next.Value))
		if of.Type == kmsg.ConfigResourceTypeBroker && next.Name != c.Name {
			s.Default = next.Name + "=" + s.Default // name the other setting, because it may have another unit
		}
	}
	return s
}

// isEditable reports whether the console offers to change a setting. Brokers accept new values for TLS and SASL,
// but their open listeners keep the old ones. So the console does not offer those.
func isEditable(c admin.ConfigValue) bool {
	ofListeners := strings.Contains(c.Name, "ssl.") || strings.Contains(c.Name, "sasl.") ||
		strings.HasSuffix(c.Name, "principal.builder.class")
	isRoute := strings.HasPrefix(c.Name, relayconfig.RoutePrefix) // a route's name includes a topic's name, which may contain "ssl."
	if ofListeners && !isRoute {
		return false
	}
	return !c.ReadOnly && !c.IsSensitive
}

// only keeps the settings whose name or value contains a text.
func (s *settings) only(text string) {
	text = strings.ToLower(text)
	s.keep(func(one setting) bool {
		return strings.Contains(strings.ToLower(one.Name), text) || strings.Contains(strings.ToLower(one.Value), text)
	})
}

// onlyFor keeps the settings that have an effect on groups of these types.
func (s *settings) onlyFor(groupTypes ...string) {
	s.keep(func(one setting) bool {
		return slices.ContainsFunc(groupTypes, func(groupType string) bool { return groupconfig.AppliesTo(groupType, one.Name) })
	})
}

func (s *settings) keep(wanted func(setting) bool) {
	s.Changed = lists.Filter(s.Changed, wanted)
	s.Defaults = lists.Filter(s.Defaults, wanted)
}
