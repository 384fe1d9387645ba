package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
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

func (e entity) hasQuotas() bool {
	return e[0].kind != "topic" && e[0].kind != "group" && e[0].kind != "broker" && e[0].kind != brokerLogger
}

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

// property is one name=value of a flag.
type property struct{ name, value string }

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
			if slices.ContainsFunc(all, func(p property) bool { return p.name == name }) {
				return nil, usageError("--%s has %s twice", flag, name)
			}
			all, text = append(all, property{name, value}), rest
		}
	}
	return all, nil
}

// configValue is one value of a configuration.
type configValue struct {
	kmsg.DescribeConfigsResponseResourceConfig
}

// dynamic reports whether the value was set in the cluster, and not in a broker's file.
func (v configValue) dynamic() bool {
	switch v.Source {
	case -1: // brokers before Kafka 1.1
		return !v.IsDefault && !v.ReadOnly
	case kmsg.ConfigSourceDynamicTopicConfig, kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig, kmsg.ConfigSourceDynamicBrokerLoggerConfig, kmsg.ConfigSourceGroupConfig:
		return true
	}
	return false
}

// text returns the value for people.
func (v configValue) text() string {
	switch {
	case v.IsSensitive:
		return "[hidden]"
	case v.Value == nil:
		return ""
	}
	return *v.Value
}

func (v configValue) source() string {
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

// describeConfigs returns the configurations of topics or brokers, by name. The values are in the order of
// their names.
func describeConfigs(ctx context.Context, cl kmsg.Requestor, kind kmsg.ConfigResourceType, names []string) (map[string][]configValue, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName = kind, name
		req.Resources = append(req.Resources, r)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	all := map[string][]configValue{}
	var errs []error
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			errs = append(errs, explained(err, message(r.ErrorMessage), "%s", resourceText(kind, r.ResourceName)))
			continue
		}
		values := make([]configValue, len(r.Configs))
		for i, c := range r.Configs {
			values[i] = configValue{c}
		}
		slices.SortFunc(values, func(a, b configValue) int { return strings.Compare(a.Name, b.Name) })
		all[r.ResourceName] = values
	}
	return all, errors.Join(errs...)
}

func resourceText(kind kmsg.ConfigResourceType, name string) string {
	switch {
	case kind == kmsg.ConfigResourceTypeTopic:
		return "topic " + name
	case kind == kmsg.ConfigResourceTypeGroupConfig:
		return "group " + name
	case kind == kmsg.ConfigResourceTypeBrokerLogger:
		return "loggers of broker " + name
	case name == "":
		return "all brokers"
	}
	return "broker " + name
}

func message(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// resourceOf returns the type and the name of a topic, a group, a broker or its loggers in Kafka's requests.
func resourceOf(p entityPart) (kmsg.ConfigResourceType, string) {
	switch p.kind {
	case "topic":
		return kmsg.ConfigResourceTypeTopic, p.name
	case "group":
		return kmsg.ConfigResourceTypeGroupConfig, p.name
	case brokerLogger:
		return kmsg.ConfigResourceTypeBrokerLogger, p.name
	}
	return kmsg.ConfigResourceTypeBroker, p.name
}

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
	return exitErrorf(exitNotFound, "there is no live broker %s; the ids of the live brokers are: %s", p.name, list(live))
}

// formatQuota writes a quota without a needless fraction.
func formatQuota(value float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.6f", value), "0"), ".")
}
