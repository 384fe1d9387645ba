package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// resourceChange is one resource of AlterConfigs or IncrementalAlterConfigs. The two requests differ only in their
// operations.
type resourceChange struct {
	kind kmsg.ConfigResourceType
	name string
	ops  []topics.ConfigOp

	replaces bool // the change replaces the whole configuration, as AlterConfigs does
}

// applyChanges calls apply for each change that is valid and authorized. It returns one error or nil for each change, in their order.
// When it returns, the changes are in effect on this broker, unless validateOnly is set.
func (h *configHandlers) applyChanges(
	ctx context.Context, r *server.Request, changes []resourceChange, validateOnly bool, apply func(*resourceChange) error,
) []error {
	errs := checkWellFormed(changes)
	relayTargets := newTargetRights(ctx, r, h.view, h.topics)
	written := false
	for i := range changes {
		c := &changes[i]
		if errs[i] == nil {
			errs[i] = h.checkAllowed(r, c)
		}
		if errs[i] == nil && c.kind == kmsg.ConfigResourceTypeTopic {
			// If the topic is a relay's target, a change could divert its records to a topic that the sender can read; see
			// targetRights.
			errs[i] = relayTargets.checkChange(ctx, c)
		}
		if errs[i] != nil {
			continue
		}
		if c.changesFaults() {
			errs[i] = h.alterFaults(ctx, r, c, validateOnly)
			continue
		}
		errs[i] = apply(c)
		stored := !validateOnly && c.kind != kmsg.ConfigResourceTypeBrokerLogger // levels of loggers stay in memory
		if errs[i] == nil && stored {
			written = true
		}
	}
	if written {
		h.catchUp(ctx)
	}
	return errs
}

// checkAllowed returns an error unless the sender may change the resource, and this broker can do so.
func (h *configHandlers) checkAllowed(r *server.Request, c *resourceChange) error {
	if refusal := authorizeConfig(r, acl.AlterConfigs, c.kind, c.name); refusal != nil {
		if c.kind == kmsg.ConfigResourceTypeGroupConfig {
			return errorAsInKafka(refusal) // Kafka 4 sends a message for groups; Kafka 3.9 sends none for the other resources
		}
		return refusal
	}
	// A mirror uses the brokers' own secrets, so its settings need stronger rights.
	if c.changesMirror() {
		if err := authorizeMirrorAdmin(r); err != nil {
			return err
		}
	}
	return h.checkResource(c)
}

// checkWellFormed makes the checks that Kafka makes before it looks at any resource. It returns one error
// or nil for each change, in their order.
func checkWellFormed(changes []resourceChange) []error {
	mentions := make(map[configResource]int, len(changes))
	for _, c := range changes {
		mentions[configResource{c.kind, c.name}]++
	}
	errs := make([]error, len(changes))
	for i, c := range changes {
		if mentions[configResource{c.kind, c.name}] > 1 {
			errs[i] = invalidRequest("Each resource must appear at most once.")
		} else {
			errs[i] = checkOps(c.ops)
		}
	}
	return errs
}

func checkOps(ops []topics.ConfigOp) error {
	seen := make(map[string]bool, len(ops))
	nulls := ""
	for _, o := range ops {
		if seen[o.Name] {
			return invalidRequest("Error due to duplicate config keys")
		}
		seen[o.Name] = true
		if o.Value == nil && o.Op != kmsg.IncrementalAlterConfigOpDelete {
			if nulls != "" {
				nulls += ", "
			}
			nulls += o.Name
		}
	}
	if nulls != "" {
		return invalidRequest("Null value not supported for : %s", nulls)
	}
	return nil
}

// checkResource checks whether this broker can change configurations of the resource.
func (h *configHandlers) checkResource(c *resourceChange) error {
	switch c.kind {
	case kmsg.ConfigResourceTypeTopic:
		if c.name == "" {
			return apierror.New(kerr.InvalidRequest, "Default topic resources are not allowed.")
		}
		if !h.view.HasTopic(c.name) {
			return apierror.New(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", c.name)
		}
		return nil
	case kmsg.ConfigResourceTypeGroupConfig:
		return nil // the group need not exist
	case kmsg.ConfigResourceTypeBroker:
		if c.name == "" {
			return nil
		}
		id, err := brokerResource(c.name, "Node")
		if err == nil && id != h.brokerID {
			err = invalidRequest("Unexpected broker id, expected %d, but received %s", h.brokerID, c.name)
		}
		return err
	case kmsg.ConfigResourceTypeBrokerLogger:
		if c.replaces { // only IncrementalAlterConfigs knows loggers
			return invalidRequest("Unknown resource type %d", c.kind)
		}
		id, err := brokerResource(c.name, "Node")
		if err == nil && id != h.brokerID {
			err = invalidRequest("Unexpected node id. Expected %d, but received %d", h.brokerID, id)
		}
		return err
	}
	if c.kind == configResourceClientMetrics {
		return invalidRequest("AlterConfigs is only supported for topics and brokers, but resource type is CLIENT_METRICS")
	}
	return invalidRequest("Unknown resource type %d", c.kind)
}
