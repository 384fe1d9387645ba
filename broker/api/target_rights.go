package api

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// targetRights closes a way around the ACLs of relay topics. If a target is deleted or refuses the forwarded records, they go to the
// failed topic instead. A user who may read only the failed topic could therefore get the records by breaking a target. targetRights
// refuses such deletions and changes of settings. Each request has its own targetRights.
type targetRights struct {
	r      *server.Request
	topics Topics
	// exposed returns the result of exposedRelays. It reads from ZooKeeper at most once.
	exposed func() ([]*relayconfig.Settings, error)
}

func newTargetRights(ctx context.Context, r *server.Request, view *cluster.View, t Topics) targetRights {
	exposed := sync.OnceValues(func() ([]*relayconfig.Settings, error) { return exposedRelays(ctx, r, view.Snapshot(), t) })
	return targetRights{r: r, topics: t, exposed: exposed}
}

// exposedRelays returns the settings of the relay topics that the sender may not read, but whose failed topics it may read.
func exposedRelays(ctx context.Context, r *server.Request, s *cluster.Snapshot, t Topics) (exposed []*relayconfig.Settings, err error) {
	var names []string
	for _, topic := range unreadableTopics(r, s) {
		names = append(names, topic.Name)
	}
	if len(names) == s.TopicCount() { // the sender may read no topic at all, so no failed topic either
		return nil, nil
	}
	entries, err := t.Configs(ctx, names)
	for _, e := range entries {
		relay, _ := relayconfig.Parse(e.Values) // nil for an ordinary topic, and for invalid settings, with which a relay forwards nothing
		if relay != nil && r.Allows(acl.Read, acl.Topic, relay.FailedTopic) {
			exposed = append(exposed, relay)
		}
	}
	return exposed, err
}

func unreadableTopics(r *server.Request, s *cluster.Snapshot) (all []*cluster.Topic) {
	for t := range s.Topics() {
		if !r.Allows(acl.Read, acl.Topic, t.Name) {
			all = append(all, t)
		}
	}
	return all
}

// mayRead reports whether the sender is allowed to read a topic. Such a sender gains nothing by breaking the topic, because it
// can read the forwarded records there anyway.
func (t targetRights) mayRead(topic string) bool {
	return !t.r.Restricted() || t.r.Allows(acl.Read, acl.Topic, topic)
}

// checkNoLeak returns an error if the sender could get records that it may not read by making the topic unusable as a
// relay target.
func (t targetRights) checkNoLeak(topic string) error {
	if t.mayRead(topic) {
		return nil
	}
	exposed, err := t.exposed()
	if err != nil {
		return err
	}
	isTarget := slices.ContainsFunc(exposed, func(s *relayconfig.Settings) bool { return s.ForwardsTo(topic) })
	if !isTarget {
		return nil
	}
	const allowed = false
	t.r.Audit(allowed, acl.Read, acl.Topic, topic)
	return apierror.New(kerr.TopicAuthorizationFailed,
		"Topic authorization failed: this change can send the copies for %s to the failed topic of "+
			"their relay topic, so it needs READ on %[1]s or on that relay topic.", topic)
}

// checkChange is checkNoLeak for a change of a topic's settings. It checks only changes that can affect whether the topic
// accepts forwarded records.
func (t targetRights) checkChange(ctx context.Context, c *resourceChange) error {
	if t.mayRead(c.name) {
		return nil
	}
	// A setting "steers" if it can change where records go, for example by making a target refuse them.
	var steers bool
	if c.replaces {
		// AlterConfigs replaces all settings. It names unchanged ones too, and deletes those that it omits. So compare the values.
		before, err := t.topics.Configs(ctx, []string{c.name})
		if err != nil {
			return err
		}
		after := map[string]string{}
		dynconfig.Replace(after, c.ops)
		steers = relayconfig.SteersDifferently(before[0].Values, after)
	} else { // IncrementalAlterConfigs names only the settings that it changes
		steers = slices.ContainsFunc(c.ops, func(o topics.ConfigOp) bool { return relayconfig.Steers(o.Name) })
	}
	if !steers {
		return nil
	}
	return t.checkNoLeak(c.name)
}
