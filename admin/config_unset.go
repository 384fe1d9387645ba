package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// UselessDeletions returns warnings, by name, about the settings in c.Remove that are unset already. It changes nothing. A setting is
// unset if the resource has no value of its own. Brokers accept such a deletion silently, so a misspelt name would go unnoticed. s has
// the resource's present settings. Log levels are not checked.
func (c ConfigChange) UselessDeletions(s ConfigState) map[string]string {
	if s.Err != nil || s.Values == nil { // the present settings are unknown
		return nil
	}
	if c.Resource.Type == kmsg.ConfigResourceTypeBrokerLogger {
		return nil
	}
	own := slices.Collect(maps.Keys(s.Values.Own(c.Resource))) // the settings that are set for this very resource
	known := slices.Collect(maps.Keys(s.Values))               // also those that it inherits
	warnings := unsetWarnings(c.Resource, c.Remove, own, known)
	for name := range warnings {
		if s.Values[name].Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
			warnings[name] += "; its value is set for all brokers"
		}
	}
	return warnings
}

// UselessDeletions returns warnings, by name, about the quotas in remove that are unset already. It returns nil if it cannot read
// the quotas.
func (e QuotaEntity) UselessDeletions(ctx context.Context, cl kmsg.Requestor, remove []string) map[string]string {
	if len(remove) == 0 {
		return nil
	}
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	var components []kmsg.DescribeClientQuotasRequestComponent
	for kind, name := range e { // such as "user" and "alice"; the name "" stands for the default
		component := kmsg.DescribeClientQuotasRequestComponent{EntityType: kind, MatchType: kmsg.QuotasMatchTypeDefault}
		if name != "" {
			component.MatchType = kmsg.QuotasMatchTypeExact
			component.Match = &name
		}
		components = append(components, component)
	}
	found, err := FindQuotas(ctx, cl, components...)
	if err != nil {
		return nil
	}
	var own []string
	for _, q := range found {
		if maps.Equal(q.Entity, e) { // the filter can also match longer entities, such as this user with a client id
			own = slices.Collect(maps.Keys(q.Values))
		}
	}
	return unsetWarnings(e, remove, own, e.QuotaNames())
}

// unsetWarnings returns a warning for each name in remove that is not in own. own has the settings that are set for the resource,
// and known has all valid names. If the name is not in known either, the warning suggests a similar name.
func unsetWarnings(of fmt.Stringer, remove, own, known []string) map[string]string {
	warnings := map[string]string{}
	for _, name := range remove {
		if slices.Contains(own, name) {
			continue
		}
		warnings[name] = fmt.Sprintf("%s is not set for %s, so its deletion changes nothing", name, of)
		if slices.Contains(known, name) {
			continue
		}
		meant := properties.Nearest(name, own)
		if meant == "" {
			meant = properties.Nearest(name, known)
		}
		if meant != "" {
			warnings[name] += "; you probably mean " + meant
		}
	}
	return warnings
}
