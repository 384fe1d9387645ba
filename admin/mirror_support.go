package admin

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// MirrorSupport finds the brokers that lack the feature mirror.version. If there is one, it also reads the mirror states of all
// topics. It works even if no mirror is configured. After an error the result may be incomplete.
func MirrorSupport(ctx context.Context, q TopicQuery) (diagnose.MirrorSupport, error) {
	having, lacking, brokersErr := BrokersByMirrorFeature(ctx, q)
	support := diagnose.MirrorSupport{Lacking: lacking, States: map[string]mirrorconfig.State{}}
	names := q.ordinaryTopics()
	if len(having) == 0 || len(lacking) == 0 || len(names) == 0 {
		return support, brokersErr
	}
	// Only a broker with the feature shows the setting's value.
	broker := q.Client.Broker(int(having[0]))
	hasState := func(r kmsg.DescribeConfigsResponseResource) bool {
		_, set := valuesOf(r)[mirrorconfig.TopicState]
		return set
	}
	described, err := describeTopicsIf(ctx, broker, names, hasState, mirrorconfig.TopicState)
	for name, r := range described {
		if hasState(r) { // described also has the topics with an error
			support.States[name] = mirrorconfig.StateOf(valuesOf(r))
		}
	}
	if err != nil {
		return support, err
	}
	if err := firstTopicError(described); err != nil {
		return support, err
	}
	return support, brokersErr
}

// BrokersByMirrorFeature returns the sorted ids of the brokers with and without mirror.version. It leaves out those that do not respond.
func BrokersByMirrorFeature(ctx context.Context, q TopicQuery) (having, lacking []int32, _ error) {
	ids := slices.Sorted(slices.Values(BrokerIDs(q.Metadata)))
	has, errs := AskAll(ids, func(id int32) (bool, error) { return hasMirrorFeature(ctx, q, id) })
	for i, id := range ids {
		if errs[i] != nil {
			continue
		}
		if has[i] {
			having = append(having, id)
		} else {
			lacking = append(lacking, id)
		}
	}
	return having, lacking, firstNonNil(errs)
}

func hasMirrorFeature(ctx context.Context, q TopicQuery, id int32) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, q.patience())
	defer cancel()
	versions, err := Versions(ctx, q.Client.Broker(int(id)))
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(versions.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == feature.Mirror && f.MaxVersion >= feature.MirrorLevel
	}), nil
}
