package relays

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/targettopic"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// Each route is a setting of the relay topic: its name is RoutePrefix plus the target, and its value is the condition.

// RouteChange has the steps that add or remove routes. PlanRoutes and PlanRemoval make it, and Execute carries it out.
type RouteChange struct {
	Warnings []string

	change    admin.ConfigChange
	newTopics []newtopic.Planned // the targets that must be created
	done      []string           // the lines that Execute reports after a success, one for each route; empty if there is nothing to do
}

// RouteExistsError means that a target has a route with another condition.
type RouteExistsError struct{ Relay, Target, Condition string }

func (e *RouteExistsError) Error() string {
	return fmt.Sprintf("the route from %s to %s exists with the condition %q", e.Relay, e.Target, e.Condition)
}

// ErrNoRoute means that a target has no route.
var ErrNoRoute = errors.New("there is no route")

// PlanRoutes plans to add routes to the named relay topic, and to create their missing targets with the given size. With replace,
// an existing route may get another condition.
func PlanRoutes(
	ctx context.Context, client *kgo.Client, name string, routes []diagnose.RelayRoute, size newtopic.Size, replace bool,
) (*RouteChange, error) {
	relay, err := admin.FindRelay(ctx, client, name)
	if err != nil {
		return nil, err
	}
	c := &RouteChange{change: admin.ConfigChange{Resource: admin.TopicResource(name)}}
	var targets []string
	for _, r := range routes {
		setting := relayconfig.RoutePrefix + r.Target
		old, exists := relay.Config[setting]
		old = strings.TrimSpace(old)
		switch {
		case !exists:
			c.done = append(c.done, fmt.Sprintf("added the route from %s to %s", name, r.Target))
		case old == r.Condition:
			c.done = append(c.done, fmt.Sprintf("the route from %s to %s exists already", name, r.Target))
		case replace:
			c.done = append(c.done, fmt.Sprintf("replaced the route from %s to %s, whose condition was %s", name, r.Target, old))
		default:
			return nil, &RouteExistsError{Relay: name, Target: r.Target, Condition: old}
		}
		targets = append(targets, r.Target)
		c.change.Set = append(c.change.Set, admin.Property{Name: setting, Value: r.Condition})
	}
	present, err := c.change.Resource.Describe(ctx, client)
	if err != nil {
		return nil, err
	}
	if err := c.planTargets(ctx, client, targets, size, present); err != nil {
		return nil, err
	}
	return c, c.review(ctx, client, present)
}

// planTargets plans to create the targets that do not exist. present has the relay topic's settings.
func (c *RouteChange) planTargets(
	ctx context.Context, client *kgo.Client, targets []string, size newtopic.Size, present admin.ConfigValues,
) error {
	relay := c.change.Resource
	relaySize, err := newtopic.DefaultSize.Like(ctx, client, relay.Name) // the relay topic's partitions and replicas
	if err != nil {
		return err
	}
	// New targets take the relay topic as their model, because they should keep their records just as safely.
	model := targettopic.Topic{Replicas: int(relaySize.Replicas), Overrides: present.Own(relay)}
	topics, err := missingTargets(ctx, client, targets, model, size)
	if err != nil {
		return err
	}
	if len(topics) == 0 {
		return nil
	}
	// Before any topic is created, check that the user is allowed to change the routes. A validation of the change shows that,
	// because the brokers check the permissions first.
	err = relay.Validate(ctx, client, c.change.Set, nil)
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return err
	case errors.As(err, new(*explain.Error)): // any other refusal by a broker is expected, because the targets do not exist yet
	case err != nil:
		return err
	}
	c.newTopics, err = newtopic.Validate(ctx, client, topics...)
	return err
}

// PlanRemoval plans to remove the routes to some targets. Without ifExists, a missing route is an [ErrNoRoute].
func PlanRemoval(ctx context.Context, client *kgo.Client, name string, targets []string, ifExists bool) (*RouteChange, error) {
	relay, err := admin.FindRelay(ctx, client, name)
	if err != nil {
		return nil, err
	}
	c := &RouteChange{change: admin.ConfigChange{Resource: admin.TopicResource(name)}}
	var errs []error
	for _, target := range lists.Distinct(targets) {
		setting := relayconfig.RoutePrefix + target
		if _, exists := relay.Config[setting]; exists {
			c.change.Remove = append(c.change.Remove, setting)
			c.done = append(c.done, fmt.Sprintf("removed the route from %s to %s", name, target))
		} else if !ifExists {
			errs = append(errs, fmt.Errorf("%w from %s to %s", ErrNoRoute, name, target))
		}
	}
	if len(errs) > 0 {
		return c, errors.Join(errs...)
	}
	if len(c.done) == 0 {
		return c, nil
	}
	present, err := c.change.Resource.Describe(ctx, client)
	if err != nil {
		return nil, err
	}
	return c, c.review(ctx, client, present)
}

// review checks the settings that the relay topic would have after the change, and adds the warnings. present has its settings now.
func (c *RouteChange) review(ctx context.Context, client *kgo.Client, present admin.ConfigValues) error {
	after, err := settingsAfter(c.change, present)
	if err != nil {
		return fmt.Errorf("%s: %w", c.change.Resource, err)
	}
	if after == nil { // no relay settings would be left
		return fmt.Errorf("%s %w", c.change.Resource, admin.ErrNotRelay)
	}
	general := c.change.Review(admin.ConfigState{Values: present})
	c.Warnings = slices.Concat(newtopic.Warnings(c.newTopics), general.Warnings, changeWarnings(ctx, client, c.change, after, c.newTopics))
	return nil
}

// Execute creates the targets, and changes the routes.
func (c *RouteChange) Execute(ctx context.Context, client *kgo.Client, report newtopic.Report) error {
	if len(c.done) == 0 {
		return nil
	}
	if err := newtopic.CreateAll(ctx, client, c.newTopics, report); err != nil {
		return err
	}
	if err := c.change.Resource.Alter(ctx, client, c.change.Set, c.change.Remove); err != nil {
		return err
	}
	for _, line := range c.done {
		report(line)
	}
	return nil
}
