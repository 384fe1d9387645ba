package api

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/release"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglevel"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/share"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

type describeConfigs struct {
	brokerID int32
	view     *cluster.View
	settings *config.Settings
	topics   Topics
	relay    Relay
	shares   *share.Manager // may be nil
	levels   *loglevel.Levels
	restore  func() []diagnose.Problem // may be nil
	reporter Reporter                  // may be nil
	codes    codes

	zooKeeperLost func() bool // see configReads
	semaphore     chan struct{}

	restoredTopics func(context.Context, []string) map[string]diagnose.RestoredTopic // may be nil

	groups      GroupConfigs
	groupLimits *groupconfig.Broker
}

func (h *describeConfigs) handle(ctx context.Context, r *server.Request, req *kmsg.DescribeConfigsRequest) (*kmsg.DescribeConfigsResponse, error) {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	reads := &configReads{request: r, lost: h.zooKeeperLost, semaphore: h.semaphore}
	defer reads.end()
	overrides := sync.OnceValues(func() (map[string]zkmeta.ConfigEntry, error) { return h.overrides(ctx, reads, req) })
	restored := sync.OnceValue(func() map[string]diagnose.RestoredTopic { return h.restored(ctx, req) })
	groups := groupDescriber{reads: reads, configs: h.groups, limits: h.groupLimits, settings: h.settings}
	seen := make(map[describedResource]bool, len(req.Resources))
	described := 0
	for i := range req.Resources {
		q := &req.Resources[i]
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = q.ResourceType, q.ResourceName
		out.ErrorMessage = stringPtr("") // Kafka sends an empty string here if there is no error
		resource := describedResource{q.ResourceType, strings.TrimSpace(q.ResourceName)}
		var entries []config.Entry
		err := error(nil)
		if query, isReport := h.reportQuery(req); isReport {
			entries, err = h.report(r, q, query)
		} else if asksAsBroker(r, q) && !seen[resource] {
			entries = h.relayStatus(ctx, q, overrides)
		} else if refusal := configError(r, acl.DescribeConfigs, q.ResourceType, q.ResourceName); refusal != nil {
			err = apierror.New(refusal, "%s", errorText(refusal.Code))
		} else if seen[resource] && described > maxRepeatedConfigs {
			err = invalidRequest("Resource %s is named too often", resource.name)
		} else if q.ResourceType == kmsg.ConfigResourceTypeGroupConfig {
			entries, err = groups.entries(ctx, r, req, q.ResourceName)
			if err == nil && !seen[resource] {
				entries = append(entries, h.shareStatus(r, q)...)
			}
		} else {
			entries, err = h.entries(q, overrides)
			if err == nil && !seen[resource] {
				entries = append(entries, h.relayStatus(ctx, q, overrides)...)
				entries = append(entries, h.restoreStatus(r, q, restored)...)
			}
		}
		seen[resource] = true
		described += len(entries)
		if err != nil {
			var text *string
			if out.ErrorCode, text = h.codes.withMessage(err); text != nil {
				out.ErrorMessage = text
			}
		}
		for _, e := range entries {
			if len(q.ConfigNames) == 0 || slices.Contains(q.ConfigNames, e.Name) {
				out.Configs = append(out.Configs, describeEntry(&e, req.IncludeSynonyms, req.IncludeDocumentation))
			}
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp, nil
}

// configError returns an error if the sender may not do op with the configuration of a resource. That
// of brokers belongs to the cluster.
func configError(r *server.Request, op acl.Operation, kind kmsg.ConfigResourceType, name string) *kerr.Error {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		if !r.Authorize(op, acl.Topic, name).Allows(0) {
			return kerr.TopicAuthorizationFailed
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		if !r.Authorize(op, acl.Group, name).Allows(0) {
			return kerr.GroupAuthorizationFailed
		}
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger, configResourceClientMetrics:
		if !r.AuthorizeCluster(op) {
			return kerr.ClusterAuthorizationFailed
		}
	}
	return nil
}

// describedResource identifies a resource that was described already.
type describedResource struct {
	kind kmsg.ConfigResourceType
	name string
}

// maxRepeatedConfigs is how many configurations a response may have before repeated resources are
// refused. Kafka describes a resource as often as the request names it, which can make gigabytes of
// one request.
const maxRepeatedConfigs = 5000

// readOnlyEntry returns an entry that is no setting, but a report of the broker.
func readOnlyEntry(name, value, doc string) config.Entry {
	return config.Entry{Name: name, Value: value, Doc: doc, ReadOnly: true, Source: kmsg.ConfigSourceDefaultConfig, Type: kmsg.ConfigTypeString}
}

// overrides reads the configurations of all topics in a request at once. One by one, thousands would take
// seconds.
func (h *describeConfigs) overrides(ctx context.Context, reads *configReads, req *kmsg.DescribeConfigsRequest) (map[string]zkmeta.ConfigEntry, error) {
	var names []string
	byName := map[string]zkmeta.ConfigEntry{}
	snapshot := h.view.Snapshot()
	for i := range req.Resources {
		name := req.Resources[i].ResourceName
		_, exists := snapshot.Topic(name)
		_, known := byName[name] // a request can name a topic thousands of times
		if exists && !known && req.Resources[i].ResourceType == kmsg.ConfigResourceTypeTopic {
			names = append(names, name)
			byName[name] = zkmeta.ConfigEntry{}
		}
	}
	found, err := reads.read(ctx, names, h.topics.Configs)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		byName[name] = found[i]
	}
	return byName, nil
}

// entries returns the configuration of a resource. overrides returns those of all topics in the request.
func (h *describeConfigs) entries(q *kmsg.DescribeConfigsRequestResource, overrides func() (map[string]zkmeta.ConfigEntry, error)) ([]config.Entry, error) {
	switch q.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if err := topics.ValidateName(q.ResourceName); err != nil {
			return nil, err
		}
		all, err := overrides()
		if err != nil {
			return nil, err
		}
		own, exists := all[q.ResourceName]
		if !exists {
			return nil, kerr.UnknownTopicOrPartition
		}
		if own.Err != nil {
			return nil, own.Err
		}
		return h.settings.DescribeTopicProperties(own.Values, q.ConfigNames), nil
	case kmsg.ConfigResourceTypeBroker:
		if q.ResourceName == "" {
			return h.settings.DescribeClusterDefaults(), nil
		}
		if err := h.checkBrokerID(q.ResourceName); err != nil {
			return nil, err
		}
		entries := h.settings.DescribeBroker()
		if slices.Contains(q.ConfigNames, release.ConfigName) {
			entries = append(entries, readOnlyEntry(release.ConfigName, release.Version(), ""))
		}
		if h.restore == nil || !slices.Contains(q.ConfigNames, diagnose.RestoreConfig) {
			return entries, nil
		}
		problems, err := json.Marshal(h.restore())
		return append(entries, readOnlyEntry(diagnose.RestoreConfig, string(problems), "")), err
	case kmsg.ConfigResourceTypeBrokerLogger:
		return h.loggers(q.ResourceName)
	case configResourceClientMetrics:
		return nil, invalidRequest("Config type client-metrics is only supported on KRaft clusters")
	}
	return nil, apierror.New(kerr.InvalidRequest, "%s", malformed)
}

