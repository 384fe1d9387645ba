package api

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/security/audit"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file describes the changes of settings and quotas for the audit log. The old values are those that the write to ZooKeeper
// has replaced, so they are right also if two clients change a resource at the same time.

// configUpdates collects the writes of configurations that one request makes.
type configUpdates struct {
	mu       sync.Mutex
	byEntity map[zkmeta.ConfigEntity][]zkmeta.ConfigUpdate
}

// observeUpdates returns a context for the handler. Each configuration that is written with it is added to the second result.
func observeUpdates(ctx context.Context) (context.Context, *configUpdates) {
	all := &configUpdates{byEntity: map[zkmeta.ConfigEntity][]zkmeta.ConfigUpdate{}}
	return zkmeta.ObserveConfigUpdates(ctx, func(u zkmeta.ConfigUpdate) {
		all.mu.Lock()
		defer all.mu.Unlock()
		all.byEntity[u.Entity] = append(all.byEntity[u.Entity], u)
	}), all
}

// take removes the first update of an entity, and returns it. The result is empty if there is none.
func (all *configUpdates) take(entity zkmeta.ConfigEntity) zkmeta.ConfigUpdate {
	all.mu.Lock()
	defer all.mu.Unlock()
	list := all.byEntity[entity]
	if len(list) == 0 {
		return zkmeta.ConfigUpdate{}
	}
	all.byEntity[entity] = list[1:]
	return list[0]
}

// recordUpdate records a change of a configuration. A stored change is done, even if a later step has failed.
func (a auditor) recordUpdate(r *server.Request, c audit.Change, update zkmeta.ConfigUpdate) {
	if update.IsStored {
		c.Result = audit.Done
	}
	a.record(r, c)
}

func (a auditor) alterConfigs(
	ctx context.Context, r *server.Request, req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse, run runHandler,
) error {
	if req.ValidateOnly {
		return run(ctx)
	}
	return a.changeConfigs(ctx, r, replacements(req), run, func(i int) (int16, *string) {
		return resp.Resources[i].ErrorCode, resp.Resources[i].ErrorMessage
	})
}

func (a auditor) incrementalAlterConfigs(
	ctx context.Context, r *server.Request, req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse,
	run runHandler,
) error {
	if req.ValidateOnly {
		return run(ctx)
	}
	return a.changeConfigs(ctx, r, incrementalChanges(req), run, func(i int) (int16, *string) {
		return resp.Resources[i].ErrorCode, resp.Resources[i].ErrorMessage
	})
}

// changeConfigs is the describer of both requests that alter configurations. resultOf returns the error of changes[i].
func (a auditor) changeConfigs(
	ctx context.Context, r *server.Request, changes []resourceChange, run runHandler, resultOf func(i int) (int16, *string),
) error {
	before := a.settingsInEffect(changes)
	ctx, updates := observeUpdates(ctx)
	if err := run(ctx); err != nil {
		return err
	}
	after := a.settingsInEffect(changes)
	for i := range changes {
		change := &changes[i]
		code, message := resultOf(i)
		c := newChange(configResourceName(change), code, message)
		d := settingsDiff{change: change, before: before, after: after}
		if entity, isStored := a.entityOf(change); isStored {
			d.update = updates.take(entity)
		}
		c.Values = d.values(code == 0)
		// The text about a wrong setting of a broker may repeat its value, or a part of it.
		hasSecret := change.kind == kmsg.ConfigResourceTypeBroker && slices.ContainsFunc(change.ops, d.hides)
		if hasSecret && c.Reason != "" && code != kerr.PolicyViolation.Code {
			c.Reason = hiddenValue
		}
		a.recordUpdate(r, c, d.update)
	}
	return nil
}

func configResourceName(c *resourceChange) string {
	switch c.kind {
	case kmsg.ConfigResourceTypeTopic:
		return "Topic:" + c.name
	case kmsg.ConfigResourceTypeGroupConfig:
		return "Group:" + c.name
	case kmsg.ConfigResourceTypeBroker:
		return "Broker:" + cmp.Or(c.name, zkmeta.DefaultEntityName)
	case kmsg.ConfigResourceTypeBrokerLogger:
		return "BrokerLogger:" + c.name
	}
	return "Unknown:" + c.name
}

// entityOf returns the place of a resource's settings in ZooKeeper, if this broker could write them.
func (a auditor) entityOf(c *resourceChange) (_ zkmeta.ConfigEntity, isStored bool) {
	switch {
	case c.kind == kmsg.ConfigResourceTypeTopic:
		return zkmeta.TopicConfig(c.name), true
	case c.kind == kmsg.ConfigResourceTypeGroupConfig:
		return zkmeta.GroupConfig(c.name), true
	case c.kind != kmsg.ConfigResourceTypeBroker:
		return zkmeta.ConfigEntity{}, false
	case c.name == "":
		return zkmeta.DefaultConfig(zkmeta.BrokerEntities), true
	}
	id, err := brokerResource(c.name, "Node")
	return zkmeta.BrokerConfig(id), err == nil
}

