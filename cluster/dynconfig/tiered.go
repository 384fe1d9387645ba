package dynconfig

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// IsTiered reports whether the overrides of a topic switch on tiered storage (KIP-405). See also CanBeTiered.
func IsTiered(overrides map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides[remoteconfig.TopicEnable]), "true")
}

// CanBeTiered is false for the internal topics in which the brokers keep their own state. They stay local, whatever their
// overrides say.
func CanBeTiered(topic string) bool { return !protocol.IsOwnTopic(topic) }

// TieredTopics returns the overrides of all tiered topics, by topic. It does not validate the values.
func TieredTopics(ctx context.Context, zk *zkmeta.Configs) (map[string]map[string]string, error) {
	entries, err := topicEntries(ctx, zk)
	if err != nil {
		return nil, err
	}
	tiered := map[string]map[string]string{}
	for _, e := range entries {
		if isTieredEntry(e) {
			tiered[e.Entity.Name()] = e.Values
		}
	}
	return tiered, nil
}

func isTieredEntry(e zkmeta.ConfigEntry) bool {
	return IsTiered(e.Values) && CanBeTiered(e.Entity.Name())
}

const defaultPolicy = "log.cleanup.policy"

// checkTieredTopics refuses a change of a dynamic broker configuration after which tiered topics would inherit compaction. forAll
// is true if the change is to the defaults for all brokers, and false if it is to this broker's own configuration.
func (b *BrokerConfigs) checkTieredTopics(ctx context.Context, before, after map[string]string, forAll bool) error {
	if before[defaultPolicy] == after[defaultPolicy] {
		return nil
	}
	if !strings.Contains(b.policyWith(after, forAll), "compact") {
		return nil
	}
	tiered, err := TieredTopics(ctx, b.ZooKeeper)
	if err != nil {
		return err
	}
	// Topics that set their own policy inherit none.
	maps.DeleteFunc(tiered, func(_ string, own map[string]string) bool {
		_, set := own["cleanup.policy"]
		return set
	})
	if len(tiered) == 0 {
		return nil
	}
	const maxListed = 10
	return apierror.New(kerr.InvalidConfig, "Tiered topics cannot be compacted, and these would inherit compact from %s: %s. "+
		"Set cleanup.policy=delete for them first.",
		defaultPolicy, text.List(slices.Sorted(maps.Keys(tiered)), maxListed))
}

// policyWith returns the cleanup policy that topics would inherit once a change is made. The parameter after is the new dynamic
// configuration: of all brokers if forAll is true, and otherwise of this broker.
func (b *BrokerConfigs) policyWith(after map[string]string, forAll bool) string {
	if policy, set := after[defaultPolicy]; set {
		return policy
	}
	// The new configuration sets no policy, so the next source in the order of precedence decides. The synonyms list the sources in
	// that order, as they are before the change. Some must be skipped:
	//
	//   - If the change is to this broker, skip this broker's old dynamic value, which the change removes.
	//   - If the change is for all brokers, skip the old default for all brokers, which the change removes. Skip this broker's dynamic
	//     value too, because the other brokers do not have it.
	var noOverrides map[string]string
	inherited := b.Settings.DescribeTopicProperties(noOverrides, []string{"cleanup.policy"})[0]
	for _, s := range inherited.Synonyms {
		ofThisBroker := s.Source == kmsg.ConfigSourceDynamicBrokerConfig
		isOldDefaultForAll := forAll && s.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
		if !ofThisBroker && !isOldDefaultForAll {
			return s.Value
		}
	}
	return ""
}
