package api

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/internal/faults"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/losses"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglevel"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// describeConfigs handles DescribeConfigs requests. Besides the settings of a resource, a request can ask for reports (see
// reports.go).
//
// This file has three types, each of which embeds the one before: describeConfigs has what all requests share, describeRequest adds
// one request, and describedResource adds one resource of that request.
type describeConfigs struct {
	audit       auditor
	brokerID    int32
	view        *cluster.View
	settings    *config.Settings
	topics      Topics
	groups      GroupConfigs
	groupLimits *groupconfig.Broker
	levels      *loglevel.Levels
	store       *storage.Store
	codes       errorCodes

	zooKeeperLost func() bool             // reports whether ZooKeeper is unreachable
	readSlots     *budget.Slots           // limits how many requests keep settings from ZooKeeper in memory at a time
	effective     func() map[string]int64 // returns the settings whose defaults depend on the host's size; may be nil

	// These fields serve the reports. A function or a component may be nil.
	replicas               *replica.Replicas
	relay                  Relay
	mirrors                Mirrors
	mirrorSlots            *budget.Slots // limits the concurrent reports on mirrors
	tiering                Tiering
	shares                 *share.Manager
	shareGroups            *group.Shares
	reporter               Reporter
	ownLogins              func(context.Context) []accessstatus.Login
	identitySlots          *budget.Slots // limits the concurrent calls of ownLogins
	controller             Controller
	deletionSlots          *budget.Slots // limits the concurrent reports on deletions
	faults                 *faults.List
	losses                 *losses.Store
	countLosses            func() int
	lossSlots              *budget.Slots // limits the concurrent reports on losses
	restoreProblems        func() []diagnose.Problem
	describeRestoredTopics func(context.Context, []string) map[string]diagnose.RestoredTopic
}

type describeRequest struct {
	*describeConfigs
	ctx        context.Context
	sender     *server.Request
	req        *kmsg.DescribeConfigsRequest
	reads      configReads
	entryCount int // the number of entries in the response so far

	// Each of these functions reads its data once for all resources of the request, when the first resource needs it.
	overrides        func() (map[string]zkmeta.ConfigEntry, error) // the topics' own settings
	readRestoredOnce func() map[string]diagnose.RestoredTopic      // for a report on topics that were restored from a backup
	groupSettings    func() (groupSettings, error)
}

type describedResource struct {
	*describeRequest
	*kmsg.DescribeConfigsRequestResource
	repeated bool // the request has named it before
}

func (h *describeConfigs) handle(
	ctx context.Context, r *server.Request, req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse,
) error {
	d := &describeRequest{
		describeConfigs: h,
		ctx:             ctx,
		sender:          r,
		req:             req,
		reads:           configReads{request: r, zooKeeperLost: h.zooKeeperLost, slots: h.readSlots},
	}
	defer d.reads.end()
	d.overrides = sync.OnceValues(d.readOverrides)
	d.readRestoredOnce = sync.OnceValue(d.readRestored)
	d.groupSettings = sync.OnceValues(d.readGroupSettings)
	seen := make(map[configResource]bool, len(req.Resources))
	for i := range req.Resources {
		asked := &req.Resources[i]
		key := configResource{asked.ResourceType, strings.TrimSpace(asked.ResourceName)}
		resource := describedResource{describeRequest: d, DescribeConfigsRequestResource: asked, repeated: seen[key]}
		seen[key] = true
		entries, err := resource.settingsAndReports()
		d.entryCount += len(entries)
		out := kmsg.DescribeConfigsResponseResource{
			ResourceType: asked.ResourceType,
			ResourceName: asked.ResourceName,
			ErrorCode:    h.codes.of(err),
		}
		out.ErrorMessage = cmp.Or(message(err), stringPtr("")) // Kafka sends an empty string, not null
		for _, e := range entries {
			if len(asked.ConfigNames) == 0 || slices.Contains(asked.ConfigNames, e.Name) {
				out.Configs = append(out.Configs, describeEntry(&e, req.IncludeSynonyms, req.IncludeDocumentation))
			}
		}
		resp.Resources = append(resp.Resources, out)
	}
	return nil
}

// existingTopics returns the topics of the request that exist, and for which match returns true. match gets the names of the
// settings that the request wants for the topic. Each topic is returned once, because a request can name it thousands of times.
func (d *describeRequest) existingTopics(match func(configNames []string) bool) (names []string) {
	snapshot := d.view.Snapshot()
	for i := range d.req.Resources {
		asked := &d.req.Resources[i]
		if asked.ResourceType != kmsg.ConfigResourceTypeTopic {
			continue
		}
		if _, exists := snapshot.Topic(asked.ResourceName); exists && match(asked.ConfigNames) {
			names = append(names, asked.ResourceName)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readOverrides reads the configurations of all topics in a request at once. Reading thousands of topics one by one would
// take seconds.
func (d *describeRequest) readOverrides() (map[string]zkmeta.ConfigEntry, error) {
	matchAll := func([]string) bool { return true }
	return d.reads.read(d.ctx, d.existingTopics(matchAll), d.topics.Configs)
}

// describeEntry converts a configuration entry for the response. It does not copy e.IsDefault: only version 0 of the response has that
// field, and Kafka leaves it false there.
func describeEntry(e *config.Entry, synonyms, documentation bool) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.DescribeConfigsResponseResourceConfig{
		Name:        e.Name,
		ReadOnly:    e.ReadOnly,
		Source:      e.Source,
		IsSensitive: e.Sensitive,
		ConfigType:  e.Type,
	}
	if !e.Null {
		out.Value = &e.Value
	}
	if documentation && e.Doc != "" {
		out.Documentation = &e.Doc
	}
	if synonyms {
		for _, s := range e.Synonyms {
			syn := kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: s.Name, Source: s.Source}
			if !s.Null {
				syn.Value = stringPtr(s.Value)
			}
			out.ConfigSynonyms = append(out.ConfigSynonyms, syn)
		}
	}
	return out
}
