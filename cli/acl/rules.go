package acl

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file turns the flags of "gracchus acl" into ACLs and filters. Most flags may be repeated, and the result is every
// combination of a "subject" (who, from which host, allowed or denied) with a "grant" (which operation on which resource).

type ruleFlags struct {
	resourceFlags
	allow, deny, allowHosts, denyHosts []string
	operations                         []string
	producer, consumer, idempotent     bool
}

func (r *ruleFlags) addTo(cmd *cobra.Command) {
	r.resourceFlags.addTo(cmd, "literal")
	flags := cmd.Flags()
	flags.StringArrayVar(&r.allow, "allow-principal", nil, "allow this `principal`, such as User:alice; may be repeated")
	flags.StringArrayVar(&r.deny, "deny-principal", nil, "deny this `principal`; may be repeated")
	flags.StringArrayVar(&r.allowHosts, "allow-host", nil, "only from this IP `address` or network; may be repeated (default *, all)")
	flags.StringArrayVar(&r.denyHosts, "deny-host", nil, "only from this IP `address` or network; may be repeated (default *, all)")
	flags.StringSliceVar(&r.operations, "operation", nil, "an `operation`, such as Read; may be repeated (default All)")
	flags.BoolVar(&r.producer, "producer", false, "what a producer needs")
	flags.BoolVar(&r.consumer, "consumer", false, "what a consumer needs")
	flags.BoolVar(&r.idempotent, "idempotent", false, "also IdempotentWrite on the cluster, which idempotent producers need before Kafka 2.8")
}

// grant is an operation on a resource.
type grant struct {
	resource
	operation kmsg.ACLOperation
}

// grants returns the operations on each resource. defaultOperation applies if no flag names an operation.
func (r *ruleFlags) grants(defaultOperation kmsg.ACLOperation) ([]grant, error) {
	resources := r.all()
	if len(resources) == 0 && !r.idempotent { // --idempotent implies the cluster as its resource
		return nil, exit.Usagef("name a resource, with --topic, --group, --transactional-id, --delegation-token or --cluster")
	}
	if r.producer && len(r.topics) == 0 {
		return nil, exit.Usagef("--producer needs --topic")
	}
	if r.consumer && (len(r.topics) == 0 || len(r.groups) == 0) {
		return nil, exit.Usagef("--consumer needs --topic and --group")
	}
	var operations []kmsg.ACLOperation
	for _, name := range r.operations {
		operation, err := kmsg.ParseACLOperation(name)
		if err != nil || operation == kmsg.ACLOperationAny {
			return nil, exit.Usagef("--operation %q is not accepted; see gracchus acl --help", name)
		}
		operations = append(operations, operation)
	}
	hasShorthand := r.producer || r.consumer || r.idempotent
	if len(operations) == 0 && !hasShorthand {
		operations = append(operations, defaultOperation)
	}
	var all []grant
	for _, one := range resources {
		resourceOperations := slices.Clone(operations)
		if r.producer {
			resourceOperations = append(resourceOperations, admin.ProducerOperations(one.kind)...)
		}
		if r.consumer {
			resourceOperations = append(resourceOperations, admin.ConsumerOperations(one.kind)...)
		}
		for i, operation := range resourceOperations {
			if !slices.Contains(resourceOperations[:i], operation) { // skips duplicates
				all = append(all, grant{one, operation})
			}
		}
	}
	if r.idempotent {
		all = append(all, grant{resource{kmsg.ACLResourceTypeCluster, acl.ClusterName}, kmsg.ACLOperationIdempotentWrite})
	}
	return all, nil
}

