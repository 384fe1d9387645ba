package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// quotaEntityTypes maps the protocol's names of entity types to the types under which ZooKeeper stores their quotas.
var quotaEntityTypes = map[string]zkmeta.EntityType{
	"user": zkmeta.UserEntities, "client-id": zkmeta.ClientEntities, "ip": zkmeta.IPEntities,
}

func (h *configHandlers) describeClientQuotas(
	ctx context.Context, r *server.Request, req *kmsg.DescribeClientQuotasRequest, resp *kmsg.DescribeClientQuotasResponse,
) error {
	if !r.AuthorizeCluster(acl.DescribeConfigs) {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return nil
	}
	filter, err := quotaFilter(req)
	var found []dynconfig.EntityQuotas
	if err == nil {
		found, err = h.quotas.Describe(ctx, filter)
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.codes.withMessage(err)
		return nil
	}
	resp.ErrorMessage = stringPtr("") // Kafka sends an empty string here if there is no error
	resp.Entries = make([]kmsg.DescribeClientQuotasResponseEntry, len(found))
	for i, e := range found {
		out := &resp.Entries[i]
		for _, p := range e.Entity { // an entity has one part, or two for a user with a client id
			entity := kmsg.NewDescribeClientQuotasResponseEntryEntity()
			for name, kind := range quotaEntityTypes { // a reverse lookup
				if kind == p.Type {
					entity.Type = name
				}
			}
			if !p.Default { // a null name stands for the default entity
				entity.Name = &p.Name
			}
			out.Entity = append(out.Entity, entity)
		}
		for _, q := range e.Quotas {
			out.Values = append(out.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: q.Name, Value: q.Value})
		}
	}
	return nil
}

// quotaFilter converts the components of a request. Its errors have the same codes and texts as Kafka's.
func quotaFilter(req *kmsg.DescribeClientQuotasRequest) (*dynconfig.QuotaFilter, error) {
	filter := &dynconfig.QuotaFilter{Strict: req.Strict}
	for i := range req.Components {
		c := &req.Components[i]
		var component **dynconfig.QuotaMatch // the field of filter for this entity type
		nameInErrors := c.EntityType
		switch c.EntityType {
		case "user":
			component = &filter.User
		case "client-id":
			component = &filter.ClientID
			nameInErrors = "client"
		case "ip":
			component = &filter.IP
		case "":
			return nil, invalidRequest("Unexpected empty filter component entity type")
		default:
			return nil, apierror.New(kerr.UnsupportedVersion, "Custom entity type '%s' not supported", c.EntityType)
		}
		if *component != nil {
			return nil, invalidRequest("Duplicate %s filter component entity type", nameInErrors)
		}
		match := &dynconfig.QuotaMatch{}
		*component = match
		switch {
		case c.MatchType == kmsg.QuotasMatchTypeExact && c.Match != nil:
			match.Name = *c.Match
		case c.MatchType == kmsg.QuotasMatchTypeDefault && c.Match == nil:
			match.Default = true
		case c.MatchType == kmsg.QuotasMatchTypeAny && c.Match == nil:
			match.Any = true
		default:
			return nil, invalidRequest("Unexpected match type %d, or a match that does not fit it", c.MatchType)
		}
	}
	if filter.IP != nil && (filter.User != nil || filter.ClientID != nil) {
		return nil, invalidRequest("Invalid entity filter component combination, " +
			"IP filter component should not be used with user or clientId filter component.")
	}
	return filter, nil
}
