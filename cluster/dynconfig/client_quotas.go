package dynconfig

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// ClientQuotas reads and changes the quotas of users, client ids and addresses in ZooKeeper. Any broker may do this, not
// only the controller.
type ClientQuotas struct {
	ZooKeeper *zkmeta.Configs
	// Resolve returns an error if a host name has no address.
	Resolve func(ctx context.Context, host string) error
}

// EntityQuotas are the quotas of one entity.
type EntityQuotas struct {
	Entity []zkmeta.EntityPart
	Quotas []QuotaValue
}

// QuotaValue is one quota. Name is a property, such as producer_byte_rate.
type QuotaValue struct {
	Name  string
	Value float64
}

// Describe returns the quotas of the entities that match.
func (q *ClientQuotas) Describe(ctx context.Context, filter *QuotaFilter) ([]EntityQuotas, error) {
	var entities []zkmeta.ConfigEntity
	if entity, ok := filter.singleEntity(); ok {
		entities = []zkmeta.ConfigEntity{entity}
	} else {
		var err error
		if entities, err = q.ZooKeeper.QuotaEntities(ctx); err != nil {
			return nil, err
		}
	}
	entities = slices.DeleteFunc(entities, func(e zkmeta.ConfigEntity) bool {
		parts, err := e.Parts()
		if err != nil {
			return true // the znode's name is no valid entity, so leave it out
		}
		return !filter.matches(parts)
	})
	entries, err := q.ZooKeeper.GetAll(ctx, entities)
	if err != nil {
		return nil, err
	}
	var found []EntityQuotas
	for _, e := range entries {
		if e.Err != nil {
			return nil, e.Err
		}
		parts, _ := e.Entity.Parts()
		own := EntityQuotas{Entity: parts}
		for _, p := range quotasOf(parts) {
			if text, set := e.Values[p.Name]; set {
				value, err := p.Parse(text)
				if err != nil {
					return nil, err
				}
				own.Quotas = append(own.Quotas, QuotaValue{p.Name, value})
			}
		}
		if len(own.Quotas) > 0 {
			found = append(found, own)
		}
	}
	return found, nil
}

func quotasOf(parts []zkmeta.EntityPart) []quota.Property {
	if parts[0].Type == zkmeta.IPEntities {
		return []quota.Property{quota.ConnectionRate}
	}
	return quota.Properties[:]
}

// QuotaOp sets or removes a quota.
type QuotaOp struct {
	QuotaValue
	Remove bool
}

// Alter changes quotas of one entity and notifies all brokers. The error is kerr.InvalidRequest with
// Kafka's message, or kerr.NotController while the cluster has no controller.
func (q *ClientQuotas) Alter(ctx context.Context, parts []zkmeta.EntityPart, ops []QuotaOp, validateOnly bool) error {
	if err := q.checkEntity(ctx, parts); err != nil {
		return err
	}
	edit, err := quotaEdit(quotasOf(parts), ops)
	if err != nil {
		return err
	}
	if validateOnly {
		return nil
	}
	entity := QuotaEntity(parts)
	if err := q.ZooKeeper.Update(ctx, entity, edit); err != nil {
		return ClientError(err)
	}
	// Prune deletes the znode if it is empty now. The change is stored even if that fails, so the brokers are notified in any case.
	pruneErr := q.ZooKeeper.Prune(ctx, entity)
	if err := q.ZooKeeper.Notify(ctx, entity); err != nil {
		return err
	}
	return pruneErr
}

func (q *ClientQuotas) checkEntity(ctx context.Context, parts []zkmeta.EntityPart) error {
	if len(parts) == 0 {
		return apierror.New(kerr.InvalidRequest, "Invalid empty client quota entity")
	}
	i := slices.IndexFunc(parts, func(p zkmeta.EntityPart) bool { return p.Type == zkmeta.IPEntities })
	if i < 0 { // users and client ids may have any name
		return nil
	}
	if len(parts) > 1 {
		return apierror.New(kerr.InvalidRequest, "Invalid quota entity combination, IP entity should not be used with user/client ID entity.")
	}
	ip := parts[i]
	if ip.Default {
		return nil
	}
	// A Kafka broker resolves the name of the znode as a host name, and does not start if that fails. The name must therefore
	// have no escaped characters. That rules out IPv6 addresses, whose colons would be escaped.
	node := zkmeta.EncodeEntityName(ip.Name)
	if node == ip.Name {
		if _, err := netip.ParseAddr(ip.Name); err == nil {
			return nil
		}
		if err := q.Resolve(ctx, ip.Name); err == nil {
			return nil
		}
	}
	return apierror.New(kerr.InvalidRequest, "%s is not a valid IP or resolvable host.", node)
}

// quotaEdit checks ops, and returns a function that applies them to the values in an entity's znode. If several ops name the same
// quota, the last one wins.
func quotaEdit(allowed []quota.Property, ops []QuotaOp) (func(map[string]string) error, error) {
	set := map[string]string{}
	removed := map[string]bool{}
	for _, op := range ops {
		i := slices.IndexFunc(allowed, func(p quota.Property) bool { return p.Name == op.Name })
		isQuota := i >= 0
		if op.Remove {
			delete(set, op.Name)
			if isQuota { // remove only quotas: the same znode also holds a user's credentials
				removed[op.Name] = true
			}
			continue
		}
		if !isQuota {
			return nil, apierror.New(kerr.InvalidRequest, "Invalid configuration key %s", op.Name)
		}
		text, ok := allowed[i].Format(op.Value)
		if !ok {
			return nil, apierror.New(kerr.InvalidRequest, "Configuration %s must be a %s value", op.Name, allowed[i].Type)
		}
		set[op.Name] = text
		delete(removed, op.Name)
	}
	return func(values map[string]string) error {
		maps.DeleteFunc(values, func(name, _ string) bool { return removed[name] })
		maps.Copy(values, set)
		return nil
	}, nil
}

// QuotaEntity returns the entity with these parts. If there are two, the first is a user and the second is a client id.
func QuotaEntity(parts []zkmeta.EntityPart) (e zkmeta.ConfigEntity) {
	for i, p := range parts {
		switch {
		case i > 0 && p.Default:
			e = e.WithDefaultClient()
		case i > 0:
			e = e.WithClient(p.Name)
		case p.Default:
			e = zkmeta.DefaultConfig(p.Type)
		case p.Type == zkmeta.UserEntities:
			e = zkmeta.UserConfig(p.Name)
		case p.Type == zkmeta.ClientEntities:
			e = zkmeta.ClientConfig(p.Name)
		default:
			e = zkmeta.IPConfig(p.Name)
		}
	}
	return e
}
