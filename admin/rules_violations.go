package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// RuleViolations returns the values of existing topics that are outside the limits (bounds) of a rule, by topic. It judges by the
// defaults of one broker. If it cannot read the settings of some topics, it returns the first error together with the violations of the
// others.
func RuleViolations(ctx context.Context, q TopicQuery, rules *topicrules.Set) (map[string][]topicrules.Violation, error) {
	covered := lists.Filter(q.ordinaryTopics(), rules.Covers)
	hasBounds := slices.ContainsFunc(rules.Rules, func(r *topicrules.Rule) bool { return len(r.Bounds) > 0 })
	if len(covered) == 0 || !hasBounds {
		return nil, nil
	}
	from, err := q.settingsBroker(ctx)
	if err != nil {
		return nil, err
	}
	partitions := map[string][]kmsg.MetadataResponseTopicPartition{}
	for _, t := range q.Metadata.Topics {
		partitions[text.OrEmpty(t.Topic)] = t.Partitions
	}
	found := map[string][]topicrules.Violation{}
	judge := func(name string, values configList) {
		t := values.byName().RuleTopic(name)
		t.Partitions = len(partitions[name])
		t.Replicas = ReplicationFactor(partitions[name])
		if violations := rules.Violations(t); len(violations) > 0 {
			found[name] = violations
		}
	}
	const perRequest = 500
	var errs []error
	for batch := range progress.Chunks(ctx, "reading settings", covered, perRequest) {
		limited, cancel := context.WithTimeout(ctx, q.patience())
		err := eachConfig(limited, from, kmsg.DescribeConfigsRequest{}, kmsg.ConfigResourceTypeTopic, batch, judge)
		cancel()
		// A joined error has one error for each topic that failed. Any other error means that the request itself failed.
		ofTopics, hasResponded := err.(interface{ Unwrap() []error })
		if hasResponded {
			errs = append(errs, ofTopics.Unwrap()...)
		} else if err != nil {
			return found, err
		}
	}
	wasDeleted := func(err error) bool { return errors.Is(err, kerr.UnknownTopicOrPartition) }
	return found, firstNonNil(slices.DeleteFunc(errs, wasDeleted))
}

// RuleTopic returns a topic with these settings as the rules take it, without its partitions and replicas.
func (all ConfigValues) RuleTopic(name string) topicrules.Topic {
	t := topicrules.Topic{Name: name, Overrides: map[string]string{}, Defaults: map[string]string{}}
	for setting, v := range all {
		switch {
		case v.Value == nil:
		case v.IsOwn(TopicResource(name)):
			t.Overrides[setting] = *v.Value
		default:
			t.Defaults[setting] = *v.Value
		}
	}
	return t
}