// warnings returns a warning for each named resource that gets no operation, such as a group with only --producer. That is
// no error, because kafka-acls.sh accepts it.
func (r *ruleFlags) warnings() (all []string) {
	grants, err := r.grants(kmsg.ACLOperationAll)
	if err != nil {
		return nil // ruleFilters reports this error
	}
	for _, one := range r.all() {
		if !slices.ContainsFunc(grants, func(g grant) bool { return g.resource == one }) {
			all = append(all, fmt.Sprintf("%v %s is ignored, because no flag gives it an operation; "+
				"name it in a separate command, with --operation", one.kind, one.name))
		}
	}
	return all
}

// subject is a principal on a host that is allowed or denied something.
type subject struct {
	principal, host string
	permission      kmsg.ACLPermissionType
}

// subjects returns each principal with each host. defaultHost stands for a missing host.
func (r *ruleFlags) subjects(defaultHost string) ([]subject, error) {
	var all []subject
	sides := []struct {
		principals, hosts []string
		flag              string
		permission        kmsg.ACLPermissionType
	}{
		{r.allow, r.allowHosts, "allow", kmsg.ACLPermissionTypeAllow},
		{r.deny, r.denyHosts, "deny", kmsg.ACLPermissionTypeDeny},
	}
	for _, side := range sides {
		if len(side.hosts) > 0 && len(side.principals) == 0 {
			return nil, exit.Usagef("--%s-host needs --%s-principal; User:* stands for everybody", side.flag, side.flag)
		}
		hosts := side.hosts
		if len(hosts) == 0 {
			hosts = []string{defaultHost}
		}
		for _, principal := range side.principals {
			if err := checkPrincipal(principal); err != nil {
				return nil, err
			}
			for _, host := range hosts {
				all = append(all, subject{principal: principal, host: host, permission: side.permission})
			}
		}
	}
	return all, nil
}

// acls returns the ACLs of "acl add". By default an ACL is for all operations and all hosts. acls builds the combinations as
// filters, and converts them. That works because, with these defaults and a principal, each filter matches exactly one ACL.
func (r *ruleFlags) acls() (all []admin.ACL, err error) {
	filters, err := r.ruleFilters(kmsg.ACLOperationAll, "*")
	if err != nil {
		return nil, err
	}
	if len(r.allow)+len(r.deny) == 0 {
		return nil, exit.Usagef("say for whom the ACL is, with --allow-principal or --deny-principal")
	}
	for _, f := range filters {
		// The brokers would refuse only this ACL. They would store an Allow without the Deny that should limit it.
		if err := acl.CheckNetwork(*f.Host); err != nil {
			return nil, exit.With(exit.Usage, err)
		}
		all = append(all, admin.NewACL(f))
	}
	return all, nil
}

// ruleFilters returns a filter for each combination of principal, host, operation and resource. The arguments apply where no
// flag names an operation or a host. The host "" matches all hosts.
func (r *ruleFlags) ruleFilters(defaultOperation kmsg.ACLOperation, defaultHost string) ([]admin.ACLFilter, error) {
	pattern, err := r.patternType("literal", "prefixed")
	if err != nil {
		return nil, err
	}
	grants, err := r.grants(defaultOperation)
	if err != nil {
		return nil, err
	}
	subjects, err := r.subjects(defaultHost)
	if err != nil {
		return nil, err
	}
	if len(subjects) == 0 { // "acl remove" without a principal matches the ACLs of everybody
		subjects = []subject{{permission: kmsg.ACLPermissionTypeAny}}
	}
	var all []admin.ACLFilter
	for _, s := range subjects {
		for _, g := range grants {
			f := admin.ACLFilter{
				ResourceType:        g.kind,
				ResourceName:        &g.name,
				ResourcePatternType: pattern,
				Operation:           g.operation,
				PermissionType:      s.permission,
			}
			if g.kind == kmsg.ACLResourceTypeCluster { // the cluster has one fixed name, so a prefix makes no sense
				f.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
			}
			if s.principal != "" {
				f.Principal = &s.principal
			}
			if s.host != "" {
				f.Host = &s.host
			}
			all = append(all, f)
		}
	}
	return all, nil
}
