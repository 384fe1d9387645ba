package acl

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/security/acl"
)

type resourceFlags struct {
	topics, groups, transactionalIDs, tokens []string
	cluster                                  bool
	pattern                                  string
}

// addTo adds the flags to a command. defaultPattern is "any" for "acl list", where the pattern type only filters.
func (r *resourceFlags) addTo(cmd *cobra.Command, defaultPattern string) {
	flags := cmd.Flags()
	flags.StringArrayVar(&r.topics, "topic", nil, "a `topic`; * is a name that stands for all; may be repeated")
	flags.StringArrayVar(&r.groups, "group", nil, "a consumer `group`; may be repeated")
	flags.StringArrayVar(&r.transactionalIDs, "transactional-id", nil, "a transactional `id`; may be repeated")
	flags.StringArrayVar(&r.tokens, "delegation-token", nil, "the `id` of a delegation token; may be repeated")
	flags.BoolVar(&r.cluster, "cluster", false, "the cluster itself")
	usage := "how names are meant: literal, or prefixed for all names that begin so"
	if defaultPattern == "any" {
		usage = "only ACLs with this kind of name: any, match, literal or prefixed"
	}
	flags.StringVar(&r.pattern, "resource-pattern-type", defaultPattern, usage)
}

type resource struct {
	kind kmsg.ACLResourceType
	name string
}

func (r *resourceFlags) all() []resource {
	var all []resource
	add := func(kind kmsg.ACLResourceType, names []string) {
		for _, name := range names {
			all = append(all, resource{kind, name})
		}
	}
	add(kmsg.ACLResourceTypeTopic, r.topics)
	add(kmsg.ACLResourceTypeGroup, r.groups)
	add(kmsg.ACLResourceTypeTransactionalId, r.transactionalIDs)
	add(kmsg.ACLResourceTypeDelegationToken, r.tokens)
	if r.cluster {
		add(kmsg.ACLResourceTypeCluster, []string{acl.ClusterName})
	}
	return all
}

// patternType returns the value of --resource-pattern-type.
func (r *resourceFlags) patternType(allowed ...string) (kmsg.ACLResourcePatternType, error) {
	p, err := kmsg.ParseACLResourcePatternType(r.pattern)
	if err != nil || !cmdline.ContainsFold(allowed, r.pattern) {
		return 0, exit.Usagef("--resource-pattern-type %q is not accepted; it takes %s", r.pattern, strings.Join(allowed, ", "))
	}
	return p, nil
}

// listFilters returns the filters of "acl list": one for each named resource and principal. If no resource or no principal is
// named, the filters match any.
func (r *resourceFlags) listFilters(principals []string) ([]admin.ACLFilter, error) {
	pattern, err := r.patternType("any", "match", "literal", "prefixed")
	if err != nil {
		return nil, err
	}
	filter := admin.ACLFilter{
		ResourceType:        kmsg.ACLResourceTypeAny,
		ResourcePatternType: pattern,
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	}
	var filters []admin.ACLFilter
	for _, one := range r.all() {
		f := filter
		f.ResourceType = one.kind
		f.ResourceName = &one.name
		filters = append(filters, f)
	}
	if len(filters) == 0 { // no resource is named
		filters = []admin.ACLFilter{filter}
	}
	if len(principals) == 0 {
		return filters, nil
	}
	var each []admin.ACLFilter
	for _, f := range filters {
		for _, principal := range principals {
			if err := checkPrincipal(principal); err != nil {
				return nil, err
			}
			f.Principal = &principal
			each = append(each, f)
		}
	}
	return each, nil
}

func checkPrincipal(principal string) error {
	if err := admin.CheckPrincipal(principal); err != nil {
		return exit.With(exit.Usage, err)
	}
	return nil
}
