package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func configAlterCommand(c *connection) *cobra.Command {
	var add, remove []string
	var isDefault bool
	alter := &cobra.Command{
		Use:   "alter KIND NAME [--add-config name=value]... [--delete-config name]...",
		Short: "Change the configuration of a topic, group or broker, a log level, or a quota",
		Long: `Sets and deletes configurations of a topic, a group or a broker, or the quotas of a user,
a client or an IP address. Without its own value, the default applies again.

--default instead of a name changes what applies to all brokers, or to all users,
clients or addresses without a quota of their own.

For broker-logger, --add-config sets the level of a logger: TRACE, DEBUG, INFO, WARN,
ERROR or FATAL. With --delete-config it has the level of the logger "root" again. Levels
last until the broker stops.

One --add-config may have several settings with commas between them. Put a value in
[brackets] if it has a comma that is followed by a name and =.

Quotas: producer_byte_rate, consumer_byte_rate (bytes a second, for each broker),
request_percentage, controller_mutation_rate; for ip: connection_creation_rate.
Passwords of users are not here but in "gracchus user".`,
		Example: `  gracchus config alter topic orders --add-config retention.ms=86400000 --delete-config segment.ms
  gracchus config alter topic orders --add-config cleanup.policy=compact,delete
  gracchus config alter topic orders.in --add-config 'gracchus.relay.route.eu=order.*.eu | region:eu'
  gracchus config alter broker --default --add-config log.cleaner.threads=2
  gracchus config alter broker-logger 1 --add-config kafka.request.logger=DEBUG
  gracchus config alter user alice client app --add-config producer_byte_rate=1048576`,
		Args:              atLeast(1, "a kind and a name, such as: topic orders"),
		ValidArgsFunction: completeEntities(c),
		RunE: func(cmd *cobra.Command, args []string) error {
			e, err := parseEntity(args)
			if err != nil {
				return err
			}
			last := e[len(e)-1]
			switch {
			case isDefault && last.kind == "topic":
				return usageError("topics have no common configuration here; the defaults of new topics are configurations of the brokers")
			case !last.named && last.kind == "group":
				return usageError("which group? Add its name; the defaults of all groups are configurations of the brokers")
			case isDefault && last.kind == brokerLogger:
				return usageError("loggers have no common level; change them on each broker")
			case isDefault && last.named:
				return usageError("--default stands instead of the name %q; give only one of them", last.name)
			case !last.named && last.kind == brokerLogger:
				return usageError("which broker's loggers? Add its id")
			case !isDefault && !last.named:
				return usageError("which %s? Add a name, or --default", last.kind)
			}
			if err := checkBrokerID(e[0]); err != nil {
				return err
			}
			set, err := parseConfigs("add-config", add)
			if err != nil {
				return err
			}
			if len(set)+len(remove) == 0 {
				return usageError("say what to change, with --add-config or --delete-config")
			}
			for _, p := range set {
				if slices.Contains(remove, p.name) {
					return usageError("%s is both set and deleted", p.name)
				}
			}
			return c.do(cmd, func(ctx context.Context, cl cluster) error {
				if err := checkBrokerIsAlive(ctx, cl, e[0]); err != nil {
					return err
				}
				change := alterConfigs
				if e.hasQuotas() {
					change = alterQuotas
				}
				if err := change(ctx, cl, e, set, remove); err != nil {
					return err
				}
				what := e.String()
				if isDefault {
					what += " (default)"
				}
				fmt.Fprintf(cmd.OutOrStdout(), "changed the configuration of %s\n", printable(what))
				return nil
			})
		},
	}
	alter.Flags().StringArrayVar(&add, "add-config", nil, "set a configuration, as `name=value`; may be repeated")
	alter.Flags().StringSliceVar(&remove, "delete-config", nil, "delete the configuration with this `name`; may be repeated")
	alter.Flags().BoolVar(&isDefault, "default", false, "change what applies where nothing else is set")
	return alter
}

