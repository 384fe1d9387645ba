package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

var topicsTool = tool{
	valueOptions: connectionOptions + "topic topic-id partitions replication-factor replica-assignment config " +
		"partition-size-limit-per-response", // this one only tunes Kafka's client
	switches: "list create describe delete alter if-exists if-not-exists exclude-internal topics-with-overrides " +
		"under-replicated-partitions unavailable-partitions under-min-isr-partitions at-min-isr-partitions",
	run: runTopics,
}

func runTopics(c *call) error {
	action, err := c.oneOf("list", "create", "describe", "delete", "alter")
	if err != nil {
		return err
	}
	if err := checkTopicOptions(c, action); err != nil {
		return err
	}
	switch action {
	case "list":
		err = listTopics(c)
	case "create":
		err = createTopics(c)
	case "describe":
		err = describeTopics(c)
	case "delete":
		err = changeTopics(c, "delete", "--yes") // Kafka's commands ask for no confirmation
	case "alter":
		err = changeTopics(c, "alter", c.pass("partitions")...)
	}
	if err != nil {
		c.printf("Error while executing topic command : %s\n", text.OneLine(err))
	}
	return err
}

// actionOptions has the options of each action, apart from those that all actions take.
var actionOptions = map[string][]string{
	"list":     {"exclude-internal", "topic-id"},
	"create":   {"partitions", "replication-factor", "replica-assignment", "config", "if-not-exists", "topic-id"},
	"describe": append(partitionFilterNames(), "exclude-internal", "topic-id", "topics-with-overrides", "if-exists"),
	"delete":   {"if-exists"},
	"alter":    {"partitions", "if-exists"},
}

// refuseForeignOptions refuses the options of other actions. Such an option may show that the user meant another action, or may look as
// if it kept some topics from being changed.
func refuseForeignOptions(c *call, action string) error {
	for _, other := range slices.Sorted(maps.Keys(actionOptions)) {
		for _, option := range actionOptions[other] {
			if slices.Contains(actionOptions[action], option) {
				continue
			}
			if err := c.exclude(action, option); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkTopicOptions(c *call, action string) error {
	if action == "alter" { // these errors say what to use
		if err := c.exclude("alter", "config"); err != nil {
			return fmt.Errorf("%w; use kafka-configs", err)
		}
		if err := c.exclude("alter", "replication-factor", "replica-assignment"); err != nil {
			return fmt.Errorf("%w here; use gracchus topic alter --replication-factor, or gracchus topic move", err)
		}
	}
	if err := refuseForeignOptions(c, action); err != nil {
		return err
	}
	switch action {
	case "create":
		return errors.Join(c.need("topic"), c.exclude("replica-assignment", "partitions", "replication-factor"))
	case "describe":
		return c.exclude("topics-with-overrides", partitionFilterNames()...)
	case "delete":
		return c.need("topic")
	case "alter":
		return c.need("topic", "partitions")
	}
	return nil
}

// topicPatterns returns a pattern for each --topic.
func topicPatterns(c *call) (patterns []*regexp.Regexp, err error) {
	isChange := c.has("delete") || c.has("alter")
	for _, written := range c.values["topic"] {
		if isChange && protocol.ValidateTopicName(written) == nil {
			written = regexp.QuoteMeta(written) // in Kafka, the deletion of orders.eu also deletes orders-eu
		}
		pattern, err := topicPattern(written)
		if err != nil {
			return nil, err
		}
		patterns = append(patterns, pattern)
	}
	return patterns, nil
}

// isSelected reports whether the options select a topic.
func isSelected(c *call, patterns []*regexp.Regexp, t topic) bool {
	switch {
	case t.IsInternal && c.has("exclude-internal"):
		return false
	case c.has("topic-id") && c.has("describe"):
		return protocol.TopicID(t.TopicID).String() == c.get("topic-id")
	}
	matches := func(pattern *regexp.Regexp) bool { return pattern.MatchString(nameOf(t)) }
	return len(patterns) == 0 || slices.ContainsFunc(patterns, matches)
}

// selectedTopics returns the topics that the options select. Except for --list and --if-exists, it is an error if --topic-id or
// any --topic matches no topic.
func selectedTopics(ctx context.Context, c *call, cl connect.Cluster) ([]topic, error) {
	patterns, err := topicPatterns(c)
	if err != nil {
		return nil, err
	}
	found, err := findTopics(ctx, cl, func(t topic) bool { return isSelected(c, patterns, t) })
	if err != nil {
		return nil, err
	}
	switch {
	case c.has("list"), c.has("if-exists"):
		return found, nil
	case c.has("topic-id") && len(found) == 0:
		return nil, kafkaError(fmt.Sprintf("TopicId '%s' does not exist as expected", c.get("topic-id")))
	case c.has("topic-id"):
		return found, nil
	}
	names := namesOf(found)
	for i, pattern := range patterns {
		if !slices.ContainsFunc(names, pattern.MatchString) {
			return nil, kafkaError(fmt.Sprintf("Topic '%s' does not exist as expected", c.values["topic"][i]))
		}
	}
	return found, nil
}

// kafkaError is an error in Kafka's words, for which scripts search.
type kafkaError string

func (e kafkaError) Error() string { return string(e) }

func selectedNames(c *call) (names []string, err error) {
	err = c.withCluster(func(ctx context.Context, cl connect.Cluster) error {
		found, err := selectedTopics(ctx, c, cl)
		names = namesOf(found)
		return err
	})
	return names, err
}

func listTopics(c *call) error {
	names, err := selectedNames(c)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		c.printf("\n")
	}
	for _, name := range names {
		c.printf("%s\n", name)
	}
	return nil
}

// changeTopics runs a subcommand of "gracchus topic" for the selected topics. Kafka prints nothing about it.
func changeTopics(c *call, subcommand string, flags ...string) error {
	names, err := selectedNames(c)
	if err != nil || len(names) == 0 {
		return err
	}
	if subcommand == "delete" {
		flags = append(flags, c.pass("if-exists")...) // somebody else may delete a topic meanwhile
	}
	_, err = c.capture("topic", subcommand, slices.Concat(flags, []string{"--"}, names)...)
	return err
}
