package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A value for all brokers replaces the default of each broker, which may be in that broker's file. The resource "all brokers" does not
// show these defaults. This file reads them from the brokers themselves.

// readEachBroker returns the settings of each broker that runs or has a replica, without the values that are set for this one broker.
func readEachBroker(ctx context.Context, client *kgo.Client, from kmsg.Requestor) (ReplicaSettings, error) {
	metadata, err := Metadata(ctx, from)
	if err != nil {
		return nil, err
	}
	all := ReplicaSettings{}
	for id := range ReplicaCounts(metadata) {
		all[id] = BrokerValues{Err: errNotRunning(id)}
	}
	ctx, cancel := context.WithTimeout(ctx, brokerPatience)
	defer cancel()
	live := BrokerIDs(metadata)
	found, errs := AskAll(live, func(id int32) (ConfigValues, error) {
		name := strconv.Itoa(int(id))
		described, err := DescribeWithDefaults(ctx, client.Broker(int(id)), kmsg.ConfigResourceTypeBroker, []string{name})
		return described[name], err
	})
	for i, id := range live {
		if found[i] == nil {
			all[id] = BrokerValues{Err: whyNoSettings(id, errs[i])}
		} else {
			all[id] = BrokerValues{Values: withoutOwnLayer(found[i])}
		}
	}
	return all, nil
}

func errNotRunning(broker int32) error { return fmt.Errorf("broker %d is not running", broker) }

// withoutOwnLayer returns the values that a broker would have if none were set for it alone.
func withoutOwnLayer(values ConfigValues) ConfigValues {
	values = maps.Clone(values)
	for name, v := range values {
		if v.Source != kmsg.ConfigSourceDynamicBrokerConfig {
			continue
		}
		inherited := ConfigValue{Name: name, Source: kmsg.ConfigSourceDefaultConfig}
		if value, known := v.Default(Resource{Type: kmsg.ConfigResourceTypeBroker}); known {
			inherited.Value = &value
			inherited.ConfigSynonyms = slices.Clone(v.ConfigSynonyms[1:])
			inherited.Source = inherited.ConfigSynonyms[0].Source
		}
		values[name] = inherited
	}
	return values
}
