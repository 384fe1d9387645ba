package admin

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// A user can write these names in place of an operation. Each stands for all operations that such a client needs.
const (
	AsProducer = "Producer"
	AsConsumer = "Consumer"
)

// ParseOperations returns what a name stands for on a type of resource: one operation, or those of a producer or a consumer. It ignores
// case. It accepts an operation even if the type lacks it, because a cluster can have such ACLs; [CheckOperations] finds them.
func ParseOperations(name string, kind kmsg.ACLResourceType) ([]kmsg.ACLOperation, error) {
	var meant []kmsg.ACLOperation
	operation := acl.ParseOperation(name)
	switch {
	case strings.EqualFold(name, AsProducer):
		meant = ProducerOperations(kind)
	case strings.EqualFold(name, AsConsumer):
		meant = ConsumerOperations(kind)
	case operation >= acl.All: // the lower values are no operations: "unknown", and the "any" of filters
		meant = []kmsg.ACLOperation{kmsg.ACLOperation(operation)}
	}
	if meant == nil {
		t := acl.ResourceType(kind)
		return nil, fmt.Errorf("%.100q is no operation on %s, whose operations are %s",
			name, withArticle(t), joinOperations(acl.SetOf(acl.All).List(t)))
	}
	return meant, nil
}

// ProducerOperations returns the operations that a producer needs on a type of resource.
func ProducerOperations(kind kmsg.ACLResourceType) []kmsg.ACLOperation {
	switch kind {
	case kmsg.ACLResourceTypeTopic:
		return []kmsg.ACLOperation{kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe, kmsg.ACLOperationCreate}
	case kmsg.ACLResourceTypeTransactionalId:
		return []kmsg.ACLOperation{kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe}
	}
	return nil
}

// ConsumerOperations returns the operations that a consumer needs on a type of resource.
func ConsumerOperations(kind kmsg.ACLResourceType) []kmsg.ACLOperation {
	switch kind {
	case kmsg.ACLResourceTypeTopic:
		return []kmsg.ACLOperation{kmsg.ACLOperationRead, kmsg.ACLOperationDescribe}
	case kmsg.ACLResourceTypeGroup:
		return []kmsg.ACLOperation{kmsg.ACLOperationRead}
	}
	return nil
}

// CheckOperations returns an error if an ACL has an operation that its type of resource does not have, such as Write on a
// group.
func CheckOperations(acls []ACL) error { return errors.Join(missingOperations(acls)...) }

func missingOperations(acls []ACL) (errs []error) {
	missing := map[acl.ResourceType][]acl.Operation{}
	for _, a := range acls {
		if b := a.Binding(); !hasOperation(b) {
			missing[b.Type] = append(missing[b.Type], b.Operation)
		}
	}
	for _, t := range slices.Sorted(maps.Keys(missing)) {
		errs = append(errs, errNoSuchOperations(t, lists.Distinct(missing[t])))
	}
	return errs
}

func hasOperation(b acl.Binding) bool {
	return b.Operation == acl.All || existsOn(b.Type, acl.SetOf(b.Operation))
}

func existsOn(t acl.ResourceType, set acl.Operations) bool {
	supportedByType := set.List(t) // List leaves out the operations that t lacks
	return acl.SetOf(supportedByType...) == set
}

func errNoSuchOperations(t acl.ResourceType, operations []acl.Operation) error {
	set := acl.SetOf(operations...)
	var advice string
	switch {
	case t == acl.Cluster && existsOn(acl.Topic, set):
		advice = "; the cluster does not include its topics, so write the ACL for the topic *"
	case t == acl.Group && set.Has(acl.Write):
		advice = "; a consumer needs Read on its group, also to commit"
	case t == acl.Topic && set.Has(acl.IdempotentWrite):
		advice = "; a producer needs Write on its topic"
	default:
		for _, other := range acl.ResourceTypes {
			if existsOn(other, set) {
				advice = "; write the ACL for " + withArticle(other)
				break
			}
		}
	}
	return fmt.Errorf("%s %s no effect on %s, whose operations are %s%s",
		joinOperations(operations), text.Plural(len(operations), "has", "have"),
		withArticle(t), joinOperations(acl.SetOf(acl.All).List(t)), advice)
}

func joinOperations(operations []acl.Operation) string {
	var names []string
	for _, o := range operations {
		names = append(names, o.String())
	}
	return strings.Join(names, ", ")
}

func withArticle(t acl.ResourceType) string {
	if t == acl.Cluster {
		return "the cluster"
	}
	return "a " + ResourceTypeName(t)
}
