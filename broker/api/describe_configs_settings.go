package api

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// maxRepeatedConfigs is how many entries a response may have before repeated resources are
// refused. Kafka describes a resource as often as the request names it, so one request could cause a response of gigabytes.
const maxRepeatedConfigs = 5000

// settingEntries returns the settings of one resource of a DescribeConfigs request, if the sender may see them.
func (res *describedResource) settingEntries() ([]config.Entry, error) {
	if !res.needsTieringException() { // another broker that asks only about tiered storage needs no ACL for DescribeConfigs
		if refusal := authorizeConfig(res.sender, acl.DescribeConfigs, res.ResourceType, res.ResourceName); refusal != nil {
			return nil, errorAsInKafka(refusal)
		}
	}
	if res.repeated && res.entryCount > maxRepeatedConfigs { // entryCount is that of the whole request
		return nil, invalidRequest("Resource %s is named too often", strings.TrimSpace(res.ResourceName))
	}
	switch res.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		return res.topicEntries()
	case kmsg.ConfigResourceTypeBroker:
		return res.brokerEntries()
	case kmsg.ConfigResourceTypeGroupConfig:
		return res.groupEntries(res.ResourceName)
	case kmsg.ConfigResourceTypeBrokerLogger:
		return res.loggers(res.ResourceName)
	case configResourceClientMetrics:
		return nil, invalidRequest("Config type client-metrics is only supported on KRaft clusters")
	}
	return nil, apierror.New(kerr.InvalidRequest, "%s", malformed)
}

// needsTieringException reports whether the sender lacks the ACL for DescribeConfigs, but gets an answer all the same. That is so
// for a broker (ClusterAction) that asks only whether this broker has tiered storage, as brokers do before a topic becomes tiered.
func (res *describedResource) needsTieringException() bool {
	if res.ResourceType != kmsg.ConfigResourceTypeBroker || !slices.Equal(res.ConfigNames, []string{remoteconfig.BrokerEnable}) {
		return false
	}
	if res.sender.AllowsCluster(acl.DescribeConfigs) {
		return false // this sender needs no exception, because it passes the ordinary check
	}
	return res.sender.AllowsCluster(acl.ClusterAction)
}

func (res *describedResource) topicEntries() ([]config.Entry, error) {
	if err := topics.ValidateName(res.ResourceName); err != nil {
		return nil, err
	}
	all, err := res.overrides() // the own settings of all topics in the request, which are read only once
	if err != nil {
		return nil, err
	}
	own, exists := all[res.ResourceName]
	if !exists {
		return nil, kerr.UnknownTopicOrPartition
	}
	if own.Err != nil {
		return nil, own.Err
	}
	return res.settings.DescribeTopicProperties(own.Values, res.ConfigNames), nil
}

func (res *describedResource) brokerEntries() ([]config.Entry, error) {
	if res.ResourceName == "" { // the defaults for all brokers
		return res.settings.DescribeClusterDefaults(), nil
	}
	if err := res.checkBrokerID(res.ResourceName); err != nil {
		return nil, err
	}
	return append(res.settings.DescribeBroker(), res.effectiveEntries()...), nil
}

func (h *describeConfigs) checkBrokerID(resource string) error {
	id, err := brokerResource(resource, "Broker")
	if err != nil {
		return err
	}
	if id != h.brokerID {
		return invalidRequest("Unexpected broker id, expected %d or empty string, but received %s", h.brokerID, resource)
	}
	return nil
}

// effectivePrefix begins the name of an entry that shows the effective value of a setting whose default depends on the
// size of the host.
const effectivePrefix = "gracchus.effective."

// effectiveEntries returns a read-only entry for each setting whose default depends on the size of the host. The entry has
// the value in force. The setting's ordinary entry shows Kafka's default instead, because a change at run time is checked against
// that default. For example, a number of threads may be set to at most twice the value that the ordinary entry shows.
func (h *describeConfigs) effectiveEntries() []config.Entry {
	if h.effective == nil {
		return nil
	}
	values := h.effective()
	var entries []config.Entry
	for _, name := range slices.Sorted(maps.Keys(values)) {
		entries = append(entries, config.Entry{
			Name:      effectivePrefix + name,
			Value:     strconv.FormatInt(values[name], 10),
			Type:      kmsg.ConfigTypeLong,
			Source:    kmsg.ConfigSourceDefaultConfig,
			IsDefault: true,
			ReadOnly:  true,
			Doc:       "This is the value that the broker uses for " + name + ". Unless that is set, it follows the memory and the cores.",
		})
	}
	return entries
}
