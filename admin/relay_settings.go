package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// RelaySettings returns the relay topics among the topics of the query, sorted by name. Unlike [Relays], it reads only their
// settings, so the fields Partitions and Missing stay empty. If some topics cannot be read, it returns the others together with
// the first error.
func RelaySettings(ctx context.Context, q TopicQuery) ([]diagnose.RelayTopic, error) {
	topics := []diagnose.RelayTopic{} // not nil, so that JSON has no null
	names := q.ordinaryTopics()
	if len(names) == 0 {
		return topics, nil
	}
	from, err := q.settingsBroker(ctx)
	if err != nil {
		return topics, err
	}
	// First find the relay topics by asking for one setting: FailedTopic, which only relay topics have. The test looks only at the
	// setting's name, because an Apache Kafka broker hides the values of settings that it does not know.
	isRelay := func(r kmsg.DescribeConfigsResponseResource) bool {
		return slices.ContainsFunc(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return c.Name == relayconfig.FailedTopic })
	}
	selected, err := describeTopicsIf(ctx, from, names, isRelay, relayconfig.FailedTopic)
	if err == nil {
		err = firstTopicError(selected) // selected also has the topics that could not be read
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !isRelay(selected[name]) })

	// Then read all settings of these topics.
	described, describeErr := describeTopics(ctx, from, names)
	for _, name := range slices.Sorted(maps.Keys(described)) {
		if described[name].ErrorCode == 0 {
			topics = append(topics, relayTopic(described[name]))
		}
	}
	if err == nil {
		err = describeErr
	}
	if err == nil {
		err = firstTopicError(described)
	}
	return topics, err
}

func relayTopic(r kmsg.DescribeConfigsResponseResource) diagnose.RelayTopic {
	t := diagnose.RelayTopic{
		Name:       r.ResourceName,
		Routes:     []diagnose.RelayRoute{},
		Config:     map[string]string{},
		Missing:    []string{},
		Partitions: []diagnose.RelayPartition{},
	}
	for _, c := range r.Configs {
		switch {
		case !strings.HasPrefix(c.Name, relayconfig.Prefix):
		case c.Value == nil:
			t.Error = "the brokers do not support relay topics, and hide their settings"
			return t
		case c.Source != kmsg.ConfigSourceDefaultConfig:
			t.Config[c.Name] = *c.Value
		}
	}
	// Read the values directly, because relayconfig.Parse would refuse the settings of a later release.
	for _, name := range slices.Sorted(maps.Keys(t.Config)) {
		if target, isRoute := strings.CutPrefix(name, relayconfig.RoutePrefix); isRoute {
			t.Routes = append(t.Routes, diagnose.RelayRoute{Target: target, Condition: strings.TrimSpace(t.Config[name])})
		}
	}
	t.AlternateTopic = strings.TrimSpace(t.Config[relayconfig.AlternateTopic])
	t.FailedTopic = strings.TrimSpace(t.Config[relayconfig.FailedTopic])
	t.CheckTopic = strings.TrimSpace(t.Config[relayconfig.CheckTopic])
	return t
}

// chooseBroker chooses the broker to ask for the settings of topics. It asks all brokers at once, and returns the first that
// announces the relay feature, because other brokers hide the relay settings. If none does, it returns any that responds.
func chooseBroker(ctx context.Context, q TopicQuery) (kmsg.Requestor, error) {
	type result struct {
		broker    kmsg.Requestor
		supported bool
		err       error
	}
	results := make(chan result, len(q.Metadata.Brokers))
	for _, b := range q.Metadata.Brokers {
		go func() {
			// Do not cancel the request when another broker is chosen. kgo would close its connection, which other requests
			// may be using.
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), q.patience())
			defer cancel()
			r := result{broker: q.Client.Broker(int(b.NodeID))}
			r.supported, r.err = supportsRelay(ctx, r.broker)
			results <- r
		}()
	}
	var chosen kmsg.Requestor
	err := errors.New("no broker is reachable")
	for range q.Metadata.Brokers {
		r, ctxErr := async.Receive(ctx, results)
		if ctxErr != nil {
			err = ctxErr
			break
		}
		switch {
		case r.supported:
			return r.broker, nil
		case r.err == nil:
			chosen = r.broker
		default:
			err = r.err
		}
	}
	if chosen == nil {
		return nil, err
	}
	return chosen, nil
}

func supportsRelay(ctx context.Context, broker kmsg.Requestor) (bool, error) {
	resp, err := Versions(ctx, broker)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(resp.SupportedFeatures,
		func(f kmsg.ApiVersionsResponseSupportedFeature) bool { return f.Name == feature.Relay }), nil
}
