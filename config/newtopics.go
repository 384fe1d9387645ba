package config

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

const createTopics = "gracchus.create.topics"

// newTopics is the validator of the setting gracchus.create.topics, which lists the topics that a broker creates at its start.
type newTopics struct{}

// check implements validator. For an invalid list, it returns the text to quote in the error, and the error's message.
func (newTopics) check(_, list string) (shown, message string) {
	if _, _, err := parseNewTopics(list); err != nil {
		return list, err.Error()
	}
	return "", ""
}

func (newTopics) accepts(_ kind) string {
	return "a comma-separated list of topics, each once, such as orders:3 with 3 partitions, orders:3:2 with 2 replicas, " +
		"or orders:3:2:compact:segment.ms=60000 with a cleanup policy and more configurations of topics"
}

// parseNewTopics reads a list of name:partitions:replicas:configurations. All but the name may be missing. A missing number
// becomes −1, which means the default. It also returns the configurations by topic.
func parseNewTopics(list string) (all []NewTopic, configs map[string]map[string]string, err error) {
	seen := map[string]bool{}
	for _, text := range splitNonEmpty(list) {
		parts := strings.Split(text, ":")
		t := NewTopic{Name: parts[0]}
		if err := protocol.ValidateTopicName(t.Name); err != nil {
			return nil, nil, err
		}
		if seen[t.Name] {
			return nil, nil, fmt.Errorf("the topic %s is there twice", t.Name)
		}
		seen[t.Name] = true
		hasConfigs := len(parts) > 3
		// count parses the number in parts[i].
		count := func(i int, highest int64) (n int64, ok bool) {
			if i >= len(parts) || (parts[i] == "" && hasConfigs) { // it may be empty only before configurations: orders:::compact
				return -1, true
			}
			n, err := strconv.ParseInt(parts[i], 10, 32)
			return n, err == nil && n >= 1 && n <= highest
		}
		partitions, partitionsOK := count(1, math.MaxInt32)
		replicas, replicasOK := count(2, math.MaxInt16)
		if !partitionsOK || !replicasOK {
			return nil, nil, errors.New("a topic is name:partitions:replicas, with numbers from 1")
		}
		t.Partitions = int32(partitions)
		t.ReplicationFactor = int16(replicas)
		if hasConfigs {
			if configs == nil {
				configs = map[string]map[string]string{}
			}
			if configs[t.Name], err = parseTopicConfigs(parts[3:]); err != nil {
				return nil, nil, fmt.Errorf("topic %s: %w", t.Name, err)
			}
		}
		all = append(all, t)
	}
	return all, configs, nil
}

// parseTopicConfigs reads the configurations of one topic, which the caller has split at the colons.
func parseTopicConfigs(items []string) (map[string]string, error) {
	configs := map[string]string{}
	for _, item := range rejoinRoutes(items) {
		name, value, err := parseTopicConfigItem(item)
		if err != nil {
			return nil, err
		}
		configs[name] = value
	}
	if _, err := relayconfig.Parse(configs); err != nil { // checks the configurations gracchus.relay.* together
		return nil, err
	}
	return configs, nil
}

// rejoinRoutes repairs the routes of a relay topic that were split at a colon. For example, gracchus.relay.route.out=region:eu arrives
// as two items. Each item without "=" that follows a route is a part of it.
func rejoinRoutes(items []string) (joined []string) {
	isRoute := func(item string) bool {
		return strings.HasPrefix(item, relayconfig.RoutePrefix) && strings.Contains(item, "=")
	}
	for _, item := range items {
		last := len(joined) - 1
		followsRoute := last >= 0 && isRoute(joined[last])
		if followsRoute && !strings.Contains(item, "=") {
			joined[last] += ":" + item
		} else {
			joined = append(joined, item)
		}
	}
	return joined
}

// parseTopicConfigItem reads name=value, or only a value of cleanup.policy.
func parseTopicConfigItem(item string) (name, value string, err error) {
	name, value, hasName := strings.Cut(item, "=")
	if !hasName {
		name = "cleanup.policy"
		value = item
	}
	asList := strings.ReplaceAll(value, "+", ",") // commas separate the topics, so a list is written as compact+delete
	switch {
	case name == relayconfig.CheckBackoffMS:
		return name, asList, nil
	case isRelayConfig(name): // the caller checks these
		return name, value, nil
	}
	p := topicTable.byName[name]
	if p == nil || item == "" {
		return "", "", fmt.Errorf("%q is no configuration of topics", item)
	}
	if p.kind == kindList {
		value = asList
	}
	if _, invalid := p.parse(value); invalid != nil {
		return "", "", invalid
	}
	return name, value, nil
}
