package dynconfig

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// BrokerConfigs changes the dynamic configurations of this broker, and the defaults for all brokers. The parameter forAll
// selects the defaults. The defaults also hold the definitions of the mirrors.
type BrokerConfigs struct {
	ZooKeeper *zkmeta.Configs
	Settings  *config.Settings
	BrokerID  int32
	// CheckMirrors checks a change of the settings of mirrors. If it is nil, such changes are refused.
	CheckMirrors func(ctx context.Context, before, after map[string]string) error
	// CheckInherited refuses a change if topics would inherit a value that a rule for topics (package topicrules) forbids. Optional.
	CheckInherited func(context.Context, BrokerChange) error
}

// BrokerChange is a change of one dynamic broker configuration.
type BrokerChange struct {
	Before, After map[string]string
	ForAll        bool
}

// Names returns the settings that the change adds, alters or removes, sorted.
func (c BrokerChange) Names() []string { return lists.ChangedKeys(c.Before, c.After) }

// Alter replaces the dynamic configuration of this broker, or the defaults for all brokers, and notifies
// the brokers. The error is kerr.InvalidRequest with Kafka's message, kerr.InvalidConfig for a wrong rule or if tiered topics
// would be compacted, kerr.PolicyViolation, or kerr.NotController while the cluster has no controller.
func (b *BrokerConfigs) Alter(ctx context.Context, forAll bool, values []Op, validateOnly bool) error {
	return b.update(ctx, forAll, values, func(stored map[string]string, encrypted []Op) error {
		// The settings of mirrors must survive the replacement. The request may leave them out or repeat them, but not change them.
		existing := mirrorconfig.ClusterSettings(stored)
		before := maps.Clone(stored)
		Replace(stored, encrypted)
		requested := mirrorconfig.ClusterSettings(stored)
		for name, value := range requested {
			if old, had := existing[name]; !had || old != value {
				return apierror.New(kerr.InvalidRequest, "AlterConfigs cannot change %s. Use gracchus mirror create.", name)
			}
		}
		maps.Copy(stored, existing)
		keepTopicRules(BrokerChange{Before: before, After: stored})
		return nil
	}, validateOnly)
}

// keepTopicRules puts the rules for topics back into a replacement that comes from a tool which does not know them. Such a
// replacement has no rule, and changes something else. The kafka-configs of Kafka 3 sends replacements too. It repeats all settings
// that are to stay, so it can still remove the last rule.
func keepTopicRules(c BrokerChange) {
	isOther := func(name string) bool { return !ruleconfig.IsSetting(name) }
	if len(ruleconfig.Select(c.After)) == 0 && slices.ContainsFunc(c.Names(), isOther) {
		maps.Copy(c.After, ruleconfig.Select(c.Before))
	}
}

// IncrementalAlter makes single changes (KIP-339). Errors are those of Alter.
func (b *BrokerConfigs) IncrementalAlter(ctx context.Context, forAll bool, ops []Op, validateOnly bool) error {
	return b.update(ctx, forAll, ops, func(stored map[string]string, encrypted []Op) error {
		brokerProperties := properties{known: config.IsBrokerConfig, list: config.IsBrokerList, preset: config.BrokerListDefault}
		return apply(stored, encrypted, brokerProperties)
	}, validateOnly)
}

// update encrypts the passwords in ops, lets edit apply them to the stored configuration, and validates the result. Unless
// validateOnly is set, it stores the result and notifies the brokers.
func (b *BrokerConfigs) update(ctx context.Context, forAll bool, ops []Op,
	edit func(map[string]string, []Op) error, validateOnly bool,
) error {
	entity := zkmeta.BrokerConfig(b.BrokerID)
	if forAll {
		entity = zkmeta.DefaultConfig(zkmeta.BrokerEntities)
	}
	encrypted, err := b.encrypt(ops)
	if err != nil {
		return err
	}
	editAndValidate := func(stored map[string]string) error {
		before := maps.Clone(stored)
		if err := edit(stored, encrypted); err != nil {
			return err
		}
		mirrorconfig.DropOutdatedNotes(before, stored)
		forOneBroker := !forAll
		err := b.Settings.ValidateDynamic(before, stored, forOneBroker)
		if errors.Is(err, config.ErrNoSecret) {
			return apierror.New(kerr.InvalidConfig, "Invalid config value for resource ConfigResource(type=BROKER, name='%d'): %v",
				b.BrokerID, config.ErrNoSecret)
		}
		if err != nil {
			return apierror.New(kerr.InvalidRequest, "%v", err)
		}
		if err := b.checkMirrors(ctx, mirrorconfig.ClusterSettings(before), mirrorconfig.ClusterSettings(stored), forAll); err != nil {
			return apierror.New(kerr.InvalidRequest, "Invalid settings of a mirror: %v", err)
		}
		if err := b.checkTieredTopics(ctx, before, stored, forAll); err != nil {
			return err
		}
		return b.checkTopicRules(ctx, BrokerChange{Before: before, After: stored, ForAll: forAll})
	}
	if err := Update(ctx, b.ZooKeeper, entity, editAndValidate, validateOnly); err != nil {
		return err
	}
	if validateOnly {
		return nil
	}
	// Notify the brokers even if no value has changed, because the TLS files may have changed.
	return b.ZooKeeper.Notify(ctx, entity)
}

func (b *BrokerConfigs) checkTopicRules(ctx context.Context, c BrokerChange) error {
	if err := topicrules.CheckEdit(c.Before, c.After, c.Names()); err != nil {
		return apierror.New(kerr.InvalidConfig, "Invalid rule for topics: %v", err)
	}
	if b.CheckInherited == nil {
		return nil
	}
	return b.CheckInherited(ctx, c)
}

// checkMirrors checks a change of the definitions of mirrors. before and after have only those settings, and are nil if there
// are none. Mirrors must be defined in the defaults for all brokers. If a single broker's configuration has a definition nevertheless,
// the only change allowed is to remove it. The rate limit mirrorconfig.BytesPerSecond is no part of a definition, so it is not checked
// here.
func (b *BrokerConfigs) checkMirrors(ctx context.Context, before, after map[string]string, forAll bool) error {
	switch {
	case maps.Equal(before, after):
		return nil
	case !forAll && after == nil:
		return nil
	case !forAll || b.CheckMirrors == nil:
		return errors.New("a mirror belongs to all brokers; of its settings, one broker can only have " + mirrorconfig.BytesPerSecond)
	}
	return b.CheckMirrors(ctx, before, after)
}

// encrypt returns the changes with their passwords encrypted. If password.encoder.secret is not set, it leaves the passwords
// as they are. The validation in update then refuses them, so they are never stored.
func (b *BrokerConfigs) encrypt(ops []Op) ([]Op, error) {
	encrypted := slices.Clone(ops)
	for i := range encrypted {
		o := &encrypted[i]
		if o.Value == nil || o.Op == kmsg.IncrementalAlterConfigOpDelete {
			continue
		}
		value, err := b.Settings.EncryptDynamic(o.Name, *o.Value)
		if errors.Is(err, config.ErrNoSecret) {
			continue
		}
		if err != nil {
			return nil, err
		}
		o.Value = &value
	}
	return encrypted, nil
}
