// Package config has the command "config", for configurations, log levels and quotas. An [entity] is what its arguments name.
package config

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Command returns the commands for configurations that the cluster keeps.
func Command() *cobra.Command {
	return connect.Parent(&cobra.Command{
		Use:     "config",
		Aliases: []string{"configs"},
		Short:   "Show and change configurations of topics, groups and brokers, log levels, and quotas",
		Long: `Shows and changes configurations of topics, groups and brokers, the log levels of brokers,
and the quotas of users, clients and IP addresses. Changes apply at once, without a restart.

The kinds are topic, group, broker, broker-logger, user, client and ip. Kafka's names for
them, such as topics or client-id, work too.

` + exit.Help,
		Example: `  gracchus config describe topic orders
  gracchus config alter topic orders --add-config retention.ms=86400000
  gracchus config alter broker-logger 1 --add-config kafka.request.logger=DEBUG
  gracchus config alter user alice --add-config producer_byte_rate=1048576`,
	}, describeCommand, alterCommand)
}

// kinds maps each name that the commands accept for a kind of resource to Kafka's name for it. Topics, groups and brokers
// have configurations, and the loggers of a broker have levels. Users, clients and IP addresses have quotas.
var kinds = map[string]string{
	"topic": "topic", "topics": "topic",
	"group": "group", "groups": "group",
	"broker": "broker", "brokers": "broker",
	"broker-logger": brokerLogger, "broker-loggers": brokerLogger,
	"user": "user", "users": "user",
	"client": "client-id", "clients": "client-id", "client-id": "client-id",
	"ip": "ip", "ips": "ip",
}

const brokerLogger = "broker-logger"

// entity is a resource that the arguments name. It is a list of parts, each with a kind and an optional name: "topic orders"
// has one, and "user alice client app" has two. Only quotas can have two, so the code for other kinds looks only at the first.
type entity []entityPart

type entityPart struct {
	kind  string // a value of kinds
	name  string
	named bool // false if no name was given, which means the default entity or all entities
}

// namesBroker reports whether the part stands for a broker or its loggers.
func (p entityPart) namesBroker() bool { return p.kind == "broker" || p.kind == brokerLogger }

// resourceTypes has the kinds that have a configuration. The others have quotas.
var resourceTypes = map[string]kmsg.ConfigResourceType{
	"topic":      kmsg.ConfigResourceTypeTopic,
	"group":      kmsg.ConfigResourceTypeGroupConfig,
	"broker":     kmsg.ConfigResourceTypeBroker,
	brokerLogger: kmsg.ConfigResourceTypeBrokerLogger,
}

// hasQuotas reports whether the entity is a user, a client or an IP address.
func (e entity) hasQuotas() bool {
	_, hasConfiguration := resourceTypes[e[0].kind]
	return !hasConfiguration
}

func (e entity) String() string {
	var words []string
	for _, p := range e {
		word := strings.TrimSuffix(p.kind, "-id") // users write "client" for Kafka's "client-id"
		if p.named {
			word += " " + p.name
		}
		words = append(words, word)
	}
	return strings.Join(words, ", ")
}

// parseEntity reads KIND [NAME [KIND [NAME]]].
func parseEntity(args []string) (entity, error) {
	var e entity
	for i := 0; i < len(args); i += 2 {
		kind, known := kinds[strings.ToLower(args[i])]
		if !known {
			return nil, exit.Usagef("%q is no kind of configuration; use topic, group, broker, broker-logger, user, client or ip", args[i])
		}
		p := entityPart{kind: kind}
		if i+1 < len(args) {
			p.name = args[i+1]
			p.named = true
		}
		e = append(e, p)
	}
	isUserAndClient := len(e) == 2 && e[0].kind == "user" && e[1].kind == "client-id"
	if len(e) > 1 && !isUserAndClient {
		return nil, exit.Usagef("%s: only a user and a client can be combined, as in: user alice client app", strings.Join(args, " "))
	}
	return e, nil
}

// completeEntities returns the shell completion for KIND and NAME.
func completeEntities(c *connect.Flags) cobra.CompletionFunc {
	const noLimit = 0 // the number of arguments after which the completion stops; 0 means never
	topics := c.CompleteTopics(noLimit)
	kindNames := cmdline.Values("topic", "group", "broker", brokerLogger, "user", "client", "ip")
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		switch {
		case len(args) == 0:
			return kindNames(cmd, args, begun)
		case len(args) == 1 && kinds[args[0]] == "topic":
			return topics(cmd, nil, begun)
		case len(args) == 1 && kinds[args[0]] == "group":
			return c.CompleteGroups(noLimit)(cmd, nil, begun)
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// sourceOf returns the level at which a value is set, for the column SET FOR.
func sourceOf(v admin.ConfigValue) string {
	switch v.Source {
	case kmsg.ConfigSourceDynamicTopicConfig:
		return "topic"
	case kmsg.ConfigSourceGroupConfig:
		return "group"
	case kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicBrokerLoggerConfig:
		return "broker"
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return "all brokers"
	case kmsg.ConfigSourceStaticBrokerConfig:
		return "file"
	case kmsg.ConfigSourceDefaultConfig:
		return "default"
	}
	// Version 0 of DescribeConfigs has no source, only this flag.
	if v.IsDefault {
		return "default"
	}
	return "set"
}

// resource returns the resource of an entity that has no quotas.
func (e entity) resource() admin.Resource {
	return admin.Resource{Type: resourceTypes[e[0].kind], Name: e[0].name}
}

func checkBrokerID(p entityPart) error {
	isNumber := strings.Trim(p.name, "0123456789") == "" // nothing is left without the digits
	if p.namesBroker() && p.named && !isNumber {
		return exit.Usagef("%q is no id of a broker; it takes a number", p.name)
	}
	return nil
}

// checkBrokerIsAlive returns an error, which lists the live brokers, if p names a broker that does not run. Only the broker
// itself can answer requests about its configuration.
func checkBrokerIsAlive(ctx context.Context, cl connect.Cluster, p entityPart) error {
	if !p.namesBroker() || p.name == "" {
		return nil
	}
	m, err := cl.Admin.BrokerMetadata(ctx)
	if err != nil {
		return err
	}
	live := m.Brokers.NodeIDs()
	if id, err := strconv.ParseInt(p.name, 10, 32); err == nil && slices.Contains(live, int32(id)) {
		return nil
	}
	return exit.Errorf(exit.NotFound, "there is no live broker %s; the ids of the live brokers are: %s", p.name, text.Join(live, ","))
}
