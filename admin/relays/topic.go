// Package relays has the rules of relay topics, and the steps that create one and change its routes. The commands, gracchus apply
// and the console share this code. It reaches the cluster as a Kafka client.
//
// Package relay defines the words of relay topics.
package relays

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Defaults returns the settings that a relay topic has unless the user says otherwise.
func Defaults(name string) map[string]string {
	return map[string]string{relayconfig.Enable: "true", relayconfig.FailedTopic: name + relayconfig.FailedSuffix}
}

// Wish is a relay topic that a user asks for.
type Wish struct {
	Name     string
	Size     newtopic.Size // of each new topic
	Routes   []diagnose.RelayRoute
	Checks   bool              // allows half messages; the check topic is NAME.checks, unless Settings names another
	Settings map[string]string // without the routes
}

// Topic is a [Wish] that has passed Check.
type Topic struct {
	Name     string
	Size     newtopic.Size
	Config   map[string]string     // with the routes and the defaults
	Settings *relayconfig.Settings // Config in parsed form
}

// Check adds the defaults, and makes the checks that need no cluster.
func (w Wish) Check() (*Topic, error) {
	if err := protocol.ValidateTopicName(w.Name); err != nil {
		return nil, fmt.Errorf("%q is not accepted as the name of a topic: %w", w.Name, err)
	}
	config := Defaults(w.Name)
	if w.Checks {
		config[relayconfig.CheckTopic] = w.Name + relayconfig.CheckSuffix
	}
	fixed := relayconfig.Required() // the values of Kafka's settings that every relay topic must have
	fixed[relayconfig.Enable] = "true"
	for _, name := range slices.Sorted(maps.Keys(w.Settings)) {
		value := w.Settings[name]
		if needed, isFixed := fixed[name]; isFixed && value != needed {
			return nil, fmt.Errorf("a relay topic needs %s=%s; remove that setting", name, needed)
		}
		hasDefault := config[name] != ""
		if value == "" && hasDefault {
			continue // an empty value keeps the default, such as the name of the failed topic
		}
		config[name] = value
	}
	for _, r := range w.Routes {
		setting := relayconfig.RoutePrefix + r.Target
		if _, twice := config[setting]; twice {
			return nil, errTwoRoutes(r.Target)
		}
		config[setting] = r.Condition
	}
	settings, err := relayconfig.Parse(config)
	if err != nil {
		return nil, err
	}
	if slices.Contains(NamedTopics(settings), w.Name) {
		return nil, fmt.Errorf("topic %s cannot get its own copies; give the relay topic another name, such as %[1]s.in", w.Name)
	}
	return &Topic{Name: w.Name, Size: w.Size, Config: config, Settings: settings}, nil
}

// NamedTopics returns the topics that get records from a relay topic, sorted.
func NamedTopics(settings *relayconfig.Settings) []string {
	return slices.Compact(slices.Sorted(maps.Values(settings.NamedTopics())))
}

// ParseRoutes reads routes in the form TARGET=CONDITION, such as orders=#.
func ParseRoutes(texts []string) (routes []diagnose.RelayRoute, err error) {
	seen := map[string]bool{}
	for _, written := range texts {
		target, condition, found := strings.Cut(written, "=")
		target = strings.TrimSpace(target)
		if !found || protocol.ValidateTopicName(target) != nil {
			return nil, fmt.Errorf("the route %q is not accepted; write TARGET=CONDITION, such as 'orders=#'", written)
		}
		route, err := NewRoute(target, condition)
		if err != nil {
			return nil, err
		}
		if seen[target] {
			return nil, errTwoRoutes(target)
		}
		seen[target] = true
		routes = append(routes, route)
	}
	return routes, nil
}

// NewRoute returns a route whose condition is in its canonical form, or an error if the condition is not valid.
func NewRoute(target, condition string) (diagnose.RelayRoute, error) {
	parsed, err := relayconfig.ParseCondition(condition)
	if err != nil {
		return diagnose.RelayRoute{}, fmt.Errorf("the condition of the route to %s: %w", target, err)
	}
	return diagnose.RelayRoute{Target: target, Condition: parsed.String()}, nil
}

func errTwoRoutes(target string) error {
	return fmt.Errorf("there are two routes to %s; join their conditions with |", target)
}
