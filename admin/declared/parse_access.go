package declared

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v3"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file reads two sections of the YAML file:
//
//	acls:
//	  User:shop:
//	    - {topic: orders, allow: [Write]}
//	    - {transactionalId: shop-, prefix: true, allow: [producer]}
//	quotas:
//	  - user: shop
//	    config: {producer_byte_rate: 10485760}

// resourceKeys returns the YAML keys for the types of resources, such as topic and group.
func resourceKeys() (keys []string) {
	for _, t := range acl.ResourceTypes {
		keys = append(keys, admin.ResourceTypeName(t))
	}
	slices.Sort(keys)
	return keys
}

// rules reads the ACLs of a principal. One item of the list gives a rule for each of its operations.
func (r *reader) rules(e entry) (rules []rule) {
	principal := e.key.Value
	if err := admin.CheckPrincipal(principal); err != nil {
		r.fail(e.key, "%w", err)
	}
	resources := resourceKeys()
	for _, n := range r.list(e.value, principal) {
		before := len(r.errs)
		fields := r.fields(n, "an ACL", slices.Concat(resources, []string{"prefix", "host", "allow", "deny"})...)
		filter, ok := r.resource(fields)
		if len(r.errs) > before { // the item has an error already, and more would only follow from it
			continue
		}
		hasOperations := len(itemsOf(fields["allow"])) > 0 || len(itemsOf(fields["deny"])) > 0
		if !ok || !hasOperations {
			r.fail(n, "an ACL needs allow or deny, and exactly one of %s", strings.Join(resources, ", "))
			continue
		}
		filter.Principal = &principal
		for _, permission := range []kmsg.ACLPermissionType{kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny} {
			filter.PermissionType = permission
			listed := fields[strings.ToLower(permission.String())] // the key "allow" or "deny"
			for _, operation := range r.operations(listed, filter.ResourceType) {
				filter.Operation = operation
				rules = append(rules, rule{n.Line, admin.NewACL(filter)})
			}
		}
	}
	return rules
}

// resource reads the resource and the host of an ACL. ok is false unless the ACL names exactly one resource.
func (r *reader) resource(fields map[string]*yaml.Node) (filter admin.ACLFilter, ok bool) {
	filter = admin.ACLFilter{ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Host: new(acl.Any)}
	if r.flag(fields["prefix"], "prefix") {
		filter.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
	}
	if host := fields["host"]; host != nil {
		*filter.Host, _ = r.text(host, "host")
	}
	named := 0
	for _, t := range acl.ResourceTypes {
		kind := kmsg.ACLResourceType(t)
		key := admin.ResourceTypeName(t)
		isCluster := kind == kmsg.ACLResourceTypeCluster
		if fields[key] == nil {
			continue
		}
		if isCluster { // the cluster has no name, so the file says "cluster: true"
			if isSet := r.flag(fields[key], key); !isSet {
				continue
			}
		}
		named++
		filter.ResourceType = kind
		filter.ResourceName = new(acl.ClusterName)
		if !isCluster {
			*filter.ResourceName = r.name(fields[key], key)
		}
	}
	return filter, named == 1
}

// operations reads the list after allow or deny. A name such as "producer" stands for several operations.
func (r *reader) operations(n *yaml.Node, kind kmsg.ACLResourceType) (all []kmsg.ACLOperation) {
	for _, item := range itemsOf(n) {
		name, ok := r.text(item, "an operation")
		meant, err := admin.ParseOperations(name, kind)
		if ok && err != nil { // if ok is false, r.text has reported the item already
			r.fail(item, "%w", err)
		}
		all = append(all, meant...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// entityKeys has, for each part of a quota entity, the YAML key that names it and the key that selects its default.
var entityKeys = []struct{ kind, named, byDefault string }{
	{admin.QuotaUser, "user", "defaultUser"}, {admin.QuotaClient, "client", "defaultClient"}, {admin.QuotaIP, "ip", "defaultIp"},
}

func (r *reader) quotas(section *yaml.Node) {
	if isNull(section) {
		return
	}
	lines := map[string]int{} // the line of each entity so far
	for _, n := range r.list(section, "quotas") {
		fields := r.fields(n, "a quota", "user", "client", "ip", "defaultUser", "defaultClient", "defaultIp", "config")
		entity := r.entity(n, fields)
		key := entity.String()
		isValid := len(entity) > 0 // r.entity has reported an empty entity already, so it needs no second error
		if first, twice := lines[key]; twice && isValid {
			r.fail(n, "%s stands twice in quotas; the first is in line %d", key, first)
		}
		lines[key] = n.Line
		check := func(name, value string) error {
			if err := entity.CheckQuotaName(name); err != nil {
				return err
			}
			_, err := admin.ParseQuota(name, value)
			return err
		}
		r.file.quotas[key] = quota{entity: entity, config: r.config(fields["config"], check)}
	}
}

// entity reads whom a quota is for.
func (r *reader) entity(n *yaml.Node, fields map[string]*yaml.Node) admin.QuotaEntity {
	entity := admin.QuotaEntity{}
	for _, keys := range entityKeys {
		name := fields[keys.named]
		isDefault := r.flag(fields[keys.byDefault], keys.byDefault)
		switch {
		case name != nil && isDefault:
			r.fail(n, "a quota takes %s or %s, but not both", keys.named, keys.byDefault)
		case name != nil:
			entity[keys.kind] = r.name(name, keys.named)
		case isDefault:
			entity[keys.kind] = "" // the empty name stands for the default
		}
	}
	_, isAddress := entity[admin.QuotaIP]
	if len(entity) == 0 || (isAddress && len(entity) > 1) {
		r.fail(n, "a quota is for a user, a client, both together, or an ip")
	}
	return entity
}
