package declared

import (
	"iter"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v3"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file exports ACLs and quotas as nodes of YAML.

// aclLines groups ACLs by principal, and then into the lines of the file. A line has the ACLs of one resource and one host.
// Principals and lines are sorted.
func aclLines(acls []admin.ACL) iter.Seq2[string, [][]*admin.ACL] {
	byPrincipal := map[string][]*admin.ACL{}
	for i := range acls {
		byPrincipal[acls[i].Principal] = append(byPrincipal[acls[i].Principal], &acls[i])
	}
	return func(yield func(string, [][]*admin.ACL) bool) {
		for principal, ofPrincipal := range sorted(byPrincipal) {
			byKey := map[string][]*admin.ACL{}
			for _, a := range ofPrincipal {
				key := a.Resource() + " " + a.Host
				byKey[key] = append(byKey[key], a)
			}
			var lines [][]*admin.ACL
			for _, line := range sorted(byKey) {
				lines = append(lines, line)
			}
			if !yield(principal, lines) {
				return
			}
		}
	}
}

// exportRule returns one line of ACLs, such as {topic: orders, prefix: true, allow: [...]}. They all have the same resource and host.
func exportRule(acls []*admin.ACL) *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
	first := acls[0].Filter()
	name := newText(*first.ResourceName)
	if first.ResourceType == kmsg.ACLResourceTypeCluster { // the cluster needs no name, so the file says "cluster: true"
		name = newValue("true")
	}
	put(n, admin.ResourceTypeName(acl.ResourceType(first.ResourceType)), name)
	if first.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
		put(n, "prefix", newValue("true"))
	}
	if *first.Host != acl.Any {
		put(n, "host", newText(*first.Host))
	}
	operations := map[string][]string{}
	for _, a := range acls {
		operations[a.Permission] = append(operations[a.Permission], acl.Operation(a.Filter().Operation).String())
	}
	for permission, names := range sorted(operations) {
		put(n, strings.ToLower(permission), newWords(names))
	}
	return n
}

// exportQuota returns the entry of one entity's quotas. Each part of the entity has either a name, as in "user: alice", or is the
// default, as in "defaultUser: true". q.Entity has the name "" for the default.
func exportQuota(q admin.Quotas) *yaml.Node {
	n := newMap()
	config := newMap()
	for _, keys := range entityKeys {
		if name, has := q.Entity[keys.kind]; name != "" {
			put(n, keys.named, newText(name))
		} else if has {
			put(n, keys.byDefault, newValue("true"))
		}
	}
	for name, value := range sorted(q.Values) {
		put(config, name, newValue(admin.FormatQuota(value)))
	}
	put(n, "config", config)
	return n
}
