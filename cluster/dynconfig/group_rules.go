package dynconfig

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// copiesOtherwise reports whether the new rules put copies of records into dead letters, and do so in another topic
// or for other records than the old ones.
func copiesOtherwise(old, now *groupconfig.Queue) bool {
	if !now.CopyRecord || now.DeadLetterTopic == "" {
		return false
	}
	return !old.CopyRecord || old.DeadLetterTopic != now.DeadLetterTopic || failsOtherwise(old, now) || now.MessageTTL > 0 && delaysOtherwise(old, now)
}

// failsOtherwise reports whether the new rules give other records up. The prefetch decides whether locks expire
// while their records wait in a client.
func failsOtherwise(old, now *groupconfig.Queue) bool {
	return old.DeliveryLimit != now.DeliveryLimit || old.LockDuration != now.LockDuration || old.Renew != now.Renew || old.ReadCommitted != now.ReadCommitted ||
		old.MessageTTL != now.MessageTTL || old.SessionLock != now.SessionLock || old.Prefetch != now.Prefetch
}

// delaysOtherwise reports whether the new rules can make records wait longer, and so outlast a time to live.
func delaysOtherwise(old, now *groupconfig.Queue) bool {
	return now.Paused && !old.Paused || now.OrderByKey && !old.OrderByKey || now.MaxRecordLocks < old.MaxRecordLocks ||
		!slices.Equal(old.TopicPriority, now.TopicPriority) || !slices.Equal(old.Backoff, now.Backoff)
}

// checkQueueFeature refuses a new value that a broker would ignore. It reads the registrations, and not /feature,
// which follows them a moment later.
func (g *GroupConfigs) checkQueueFeature(ctx context.Context, before, after map[string]string) error {
	names := slices.DeleteFunc(groupconfig.JobSettings(after), func(name string) bool { return before[name] == after[name] })
	if len(names) == 0 {
		return nil
	}
	live, unreadable, err := g.ZooKeeper.Brokers.List(ctx, nil)
	if err != nil {
		return err
	}
	var lacking []int32
	for _, b := range live {
		if b.Features[feature.Queue].Max < 1 {
			lacking = append(lacking, b.ID)
		}
	}
	const needs = "For %s, every broker needs the feature " + feature.Queue + " 1"
	switch {
	case len(lacking) > 0:
		return apierror.New(kerr.InvalidConfig, needs+". First replace or upgrade the brokers that lack it: %s.", strings.Join(names, ", "), text.Join(lacking, ", "))
	case len(unreadable) > 0:
		return apierror.New(kerr.InvalidConfig, needs+", and the registration of one cannot be read.", strings.Join(names, ", "))
	}
	return nil
}
