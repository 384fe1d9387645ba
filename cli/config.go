package cli

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// configCommand returns the commands for configurations that the cluster keeps.
func configCommand() *cobra.Command {
	return parent(&cobra.Command{
		Use:     "config",
		Aliases: []string{"configs"},
		Short:   "Show and change configurations of topics, groups and brokers, log levels, and quotas",
		Long: `Shows and changes configurations of topics, groups and brokers, the log levels of brokers,
and the quotas of users, clients and IP addresses. Changes apply at once, without a restart.

The kinds are topic, group, broker, broker-logger, user, client and ip. Kafka's names for
them, such as topics or client-id, work too.

` + exitCodes,
		Example: `  gracchus config describe topic orders
  gracchus config alter topic orders --add-config retention.ms=86400000
  gracchus config alter broker-logger 1 --add-config kafka.request.logger=DEBUG
  gracchus config alter user alice --add-config producer_byte_rate=1048576`,
	}, configDescribeCommand, configAlterCommand)
}

// kinds are the kinds of resources, by the names that the commands take. The values are those of Kafka's
// requests; topics, groups and brokers have configurations, the loggers of a broker have levels, the others quotas.
var kinds = map[string]string{
	"topic": "topic", "topics": "topic", "broker": "broker", "brokers": "broker", "broker-logger": brokerLogger, "broker-loggers": brokerLogger,
	"user": "user", "users": "user", "client": "client-id", "clients": "client-id", "client-id": "client-id", "ip": "ip", "ips": "ip",
	"group": "group", "groups": "group",
}

const brokerLogger = "broker-logger"

// entity is a resource that the arguments name, such as "topic orders" or "user alice client app".
type entity []entityPart

type entityPart struct {
	kind  string // a value of kinds
	name  string
	named bool // false: the default, or all
}

func (e entity) hasQuotas() bool { return resourceTypes[e[0].kind] == 0 }

func (e entity) String() string {
	var words []string
	for _, p := range e {
		word := strings.TrimSuffix(p.kind, "-id")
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
			return nil, usageError("%q is no kind of configuration; use topic, group, broker, broker-logger, user, client or ip", args[i])
		}
		p := entityPart{kind: kind}
		if i+1 < len(args) {
			p.name, p.named = args[i+1], true
		}
		e = append(e, p)
	}
	if len(e) == 2 && (e[0].kind != "user" || e[1].kind != "client-id") || len(e) > 2 {
		return nil, usageError("%s: only a user and a client can be combined, as in: user alice client app", strings.Join(args, " "))
	}
	return e, nil
}

func completeEntities(c *connection) cobra.CompletionFunc {
	topics, kindNames := c.completeTopics(0), values("topic", "group", "broker", brokerLogger, "user", "client", "ip")
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		switch {
		case len(args) == 0:
			return kindNames(cmd, args, begun)
		case len(args) == 1 && kinds[args[0]] == "topic":
			return topics(cmd, nil, begun)
		case len(args) == 1 && kinds[args[0]] == "group":
			return c.completeGroups(0)(cmd, nil, begun)
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

var nextProperty = regexp.MustCompile(`,\s*([A-Za-z][A-Za-z0-9._-]*)=`)

// propertyEnd returns the index of the comma after the first property of a text, or −1 if there is only one.
// A value in brackets may have any text. So may the condition of a route, but for what looks like a setting
// of a topic.
func propertyEnd(text string) int {
	name, value, _ := strings.Cut(text, "=")
	bracketed := strings.HasPrefix(value, "[") && strings.Contains(value, "]")
	isRoute := strings.HasPrefix(strings.TrimSpace(name), relayconfig.RoutePrefix)
	for _, match := range nextProperty.FindAllStringSubmatchIndex(text, -1) {
		comma, next := match[0], text[match[2]:match[3]]
		switch {
		case bracketed && !strings.Contains(text[:comma], "]"):
		case isRoute && !strings.Contains(next, ".") && !config.IsTopicConfig(next):
		default:
			return comma
		}
	}
	return -1
}

// parseConfigs reads flags such as --config cleanup.policy=compact,delete. As with Kafka's tools, one flag can
// have several properties, with commas between them, and lists may be in brackets.
func parseConfigs(flag string, texts []string) (all []property, err error) {
	for _, text := range texts {
		for text != "" {
			one, rest := text, ""
			if end := propertyEnd(text); end >= 0 {
				one, rest = text[:end], strings.TrimSpace(text[end+1:])
			}
			name, value, found := strings.Cut(one, "=")
			if name = strings.TrimSpace(name); !found || name == "" {
				return nil, usageError("--%s %q is not accepted; it takes name=value", flag, one)
			}
			if strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]") {
				value = value[1 : len(value)-1]
			}
			if hasProperty(all, name) {
				return nil, usageError("--%s has %s twice", flag, name)
			}
			all = append(all, property{name, value})
			text = rest
		}
	}
	return all, nil
}

// sourceOf says for what a value is set.
func sourceOf(v configValue) string {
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
	if v.IsDefault {
		return "default"
	}
	return "set"
}

// message returns a text of a response, or "" for null.
func message(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// resourceTypes has the kinds that have a configuration. The others have quotas.
var resourceTypes = map[string]kmsg.ConfigResourceType{
	"topic":      kmsg.ConfigResourceTypeTopic,
	"group":      kmsg.ConfigResourceTypeGroupConfig,
	"broker":     kmsg.ConfigResourceTypeBroker,
	brokerLogger: kmsg.ConfigResourceTypeBrokerLogger,
}

// resource returns the resource of an entity that has no quotas.
func (e entity) resource() resource { return resource{resourceTypes[e[0].kind], e[0].name} }

func checkBrokerID(p entityPart) error {
	if (p.kind == "broker" || p.kind == brokerLogger) && p.named && strings.Trim(p.name, "0123456789") != "" {
		return usageError("%q is no id of a broker; it takes a number", p.name)
	}
	return nil
}

// checkBrokerIsAlive returns an error that names the live brokers if p names another one. Requests about a broker
// go to that broker.
func checkBrokerIsAlive(ctx context.Context, cl cluster, p entityPart) error {
	if p.kind != "broker" && p.kind != brokerLogger || p.name == "" {
		return nil
	}
	m, err := cl.admin.BrokerMetadata(ctx)
	if err != nil {
		return err
	}
	live := m.Brokers.NodeIDs()
	if id, err := strconv.ParseInt(p.name, 10, 32); err == nil && slices.Contains(live, int32(id)) {
		return nil
	}
	return exitErrorf(exitNotFound, "there is no live broker %s; the ids of the live brokers are: %s", p.name, text.Join(live, ","))
}

// formatQuota writes a quota without a needless fraction.
func formatQuota(value float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.6f", value), "0"), ".")
}

// checkChange returns an error if a property is both set and deleted.
func checkChange(set []property, remove []string) error {
	for _, p := range set {
		if slices.Contains(remove, p.name) {
			return usageError("%s is both set and deleted", p.name)
		}
	}
	return nil
}
