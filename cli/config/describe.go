package config

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// An entity is a list of parts, each with a kind and perhaps a name, as in "user alice client app". A part without a name means all
// resources of its kind. A broker that is named "" means the settings that apply to all brokers.

// Described is a resource of "config describe --json".
type Described struct {
	Entity map[string]*string `json:"entity"` // by kind; null is the default
	Config []DescribedValue   `json:"config"`
}

// DescribedValue is one value of a resource.
type DescribedValue struct {
	Name      string  `json:"name"`
	Value     *string `json:"value"` // null: no value, or a secret
	Source    string  `json:"source,omitempty"`
	Sensitive bool    `json:"sensitive,omitempty"`
	ReadOnly  bool    `json:"readOnly,omitempty"`
}

func describeCommand(c *connect.Flags) *cobra.Command {
	var withDefaults, isDefault bool
	describe := cmdline.WithJSON(&cobra.Command{
		Use:   "describe KIND [NAME]",
		Short: "Show what is configured for a topic, group, broker, user, client or IP address",
		Long: `Shows what was set in the cluster for a topic, group or broker, the log levels of a broker,
or the quotas of a user, a client or an IP address. Without a name it shows all of this kind.

With --all it also shows the values from the files of the brokers, and the defaults.`,
		Example: `  gracchus config describe topic orders --all
  gracchus config describe broker 1
  gracchus config describe broker-logger 1
  gracchus config describe user alice client app
  gracchus config describe user`,
		Args:              cmdline.AtLeast(1, "a kind: topic, group, broker, broker-logger, user, client or ip"),
		ValidArgsFunction: completeEntities(c),
		RunE: func(cmd *cobra.Command, args []string) error {
			e, err := parseEntity(args)
			if err != nil {
				return err
			}
			if isDefault {
				if e[0].kind != "broker" || e[0].named {
					return exit.Usagef("--default works only as in: config describe broker --default; " +
						"without a name, the command shows default quotas too")
				}
				e[0].named = true // the name stays ""
			}
			if err := checkBrokerID(e[0]); err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				if err := checkBrokerIsAlive(ctx, cl, e[0]); err != nil {
					return err
				}
				described, err := readEntity(ctx, cl, e, withDefaults) // after an error, still print what was read
				table := configTable(cmd.OutOrStdout(), described, e.hasQuotas())
				printErr := cmdline.PrintResult(cmd, described, table.Print)
				return errors.Join(err, printErr)
			})
		},
	})
	describe.Flags().BoolVar(&withDefaults, "all", false, "show the values from files and the defaults too")
	describe.Flags().BoolVar(&isDefault, "default", false, "show only what is set for all brokers")
	return describe
}

func configTable(out io.Writer, described []Described, areQuotas bool) *output.Table {
	table := output.NewTable(out, "FOR", "NAME", "VALUE", "SET FOR")
	if areQuotas {
		table = output.NewTable(out, "FOR", "NAME", "VALUE")
	}
	for _, d := range described {
		for _, v := range d.Config {
			row := []any{entityText(d.Entity), v.Name, v.Value, v.Source}
			if v.Sensitive {
				row[2] = "[hidden]"
			}
			table.Add(row[:len(table.Header)]...) // quotas have no column for the source
		}
	}
	return table
}

// entityText writes an entity for the first column: "topic orders", or "user alice, client (default)".
func entityText(names map[string]*string) string {
	var e entity
	for _, kind := range []string{"topic", "group", "broker", brokerLogger, "user", "client-id", "ip"} {
		if name, ok := names[kind]; ok {
			shown := "(default)"
			if name != nil {
				shown = *name
			}
			e = append(e, entityPart{kind: kind, name: shown, named: true})
		}
	}
	return e.String()
}

func readEntity(ctx context.Context, cl connect.Cluster, e entity, withDefaults bool) ([]Described, error) {
	if e.hasQuotas() {
		return readQuotas(ctx, cl, e)
	}
	return readConfigs(ctx, cl, e, withDefaults)
}

