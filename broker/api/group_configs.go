package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// maxDescribedGroups is how many groups one request can describe. Each name has all settings, also if there is
// no such group, so a few bytes of a request make kilobytes of the response.
const maxDescribedGroups = 2000

// groupDescriber describes the resources of type GROUP in one DescribeConfigs request.
type groupDescriber struct {
	reads    *configReads
	configs  GroupConfigs
	limits   *groupconfig.Broker
	settings *config.Settings

	// The first group reads these for all.
	own    map[string]zkmeta.ConfigEntry
	broker map[string][]config.Synonym // the layers of each broker property
	err    error
}

// load reads the settings of all groups in the request that the sender may describe.
func (d *groupDescriber) load(ctx context.Context, r *server.Request, req *kmsg.DescribeConfigsRequest) {
	var groups []string
	for i := range req.Resources {
		q := &req.Resources[i]
		if q.ResourceType == kmsg.ConfigResourceTypeGroupConfig && q.ResourceName != "" && r.Allows(acl.DescribeConfigs, acl.Group, q.ResourceName) {
			groups = append(groups, q.ResourceName)
		}
		if len(groups) == maxDescribedGroups {
			break
		}
	}
	slices.Sort(groups)
	groups = slices.Compact(groups)
	var found []zkmeta.ConfigEntry
	found, d.err = d.reads.read(ctx, groups, d.configs.Own)
	d.own = make(map[string]zkmeta.ConfigEntry, len(found))
	for i := range found {
		d.own[groups[i]] = found[i]
	}
	d.broker = map[string][]config.Synonym{}
	for _, e := range d.settings.DescribeBroker() {
		d.broker[e.Name] = e.Synonyms
	}
}

// entries returns the settings of one group of the request.
func (d *groupDescriber) entries(ctx context.Context, r *server.Request, req *kmsg.DescribeConfigsRequest, group string) ([]config.Entry, error) {
	if group == "" {
		return nil, invalidRequest("Group name must not be empty")
	}
	if d.own == nil {
		d.load(ctx, r, req)
	}
	if d.err != nil {
		return nil, d.err
	}
	own, loaded := d.own[group]
	if !loaded {
		return nil, invalidRequest("One request can describe at most %d groups", maxDescribedGroups)
	}
	if own.Err != nil {
		return nil, own.Err
	}
	described := d.limits.Describe(own.Values)
	entries := make([]config.Entry, len(described))
	for i, s := range described {
		e := config.Entry{Name: s.Name, Value: s.Value, Type: s.Type, Doc: s.Doc}
		if s.Own {
			e.Synonyms = []config.Synonym{{Name: s.Name, Value: s.Value, Source: kmsg.ConfigSourceGroupConfig}}
		}
		if s.Broker != "" {
			e.Synonyms = append(e.Synonyms, d.broker[s.Broker]...)
		} else {
			e.Synonyms = append(e.Synonyms, config.Synonym{Name: s.Name, Value: s.Default, Source: kmsg.ConfigSourceDefaultConfig})
		}
		e.Source = e.Synonyms[0].Source
		entries[i] = e
	}
	return entries, nil
}
