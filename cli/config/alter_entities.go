package config

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/admin/relays"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// outcome has the warnings about a change.
type outcome struct {
	warnings       []string
	notSetWarnings map[string]string // a warning for each name that was to be deleted, but had no value
}

// print says whether something has changed. Deleting a value that is not set is no error, so that scripts can repeat a command.
func (o outcome) print(cmd *cobra.Command, what string, set []admin.Property, remove []string) {
	if len(set) == 0 && len(o.notSetWarnings) == len(remove) {
		fmt.Fprintf(cmd.OutOrStdout(), "nothing has changed in the configuration of %s\n", output.Printable(what))
	} else {
		fmt.Fprintf(cmd.OutOrStdout(), "changed the configuration of %s\n", output.Printable(what))
	}
	for _, warning := range slices.Concat(slices.Sorted(maps.Values(o.notSetWarnings)), o.warnings) {
		output.Warn(cmd.ErrOrStderr(), warning)
	}
}

// alterConfigs changes the settings of a topic, a group or a broker, or the levels of loggers.
func alterConfigs(ctx context.Context, cl connect.Cluster, r admin.Resource, written []admin.Property, remove []string) (outcome, error) {
	set, err := admin.ParseValues(written) // converts values with units, such as 7d, to plain numbers
	if err != nil {
		return outcome{}, err
	}
	if r.Type == kmsg.ConfigResourceTypeGroupConfig {
		return alterGroup(ctx, cl, queues.Wish{Name: r.Name, Set: set, Remove: remove})
	}
	change := admin.ConfigChange{Resource: r, Set: set, Remove: remove}
	state := change.StateForWarnings(ctx, cl.Client.Client) // the settings before the change, from which the warnings are made
	if err := change.CheckRules(state); err != nil {
		return outcome{}, err
	}
	broker, err := change.Broker(ctx, cl.Client.Client, state)
	if err != nil {
		return outcome{}, err
	}
	if err := r.Alter(ctx, broker, set, remove); err != nil {
		return outcome{}, err
	}
	done := outcome{notSetWarnings: change.UselessDeletions(state)}
	// Deleting a setting that had no value changes nothing, and has its warning already. So leave these out of the checks below.
	change.Remove = slices.DeleteFunc(slices.Clone(remove), func(name string) bool { return done.notSetWarnings[name] != "" })
	reviewWarnings := change.Review(state).Warnings
	misspelt := change.MisspeltNames(ctx, cl.Client.Client)
	relayWarnings := relays.ChangeWarnings(ctx, cl.Client.Client, change, state.Values)
	done.warnings = slices.Concat(reviewWarnings, misspelt, relayWarnings)
	return done, nil
}

// alterGroup changes the settings of a group. The group may be a queue, so package queues checks the change, and makes it. wish
// describes the change.
func alterGroup(ctx context.Context, cl connect.Cluster, wish queues.Wish) (outcome, error) {
	plan, err := queues.PlanChange(ctx, cl.Client.Client, wish)
	if err != nil {
		return outcome{}, err
	}
	done := outcome{notSetWarnings: plan.UselessDeletions, warnings: plan.Warnings}
	err = plan.Execute(ctx, cl.Client.Client, func(string) {}) // this plan creates no topic, so it has nothing to report
	if errors.Is(err, admin.ErrPauseUnconfirmed) {
		// The change has paused a queue, and some broker has not confirmed the pause yet. That is only a warning here: unlike
		// "group pause", this command promises only to store the setting.
		done.warnings = append(done.warnings, text.OneLine(err))
		return done, nil
	}
	return done, err
}

// alterQuotas changes the quotas of a user, client or address.
func alterQuotas(ctx context.Context, cl connect.Cluster, e entity, set []admin.Property, remove []string) (outcome, error) {
	whom := admin.QuotaEntity{}
	for _, p := range e {
		if p.named && p.name == "" {
			return outcome{}, fmt.Errorf("the name of the %s is empty; --default changes the quota of all without their own", p.kind)
		}
		whom[p.kind] = p.name // "" stands for the default
	}
	for _, p := range set {
		_, err := admin.ParseQuota(p.Name, p.Value)
		if errors.Is(err, admin.ErrNoLimit) {
			return outcome{}, exit.Usagef("%w; --delete-config %s removes the quota", err, p.Name)
		}
		if err != nil {
			return outcome{}, exit.With(exit.Usage, err)
		}
		if err := whom.CheckQuotaName(p.Name); err != nil {
			return outcome{}, err
		}
	}
	done := outcome{warnings: whom.Warnings(set, remove), notSetWarnings: whom.UselessDeletions(ctx, cl, remove)}
	return done, whom.Alter(ctx, cl, set, remove)
}
