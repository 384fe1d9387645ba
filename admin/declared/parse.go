package declared

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/admin/relays"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file parses the file of "gracchus apply", which declares what a cluster should have.

// Parse reads a file in YAML or JSON, and makes the checks that need no cluster. It returns the errors joined. Each begins
// with the file's name and the line.
func Parse(name string, data []byte) (*File, error) {
	f := newFile(name)
	if err := f.parse(data); err != nil {
		return nil, err
	}
	return f, nil
}

func (f *File) parse(data []byte) error {
	root, err := f.decode(data)
	if err != nil {
		return err
	}
	// The methods of r take a YAML node and its name for messages. They collect errors in r.errs and go on, so that the user sees
	// several mistakes at once.
	r := &reader{file: f}
	sectionKeys := []string{"topics", "queues", "streams", "relays", "acls", "quotas", rulesKey, NamePatternKey}
	sections := r.fields(root, "the file", sectionKeys...)
	for _, e := range r.entries(sections["topics"], "topics") {
		f.topics[e.key.Value] = r.topic(e)
	}
	for _, e := range r.entries(sections["queues"], "queues") {
		f.queues[e.key.Value] = r.queue(e)
	}
	for _, e := range r.entries(sections["streams"], "streams") {
		f.streams[e.key.Value] = r.streamsGroup(e)
	}
	for _, e := range r.entries(sections["relays"], "relays") {
		if other, twice := f.topics[e.key.Value]; twice {
			r.fail(e.key, "%s also stands under topics, in line %d; keep only this one", e.key.Value, other.line)
		}
		f.topics[e.key.Value] = r.relay(e)
	}
	for _, e := range r.entries(sections["acls"], "acls") {
		f.acls[e.key.Value] = r.rules(e)
	}
	r.quotas(sections["quotas"])
	r.topicRules(sections[rulesKey], sections[NamePatternKey])
	return errors.Join(r.errs...)
}

func (r *reader) topicName(n *yaml.Node) string {
	name, ok := r.text(n, "the name of a topic")
	if err := protocol.ValidateTopicName(name); ok && err != nil {
		r.fail(n, "%.300q is not accepted as the name of a topic: %w", name, err)
	} else if protocol.IsOwnTopic(name) {
		r.fail(n, "topic %s belongs to the brokers; remove it from the file", name)
	}
	return name
}

func (r *reader) topic(e entry) topic {
	fields := r.fields(e.value, "topic "+r.topicName(e.key), "partitions", "replicationFactor", "config")
	return r.topicFields(e, fields, func(name, value string) error {
		if strings.HasPrefix(name, relayconfig.Prefix) {
			return fmt.Errorf("%s is a setting of relay topics; move the topic to relays", name)
		}
		return checkTopicSetting(name, value)
	})
}

// topicFields reads what topics and relay topics have in common.
func (r *reader) topicFields(e entry, fields map[string]*yaml.Node, check func(name, value string) error) topic {
	return topic{
		line:       e.key.Line,
		partitions: r.count(fields["partitions"], "partitions", math.MaxInt32),
		replicas:   r.count(fields["replicationFactor"], "replicationFactor", math.MaxInt16),
		config:     r.config(fields["config"], check),
	}
}

func checkTopicSetting(name, value string) error {
	if !isTopicSetting(name) {
		return fmt.Errorf("a topic has no setting %.100q; docs/reference/settings.md lists the settings", name)
	}
	return config.CheckTopicValues(map[string]string{name: value})
}

func (r *reader) relay(e entry) topic {
	name := r.topicName(e.key)
	fields := r.fields(e.value, "relay topic "+name, "partitions", "replicationFactor", "routes", "config")
	t := r.topicFields(e, fields, checkRelaySetting)
	t.config = merged(relays.Defaults(name), t.config)
	for _, route := range r.entries(fields["routes"], "routes") {
		target := r.topicName(route.key)
		// The condition # matches all records. Without quotes, YAML reads it as a comment, and the value is null.
		if route.value.Kind != yaml.ScalarNode || isNull(route.value) {
			r.wrongType(route.value, "the route to "+target, `a condition in quotes, such as "#"`)
		} else if parsed, err := relays.NewRoute(target, route.value.Value); err != nil {
			r.fail(route.value, "%w", err)
		} else {
			t.config[relayconfig.RoutePrefix+target] = parsed.Condition
		}
	}
	if settings, err := relayconfig.Parse(t.config); err != nil {
		r.fail(e.key, "relay topic %s: %w", name, err)
	} else {
		t.outputTopics = settings.NamedTopics() // such as the targets of routes
	}
	return t
}