// readConfigs returns the configurations of topics, groups or brokers, or the levels of loggers. If e has no name, it reads all
// resources of the kind. Unless withDefaults is true, it returns only the values that were set in the cluster.
func readConfigs(ctx context.Context, cl connect.Cluster, e entity, withDefaults bool) ([]Described, error) {
	r := e.resource()
	names := []string{r.Name}
	if err := r.CheckSupport(ctx, cl); err != nil {
		return []Described{}, err
	}
	if !e[0].named {
		var err error
		if names, err = allNames(ctx, cl, e[0].kind); err != nil {
			return nil, err
		}
	}
	found, err := admin.DescribeConfigs(ctx, cl, r.Type, names)
	described := []Described{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		d := Described{Entity: map[string]*string{e[0].kind: &name}, Config: []DescribedValue{}}
		if name == "" { // the settings for all brokers
			d.Entity[e[0].kind] = nil
		}
		for _, key := range slices.Sorted(maps.Keys(found[name])) {
			if v := found[name][key]; withDefaults || v.Dynamic() {
				d.Config = append(d.Config, DescribedValue{
					Name:      v.Name,
					Value:     v.Value,
					Source:    sourceOf(v),
					Sensitive: v.IsSensitive,
					ReadOnly:  v.ReadOnly,
				})
			}
		}
		if e[0].named || len(d.Config) > 0 { // a list of all resources leaves out those without values
			described = append(described, d)
		}
	}
	return described, err
}

// allNames returns the names of all resources of a kind. Of groups, it lists only those with settings. For brokers it adds "",
// which stands for the settings that apply to all brokers.
func allNames(ctx context.Context, cl connect.Cluster, kind string) ([]string, error) {
	if kind == "topic" {
		topics, err := cl.Admin.ListTopicsWithInternal(ctx)
		return topics.Names(), err
	}
	if kind == "group" {
		configured, err := cl.Admin.ListConfigResources(ctx, kadm.ConfigResourceGroupConfig)
		return configured.Names(), err
	}
	m, err := cl.Admin.BrokerMetadata(ctx)
	var names []string
	if kind == "broker" {
		names = append(names, "")
	}
	for _, b := range m.Brokers {
		names = append(names, strconv.Itoa(int(b.NodeID)))
	}
	return names, err
}

// readQuotas returns the quotas of all entities that have the parts of e.
func readQuotas(ctx context.Context, cl connect.Cluster, e entity) ([]Described, error) {
	const exact, every = 0, 2 // the match types of DescribeClientQuotas: one name, or any name
	var components []kmsg.DescribeClientQuotasRequestComponent
	for _, p := range e {
		component := kmsg.NewDescribeClientQuotasRequestComponent()
		component.EntityType = p.kind
		component.MatchType = every
		if p.named {
			component.MatchType = exact
			component.Match = &p.name
		}
		components = append(components, component)
	}
	found, err := admin.FindQuotas(ctx, cl, components...)
	if err != nil {
		return nil, err
	}
	described := []Described{}
	for _, q := range found {
		d := Described{Entity: map[string]*string{}, Config: []DescribedValue{}}
		for kind, name := range q.Entity {
			if name == "" { // the default
				d.Entity[kind] = nil
			} else {
				d.Entity[kind] = &name
			}
		}
		for _, name := range slices.Sorted(maps.Keys(q.Values)) {
			d.Config = append(d.Config, DescribedValue{Name: name, Value: new(admin.FormatQuota(q.Values[name]))})
		}
		described = append(described, d)
	}
	slices.SortFunc(described, func(a, b Described) int { return strings.Compare(entityText(a.Entity), entityText(b.Entity)) })
	return described, nil
}

// ShowGroupSettings prints the settings of a group. If withDefaults is true, it prints the defaults too.
func ShowGroupSettings(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, group string, withDefaults bool) error {
	described, err := readConfigs(ctx, cl, entity{{kind: "group", name: group, named: true}}, withDefaults)
	if err != nil {
		return err
	}
	const areQuotas = false
	table := configTable(cmd.OutOrStdout(), described, areQuotas)
	onTerminal := table.Width > 0
	hasNoSettings := len(described) == 1 && len(described[0].Config) == 0
	if hasNoSettings && onTerminal && !cmdline.WantsJSON(cmd) {
		fmt.Fprintf(cmd.OutOrStdout(), "group %s has no settings of its own; --all shows the defaults\n", output.Printable(group))
	}
	return cmdline.PrintResult(cmd, described, table.Print)
}
