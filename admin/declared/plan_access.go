package declared

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (p planner) planQuotas() {
	present := map[string]map[string]float64{}
	for _, q := range p.cluster.quotas {
		present[q.Entity.String()] = q.Values
	}
	for key, q := range sorted(p.file.quotas) {
		change := QuotaChange{Entity: q.entity}
		for _, name := range slices.Sorted(slices.Values(q.entity.QuotaNames())) {
			s := SettingChange{Name: name}
			if value, set := present[key][name]; set {
				s.Before = new(admin.FormatQuota(value))
			}
			if written, set := q.config[name]; set {
				value, _ := admin.ParseQuota(name, written) // Parse has checked it
				s.After = new(admin.FormatQuota(value))
			}
			if text.OrEmpty(s.Before) != text.OrEmpty(s.After) {
				change.Settings = append(change.Settings, s)
			}
		}
		if len(change.Settings) > 0 {
			p.Quotas = append(p.Quotas, change)
			p.warnOfLiteralNames(q.entity)
		}
	}
}

func (p planner) warnOfLiteralNames(entity admin.QuotaEntity) {
	for _, keys := range entityKeys {
		if name := entity[keys.kind]; strings.HasPrefix(name, "User:") || strings.HasSuffix(name, "*") || name == "<default>" {
			p.warn("the quota is only for a %s with exactly the name %q; write the plain name, or %s: true for all", keys.named, name, keys.byDefault)
		}
	}
}

func (p planner) planACLs() {
	if len(p.file.acls) == 0 {
		return
	}
	present, wanted := map[acl.Binding]bool{}, map[acl.Binding]bool{}
	protected := map[string]bool{} // the resources that have an ACL afterwards
	others := map[string]bool{}    // the principals that the file does not name
	for _, a := range p.cluster.acls {
		present[a.Binding()] = true
		if _, named := p.file.acls[a.Principal]; !named {
			protected[describeResource(a)], others[a.Principal] = true, true
		}
	}
	for _, rules := range sorted(p.file.acls) {
		refusedLine := 0
		for _, r := range rules {
			key := r.Binding()
			if !present[key] && !wanted[key] {
				p.AddACLs = append(p.AddACLs, r.ACL)
				if err := r.CheckEffect(); err != nil && r.line != refusedLine {
					p.refuse(r.line, "%w", err)
					refusedLine = r.line
				}
			}
			wanted[key], protected[describeResource(r.ACL)] = true, true
		}
	}
	var open []string
	for _, a := range p.cluster.acls {
		if !others[a.Principal] && !wanted[a.Binding()] {
			p.RemoveACLs = append(p.RemoveACLs, a)
			if !protected[describeResource(a)] {
				open = append(open, describeResource(a))
			}
		}
	}
	if slices.ContainsFunc(p.RemoveACLs, func(a admin.ACL) bool { return a.Filter().ResourceType == kmsg.ACLResourceTypeCluster }) {
		p.warn("the file removes ACLs of the cluster; a user who loses Alter there cannot undo that")
	}
	if len(open) > 0 {
		p.warn("no ACL is left on %s; with allow.everyone.if.no.acl.found=true, that can let everybody in", text.List(slices.Compact(open), maxNames))
	}
	if len(others) > 0 {
		p.warn("the file does not name %s, whose ACLs stay; a principal with [] loses all", text.List(slices.Sorted(maps.Keys(others)), maxNames))
	}
}

// DescribeACL returns a text such as "allow User:alice Read on topic orders".
func DescribeACL(a admin.ACL) string {
	line := fmt.Sprintf("%s %s %v on %s", strings.ToLower(a.Permission), quoted(a.Principal), acl.Operation(a.Filter().Operation), describeResource(a))
	if a.Host != acl.Any {
		line += " from " + quoted(a.Host)
	}
	return line
}

func describeResource(a admin.ACL) string {
	kind := resourceKeys[a.Filter().ResourceType]
	if a.Filter().ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
		kind += " prefix"
	}
	return kind + " " + quoted(a.ResourceName)
}

// quoted puts a name in quotes unless it is one plain word.
func quoted(name string) string {
	if name == "" || strings.ContainsAny(name, ` "`) {
		return strconv.Quote(name)
	}
	return name
}
