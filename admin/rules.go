package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// This file reads the rules for topics, and finds the brokers that enforce them. Both need DescribeConfigs on the cluster.

// AllBrokers is the resource that has the dynamic defaults of all brokers, and so the rules for topics.
var AllBrokers = Resource{Type: kmsg.ConfigResourceTypeBroker}

// Rules are the rules for topics of a cluster.
type Rules struct {
	*topicrules.Set
	Settings map[string]string // what Set was parsed from
}

// NewRules parses the rules among the settings of all brokers.
func NewRules(settings map[string]string) Rules {
	return Rules{Set: topicrules.Parse(settings), Settings: ruleconfig.Select(settings)}
}

// ErrRulesHidden means that rules are stored, but cannot be read. A broker hides the value of each setting that it does not know.
var ErrRulesHidden = errors.New("the cluster has rules for topics, but no broker that responds knows them")

// ReadRules asks one broker for the rules. If that broker hides them, it asks one that enforces them.
func ReadRules(ctx context.Context, client *kgo.Client, from kmsg.Requestor) (Rules, error) {
	values, err := AllBrokers.Describe(ctx, from)
	if err == nil && hidesRules(values) {
		values, err = describeAtEnforcer(ctx, client, from)
	}
	if err != nil {
		return NewRules(nil), err
	}
	return NewRules(values.Own(AllBrokers)), nil
}

func describeAtEnforcer(ctx context.Context, client *kgo.Client, from kmsg.Requestor) (ConfigValues, error) {
	metadata, err := Brokers(ctx, from)
	if err != nil {
		return nil, err
	}
	support := FindRuleSupport(ctx, client, BrokerIDs(metadata))
	if len(support.Enforcing) == 0 {
		return nil, ErrRulesHidden
	}
	return AllBrokers.Describe(ctx, client.Broker(int(support.Enforcing[0])))
}

func hidesRules(values ConfigValues) bool {
	for name, v := range values {
		if v.IsSensitive && ruleconfig.IsSetting(name) {
			return true
		}
	}
	return false
}

// RulesForWarnings is like [ReadRules], but uses only a part of the time that ctx has left. If the rules cannot be read, the result
// has none. So it never proves that a topic is unprotected.
func RulesForWarnings(ctx context.Context, client *kgo.Client) Rules {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	rules, _ := ReadRules(ctx, client, quickestBroker(ctx, client))
	return rules
}

// RuleSupport says which brokers enforce rules for topics.
type RuleSupport struct {
	Enforcing, Ignoring, Unknown []int32
	Err                          error // why the first broker of Unknown did not say
}

// FindRuleSupport asks each of the brokers whether it enforces rules. A broker does if it shows a value for the setting NamePattern.
func FindRuleSupport(ctx context.Context, client *kgo.Client, brokers []int32) (s RuleSupport) {
	ctx, cancel := context.WithTimeout(ctx, brokerPatience)
	defer cancel()
	described, errs := AskAll(brokers, func(id int32) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
		return BrokerSettings(ctx, client.Broker(int(id)), id, ruleconfig.NamePattern)
	})
	knowsRules := func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
		return c.Name == ruleconfig.NamePattern && !c.IsSensitive && c.Value != nil
	}
	for i, id := range brokers {
		switch {
		case errs[i] != nil:
			s.Unknown = append(s.Unknown, id)
			if s.Err == nil {
				s.Err = explain.For(errs[i], "", "broker %d", id)
			}
		case slices.ContainsFunc(described[i], knowsRules):
			s.Enforcing = append(s.Enforcing, id)
		default:
			s.Ignoring = append(s.Ignoring, id)
		}
	}
	return s
}