// settingsDiff finds the old and the new values of one resource.
type settingsDiff struct {
	change        *resourceChange
	update        zkmeta.ConfigUpdate // is empty if the change has not reached ZooKeeper
	before, after *settingsInEffect
}

// values returns the settings that the request's write has changed, and those that an incremental request names. Without a write, the
// new values are those that the request has asked for.
func (d settingsDiff) values(hasSucceeded bool) (values []audit.Value) {
	ops := make(map[string]topics.ConfigOp, len(d.change.ops))
	for _, op := range d.change.ops {
		ops[op.Name] = op
	}
	names := slices.Collect(maps.Keys(ops))
	if d.update.After != nil {
		if d.change.replaces { // the request must repeat every setting that stays
			names = nil
		}
		names = append(names, lists.ChangedKeys(d.update.Before, d.update.After)...)
	}
	isOfLoggers := d.change.kind == kmsg.ConfigResourceTypeBrokerLogger
	for _, name := range lists.Distinct(names) {
		v := audit.Value{Name: name}
		if level, exists := d.before.levels[name]; exists && isOfLoggers {
			v.Old = &level
		} else if d.update.Before != nil {
			v.Old = new(d.valueIn(d.update.Before, name, d.before))
		}
		switch {
		case isOfLoggers && hasSucceeded:
			v.New = new(d.after.levels[name])
		case d.update.After != nil:
			v.New = new(d.valueIn(d.update.After, name, d.after))
		default:
			v.New = new(d.requested(ops[name]))
		}
		values = append(values, v)
	}
	return values
}

// valueIn returns the value in effect for a resource that has these settings of its own.
func (d settingsDiff) valueIn(own map[string]string, name string, inEffect *settingsInEffect) string {
	value, isOwn := own[name]
	switch {
	case !isOwn:
		return inEffect.inherited(d.change, name)
	case d.isPublic(name):
		return value
	}
	return hiddenValue
}

// requested describes an operation that has not become a write.
func (d settingsDiff) requested(op topics.ConfigOp) string {
	switch {
	case op.Op == kmsg.IncrementalAlterConfigOpDelete || op.Value == nil:
		return noValue
	case d.hides(op):
		return hiddenValue
	case op.Op == kmsg.IncrementalAlterConfigOpAppend:
		return "(append) " + *op.Value
	case op.Op == kmsg.IncrementalAlterConfigOpSubtract:
		return "(subtract) " + *op.Value
	}
	return *op.Value
}

func (d settingsDiff) hides(op topics.ConfigOp) bool { return op.Value != nil && !d.isPublic(op.Name) }

// isPublic looks before and after the change, because a broker describes some settings only while they are set.
func (d settingsDiff) isPublic(name string) bool {
	return d.before.isPublic(d.change.kind, name) || d.after.isPublic(d.change.kind, name)
}

func (a auditor) alterClientQuotas(
	ctx context.Context, r *server.Request, req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse, run runHandler,
) error {
	ctx, updates := observeUpdates(ctx)
	if err := run(ctx); err != nil || req.ValidateOnly {
		return err
	}
	for i, out := range resp.Entries { // the response has the order of the request
		q := &req.Entries[i]
		entity := lists.Map(q.Entity, func(e kmsg.AlterClientQuotasRequestEntryEntity) string {
			if e.Name == nil {
				return e.Type + "/" + zkmeta.DefaultEntityName
			}
			return e.Type + "/" + zkmeta.EncodeEntityName(*e.Name)
		})
		c := newChange("Quota:"+strings.Join(entity, "/"), out.ErrorCode, out.ErrorMessage)
		var update zkmeta.ConfigUpdate
		if parts, err := quotaEntityParts(q); err == nil && c.Result != audit.Refused {
			update = updates.take(dynconfig.QuotaEntity(parts))
		}
		for _, op := range q.Ops {
			v := newValue(op.Key, strconv.FormatFloat(op.Value, 'f', -1, 64))
			if op.Remove {
				v.New = new(noValue)
			}
			if update.Before != nil { // the handler has checked that the key names a quota, and no credential
				v.Old = new(cmp.Or(update.Before[op.Key], noValue))
			}
			c.Values = append(c.Values, v)
		}
		a.recordUpdate(r, c, update)
	}
	return nil
}
