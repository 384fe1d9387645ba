package topics

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/dataloss"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// layerReader finds out what topics inherit from each broker. Each broker has its own file and its own dynamic configuration. So a
// change that is harmless here can delete records on another one.
type layerReader struct {
	configs  *zkmeta.Configs
	view     *cluster.View
	settings *config.Settings
	peers    peer.Sender
}

// brokerLayers are the three layers of one broker's settings.
type brokerLayers struct {
	id     int32
	static map[string]string // from its file
	forAll map[string]string // the dynamic configuration for all brokers
	own    map[string]string // its own dynamic configuration
	err    error             // why static is unknown
}

// defaults returns what topics inherit from the broker. If its file is unknown, the result has only the dynamic defaults that decide
// which records stay.
func (b brokerLayers) defaults() map[string]string {
	if b.err == nil {
		if all, err := config.TopicDefaults(b.static, b.forAll, b.own); err == nil {
			return all
		}
	}
	known := map[string]string{}
	for setting, brokerSetting := range dataloss.Defaults() {
		for _, layer := range []map[string]string{b.forAll, b.own} {
			if value, set := layer[brokerSetting]; set {
				known[setting] = value
			}
		}
	}
	return known
}

// explain adds to the text of a loss why the broker's defaults are unknown, if they are.
func (b brokerLayers) explain(loss string) string {
	if b.err == nil {
		return loss
	}
	return fmt.Sprintf("%s (broker %d does not show its defaults: %v)", loss, b.id, b.err)
}

// read reads the settings of brokers. It reads the dynamic layers from ZooKeeper, because a broker may not have their
// last change yet. The brokers whose files are known come first, because their verdict is certain.
func (r layerReader) read(ctx context.Context, ids []int32) ([]brokerLayers, error) {
	ids = lists.Distinct(ids)
	entities := append(lists.Map(ids, zkmeta.BrokerConfig), zkmeta.DefaultConfig(zkmeta.BrokerEntities))
	entries, err := r.configs.GetAll(ctx, entities)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.Err != nil {
			return nil, e.Err
		}
	}
	brokers := make([]brokerLayers, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		b := &brokers[i]
		*b = brokerLayers{id: id, forAll: entries[len(ids)].Values, own: entries[i].Values}
		asking.Go(func() { b.static, b.err = r.readStatic(ctx, id) })
	}
	asking.Wait()
	known := lists.Filter(brokers, func(b brokerLayers) bool { return b.err == nil })
	unknown := lists.Filter(brokers, func(b brokerLayers) bool { return b.err != nil })
	return append(known, unknown...), nil
}

const staticTimeout = 5 * time.Second

// readStatic returns the values that a broker has without dynamic configurations.
func (r layerReader) readStatic(ctx context.Context, id int32) (map[string]string, error) {
	static := map[string]string{}
	add := func(name, value string, source kmsg.ConfigSource) {
		_, hasStronger := static[name] // the synonyms come in the order of their precedence
		isStatic := source == kmsg.ConfigSourceStaticBrokerConfig || source == kmsg.ConfigSourceDefaultConfig
		if isStatic && !hasStronger && config.IsTopicDefault(name) {
			static[name] = value
		}
	}
	if id == r.settings.Broker().ID {
		for _, e := range r.settings.DescribeBroker() {
			for _, s := range e.Synonyms {
				add(s.Name, s.Value, s.Source)
			}
		}
		return static, nil
	}
	described, err := r.describeBroker(ctx, id)
	for _, e := range described {
		for _, s := range e.ConfigSynonyms {
			if s.Value != nil {
				add(s.Name, *s.Value, s.Source)
			}
		}
	}
	return static, err
}

func (r layerReader) describeBroker(ctx context.Context, id int32) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	if _, runs := r.view.Snapshot().Broker(id); !runs || r.peers == nil {
		return nil, errors.New("it is not running")
	}
	ctx, cancel := context.WithTimeout(ctx, staticTimeout)
	defer cancel()
	send := func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		req.(*kmsg.DescribeConfigsRequest).IncludeSynonyms = true
		return r.peers.Send(ctx, peer.Target{Broker: id, Purpose: peer.ForReports}, req)
	}
	name := strconv.Itoa(int(id))
	found, err := report.Describe(ctx, send, kmsg.ConfigResourceTypeBroker, []string{name}, nil)
	if err != nil {
		return nil, err
	}
	described, isDescribed := found[name]
	switch {
	case !isDescribed:
		return nil, report.ErrNotDescribed
	case described.ErrorCode == kerr.ClusterAuthorizationFailed.Code:
		return nil, errors.New("the brokers' user needs the right DescribeConfigs on the cluster")
	}
	return described.Configs, kerr.ErrorForCode(described.ErrorCode)
}