func checkRelaySetting(name, value string) error {
	_, fixed := relayconfig.Required()[name] // the values of Kafka's settings that every relay topic must have
	switch {
	case fixed || name == relayconfig.Enable:
		return fmt.Errorf("%s is the same for all relay topics; remove it", name)
	case strings.HasPrefix(name, relayconfig.RoutePrefix):
		return fmt.Errorf("%s is a route; move it to routes", name)
	}
	if err := checkTopicSetting(name, value); err != nil {
		return err
	}
	// Check this value alone, so that an error gets the line number of this setting. relayconfig.Parse accepts only a complete
	// configuration, so the value is put among valid defaults. The maximum delay is an upper limit for other settings. It is
	// made huge here, so that it causes no error. reader.relay later checks the topic's real combination of settings.
	const longestDelayMS = math.MaxInt64 / 4
	alone := merged(relays.Defaults("any"), map[string]string{relayconfig.MaxDelayMS: strconv.FormatInt(longestDelayMS, 10)})
	alone[name] = value
	_, err := relayconfig.Parse(alone)
	return err
}

func (r *reader) queue(e entry) queue {
	what := "queue " + e.key.Value
	fields := r.fields(e.value, what, "topics", "config")
	q := queue{line: e.key.Line, stated: r.config(fields["config"], checkQueueSetting)}
	implied := queues.Defaults(q.stated[groupconfig.DeadLetterTopic]) // what the queue gets unless the file says otherwise
	q.statedOrImplied = merged(implied, q.stated)
	if fields["topics"] == nil {
		r.fail(e.key, "%s needs the key topics, with the topics that it reads", what)
		return q
	}
	for _, n := range r.list(fields["topics"], "topics") {
		q.topics = append(q.topics, r.topicName(n))
	}
	slices.Sort(q.topics)
	q.topics = slices.Compact(q.topics)
	return q
}

func checkQueueSetting(name, value string) error {
	if groupconfig.IsStreamsSetting(name) {
		return fmt.Errorf("%s is a setting of streams groups; move the group to streams", name)
	}
	if !groupconfig.IsSetting(name) {
		return fmt.Errorf("a queue has no setting %.100q; docs/reference/settings.md lists the settings", name)
	}
	return groupconfig.CheckStored(map[string]string{name: value})
}

// config returns the valid settings of a YAML map, in the form that the brokers take. It records an error for each invalid
// setting.
func (r *reader) config(n *yaml.Node, check func(name, value string) error) map[string]string {
	values := map[string]string{}
	for _, e := range r.entries(n, "config") {
		name := e.key.Value
		value, ok := r.setting(name, e.value)
		if !ok {
			continue
		}
		if err := check(name, value); err != nil {
			r.fail(e.key, "%w", &explain.Error{Text: explain.WithNumberRange(err.Error()), Err: err})
		} else {
			values[name] = value
		}
	}
	return values
}

// setting returns the value of a setting as the brokers take it. A setting with several values may be written as a YAML list,
// which is joined with commas. A number with a unit is converted to a plain number. The spaces around commas are dropped in
// every value, whether or not the setting is a list.
func (r *reader) setting(name string, n *yaml.Node) (value string, ok bool) {
	nodes := []*yaml.Node{n}
	takesList := config.IsTopicList(name) || groupconfig.IsList(name) || name == relayconfig.CheckBackoffMS
	if takesList {
		nodes = itemsOf(n)
	}
	var items []string
	for _, node := range nodes {
		written, ok := r.text(node, name)
		if !ok {
			return "", false
		}
		parsed, err := admin.ParseValue(name, written)
		if err != nil {
			r.wrongType(node, name, admin.ValueHelp(name))
			return "", false
		}
		for item := range strings.SplitSeq(parsed, ",") {
			item = strings.TrimSpace(item)
			if name == "cleanup.policy" && slices.Contains(items, item) {
				continue // Kafka 4 shows each policy once, so a file with a repeated one would always seem to differ from the cluster
			}
			items = append(items, item)
		}
	}
	return strings.Join(items, ","), true
}
