package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// maxDescribedGroups is how many groups one request can describe. The response lists all settings for each name, even if
// there is no such group. So a few bytes of a request make kilobytes of the response.
const maxDescribedGroups = 2000

// groupSettings has the data for all resources of type GROUP in one DescribeConfigs request. It is read once for the request.
type groupSettings struct {
	own map[string]zkmeta.ConfigEntry // the values that each group has set itself, by group
	// broker has the synonyms of each broker property, because many group settings take their default from one. In DescribeConfigs,
	// the "synonyms" of a setting are its values from all sources, with the one in force first.
	broker map[string][]config.Synonym
}

// readGroupSettings reads the settings of all groups in the request that the sender may describe.
func (d *describeRequest) readGroupSettings() (groupSettings, error) {
	var groups []string
	for i := range d.req.Resources {
		q := &d.req.Resources[i]
		isGroup := q.ResourceType == kmsg.ConfigResourceTypeGroupConfig && q.ResourceName != ""
		if isGroup && d.sender.Allows(acl.DescribeConfigs, acl.Group, q.ResourceName) {
			groups = append(groups, q.ResourceName)
		}
		if len(groups) == maxDescribedGroups {
			break
		}
	}
	slices.Sort(groups)
	own, err := d.reads.read(d.ctx, slices.Compact(groups), d.groups.OwnSettings)
	broker := map[string][]config.Synonym{}
	for _, e := range d.settings.DescribeBroker() {
		broker[e.Name] = e.Synonyms
	}
	return groupSettings{own, broker}, err
}

// groupEntries returns the settings of one group of the request. The caller has checked that the sender may describe it.
func (d *describeRequest) groupEntries(group string) ([]config.Entry, error) {
	if group == "" {
		return nil, invalidRequest("Group name must not be empty")
	}
	all, err := d.groupSettings()
	if err != nil {
		return nil, err
	}
	own, loaded := all.own[group]
	if !loaded { // readGroupSettings has stopped at the limit before this group
		return nil, invalidRequest("One request can describe at most %d groups", maxDescribedGroups)
	}
	if own.Err != nil {
		return nil, own.Err
	}
	described := d.groupLimits.Describe(own.Values)
	entries := make([]config.Entry, len(described))
	for i, s := range described {
		e := config.Entry{Name: s.Name, Value: s.Value, Type: s.Type, Doc: s.Doc}
		if s.Own {
			e.Synonyms = []config.Synonym{{Name: s.Name, Value: s.Value, Source: kmsg.ConfigSourceGroupConfig}}
		}
		if s.Broker != "" { // the name of the broker property that gives the default
			e.Synonyms = append(e.Synonyms, all.broker[s.Broker]...)
		} else {
			e.Synonyms = append(e.Synonyms, config.Synonym{Name: s.Name, Value: s.Default, Source: kmsg.ConfigSourceDefaultConfig})
		}
		e.Source = e.Synonyms[0].Source
		entries[i] = e
	}
	return entries, nil
}
