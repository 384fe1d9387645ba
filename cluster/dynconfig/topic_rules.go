package dynconfig

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// TopicRules reads the rules with which an operator restricts and protects topics (package topicrules). It asks ZooKeeper each time,
// because the Watcher lags behind: a client may protect a topic through one broker, and another client may delete it through the
// controller a moment later. It is safe for concurrent use.
type TopicRules struct {
	zk       *zkmeta.Configs
	settings *config.Settings
	parsed   atomic.Pointer[parsedRules]
}

type parsedRules struct {
	zxid  int64 // identifies the version of the configuration that was parsed
	rules *topicrules.Set
}

// NewTopicRules returns a TopicRules.
func NewTopicRules(zk *zkmeta.Configs, settings *config.Settings) *TopicRules {
	return &TopicRules{zk: zk, settings: settings}
}

// Current returns the rules with every change that was complete before the call. While they stay the same, that takes one round trip.
func (r *TopicRules) Current(ctx context.Context) (*topicrules.Set, error) {
	entity := zkmeta.DefaultConfig(zkmeta.BrokerEntities)
	zxid, err := r.zk.LastChange(ctx, entity)
	if err != nil {
		return nil, fmt.Errorf("read the rules for topics: %w", err)
	}
	if parsed := r.parsed.Load(); parsed != nil && parsed.zxid == zxid {
		return parsed.rules, nil
	}
	// The values may be newer than zxid. The next call then reads them once more.
	values, err := r.zk.Get(ctx, entity)
	if _, isMalformed := errors.AsType[*zkmeta.MalformedError](err); isMalformed {
		return r.LastKnown(), nil // as for all settings, the previous values stay in effect
	}
	if err != nil {
		return nil, fmt.Errorf("read the rules for topics: %w", err)
	}
	rules := topicrules.Parse(values)
	r.parsed.Store(&parsedRules{zxid: zxid, rules: rules})
	return rules, nil
}

// LastKnown returns the rules that the Watcher has read last. It needs no ZooKeeper.
func (r *TopicRules) LastKnown() *topicrules.Set {
	values := map[string]string{}
	for _, e := range r.settings.DescribeClusterDefaults() {
		values[e.Name] = e.Value
	}
	return topicrules.Parse(values)
}