// alterConfigs changes the configuration of a topic or a broker, or the levels of its loggers.
func alterConfigs(ctx context.Context, cl cluster, e entity, set []property, remove []string) error {
	kind, name := resourceOf(e[0])
	if kind == kmsg.ConfigResourceTypeGroupConfig {
		if err := checkGroupSettings(ctx, cl); err != nil {
			return err
		}
	}
	supported, err := supports(ctx, cl, kmsg.NewPtrIncrementalAlterConfigsRequest(), 0)
	if err != nil {
		return err
	}
	if !supported && kind == kmsg.ConfigResourceTypeBrokerLogger {
		return fmt.Errorf("%s: the brokers are older than Kafka 2.4 and cannot change log levels", resourceText(kind, name))
	}
	if !supported {
		return replaceConfigs(ctx, cl, kind, name, set, remove)
	}
	return sendAlterRequest(ctx, cl, alterRequest(kind, name, set, remove))
}

func alterRequest(kind kmsg.ConfigResourceType, name string, set []property, remove []string) *kmsg.IncrementalAlterConfigsRequest {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, name
	for _, p := range set {
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: p.name, Op: kmsg.IncrementalAlterConfigOpSet, Value: &p.value})
	}
	for _, name := range remove {
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	req.Resources = append(req.Resources, r)
	return req
}

func sendAlterRequest(ctx context.Context, cl cluster, req *kmsg.IncrementalAlterConfigsRequest) error {
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	var errs []error
	for _, r := range resp.Resources {
		errs = append(errs, explained(kerr.ErrorForCode(r.ErrorCode), message(r.ErrorMessage), "%s", resourceText(r.ResourceType, r.ResourceName)))
	}
	return errors.Join(errs...)
}

// replaceConfigs does the same for brokers before Kafka 2.3. They only know requests that replace the whole
// configuration.
func replaceConfigs(ctx context.Context, cl cluster, kind kmsg.ConfigResourceType, name string, set []property, remove []string) error {
	present, err := describeConfigs(ctx, cl, kind, []string{name})
	if err != nil {
		return err
	}
	req := kmsg.NewPtrAlterConfigsRequest()
	r := kmsg.NewAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, name
	for _, v := range present[name] {
		changes := slices.Contains(remove, v.Name) || slices.ContainsFunc(set, func(p property) bool { return p.name == v.Name })
		if !v.dynamic() || changes {
			continue
		}
		if v.IsSensitive {
			return fmt.Errorf("%s has a secret value, %s, which this change would delete, because the brokers are older than Kafka 2.3: set it again with --add-config", resourceText(kind, name), v.Name)
		}
		r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: v.Name, Value: v.Value})
	}
	for _, p := range set {
		r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: p.name, Value: &p.value})
	}
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	var errs []error
	for _, r := range resp.Resources {
		errs = append(errs, explained(kerr.ErrorForCode(r.ErrorCode), message(r.ErrorMessage), "%s", resourceText(kind, name)))
	}
	return errors.Join(errs...)
}

// supports reports whether the brokers know a version of a request.
func supports(ctx context.Context, cl cluster, req kmsg.Request, version int16) (bool, error) {
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, cl)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == req.Key() && k.MaxVersion >= version
	}), nil
}

// alterQuotas changes the quotas of a user, client or address.
func alterQuotas(ctx context.Context, cl cluster, e entity, set []property, remove []string) error {
	req := kmsg.NewPtrAlterClientQuotasRequest()
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	for _, p := range e {
		part := kmsg.NewAlterClientQuotasRequestEntryEntity()
		if part.Type = p.kind; p.named {
			part.Name = &p.name
		}
		entry.Entity = append(entry.Entity, part)
	}
	for _, p := range set {
		value, err := strconv.ParseFloat(p.value, 64)
		if err != nil {
			return usageError("the quota %s takes a number, not %q", p.name, p.value)
		}
		if value < 0 || math.IsNaN(value) || math.IsInf(value, 0) {
			return usageError("%s=%s is no limit; --delete-config %[1]s removes the quota", p.name, p.value)
		}
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: p.name, Value: value})
	}
	for _, name := range remove {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: name, Remove: true})
	}
	req.Entries = append(req.Entries, entry)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	var errs []error
	for _, r := range resp.Entries {
		errs = append(errs, explained(kerr.ErrorForCode(r.ErrorCode), message(r.ErrorMessage), "%s", e))
	}
	return errors.Join(errs...)
}