// checkBrokerID returns an error unless a resource is this broker.
func (h *describeConfigs) checkBrokerID(resource string) error {
	id, err := brokerResource(resource, "Broker")
	if err == nil && id != h.brokerID {
		return invalidRequest("Unexpected broker id, expected %d or empty string, but received %s", h.brokerID, resource)
	}
	return err
}

// malformed is Kafka's message for an invalid request.
const malformed = "This most likely occurs because of a request being malformed by the client library or the message was sent to an incompatible broker. See the broker logs for more details."

// configResourceClientMetrics is the resource type of KIP-714.
const configResourceClientMetrics kmsg.ConfigResourceType = 16

// invalidRequest returns kerr.InvalidRequest with a message for the client.
func invalidRequest(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), kerr.InvalidRequest)
}

// brokerResource parses the name of a broker resource.
func brokerResource(name, what string) (int32, error) {
	id, err := strconv.ParseInt(strings.TrimSpace(name), 10, 32)
	if err != nil {
		return 0, invalidRequest("%s id must be an integer, but it is: %s", what, name)
	}
	return int32(id), nil
}

// describeEntry converts a configuration entry. Like Kafka, it leaves is_default false in version
// 0.
func describeEntry(e *config.Entry, synonyms, documentation bool) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name, out.ReadOnly, out.Source, out.IsSensitive, out.ConfigType = e.Name, e.ReadOnly, e.Source, e.Sensitive, e.Type
	if !e.Null {
		out.Value = &e.Value
	}
	if documentation && e.Doc != "" {
		out.Documentation = &e.Doc
	}
	if synonyms {
		for _, s := range e.Synonyms {
			syn := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			syn.Name, syn.Source = s.Name, s.Source
			if !s.Null {
				syn.Value = stringPtr(s.Value)
			}
			out.ConfigSynonyms = append(out.ConfigSynonyms, syn)
		}
	}
	return out
}
