package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
)

// Property is a name with a new value.
type Property struct{ Name, Value string }

// HasProperty reports whether one of the properties has this name.
func HasProperty(properties []Property, name string) bool {
	return slices.ContainsFunc(properties, func(p Property) bool { return p.Name == name })
}

// Alter sets and deletes values of the resource. On brokers before Kafka 2.3, AlterAll does that with [Resource.Replace].
func (r Resource) Alter(ctx context.Context, cl kmsg.Requestor, set []Property, remove []string) error {
	if err := r.CheckSupport(ctx, cl); err != nil {
		return err
	}
	const validateOnly = false
	return onlyResult(AlterAll(ctx, cl, []ConfigChange{{r, set, remove}}, validateOnly))
}

// supports reports whether the brokers know a version of a request.
func supports(ctx context.Context, cl kmsg.Requestor, key kmsg.Key, version int16) (bool, error) {
	versions, err := Versions(ctx, cl)
	if err != nil {
		return false, err
	}
	return Knows(versions, key, version), nil
}

// CheckSupport returns an error if the resource is a group, and the brokers have no settings for groups. Brokers do not
// announce that feature. It came in the same release as version 1 of ConsumerGroupHeartbeat, so that version is checked instead.
func (r Resource) CheckSupport(ctx context.Context, cl kmsg.Requestor) error {
	if r.Type != kmsg.ConfigResourceTypeGroupConfig {
		return nil
	}
	known, err := supports(ctx, cl, kmsg.ConsumerGroupHeartbeat, 1)
	if err != nil {
		return err
	}
	if !known {
		return errors.New("these brokers have no settings for groups; that needs Gracchus or Kafka 4")
	}
	return nil
}

// Validate asks the brokers whether they would accept a change.
func (r Resource) Validate(ctx context.Context, cl kmsg.Requestor, set []Property, remove []string) error {
	const validateOnly = true
	return r.alterOrValidate(ctx, cl, set, remove, validateOnly)
}

// alterOrValidate sends one IncrementalAlterConfigs request. Unlike Alter, it has no fallback for old brokers.
func (r Resource) alterOrValidate(ctx context.Context, cl kmsg.Requestor, set []Property, remove []string, validateOnly bool) error {
	return onlyResult(alterIncrementally(ctx, cl, []ConfigChange{{r, set, remove}}, validateOnly))
}

// Replace makes a change on brokers before Kafka 2.3. They can only replace the whole configuration, so Replace reads the
// present values and sends them back with the change. It fails if it would have to send back a secret, because brokers hide those.
func (r Resource) Replace(ctx context.Context, cl kmsg.Requestor, set []Property, remove []string) error {
	present, err := r.Describe(ctx, cl)
	if err != nil {
		return err
	}
	whole := kmsg.AlterConfigsRequestResource{ResourceType: r.Type, ResourceName: r.Name}
	for _, name := range slices.Sorted(maps.Keys(present)) {
		v := present[name]
		if !v.IsOwn(r) {
			continue // an inherited value must not become the resource's own
		}
		if slices.Contains(remove, name) || HasProperty(set, name) {
			continue // the change deletes the value, or sets it below
		}
		if v.IsSensitive {
			return fmt.Errorf("%s has a secret value, %s, which this change would delete, "+
				"because the brokers are older than Kafka 2.3: set it again with --add-config", r, name)
		}
		whole.Configs = append(whole.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: v.Value})
	}
	for _, p := range set {
		whole.Configs = append(whole.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: p.Name, Value: &p.Value})
	}
	req := kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{whole}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return explain.Each(resp.Resources, func(result kmsg.AlterConfigsResponseResource) error {
		return explain.Code(result.ErrorCode, result.ErrorMessage, "%s", r)
	})
}
