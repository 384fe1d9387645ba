package console

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// maxShownACLs limits the ACLs in a preview, and in the line of the log.
const maxShownACLs = 200

// aclsPerRequest is how many ACLs one request removes, so that it ends within the console's short timeout.
const aclsPerRequest = 100

// planACLs returns a preview that either adds or removes ACLs of one principal. One of added and removed is nil.
func planACLs(r *request, added, removed []admin.ACL) *plan {
	changed := slices.Concat(added, removed)
	review := admin.ReviewACLs(r.Context(), r.client, r.ownBroker(), added, removed)
	p := &plan{Sheet: newSheet(aclHeads...), Warnings: asWarnings(review.Warnings), details: aclDetails(changed)}
	// New ACLs can cause a lock-out: the brokers lose rights that they need, or the user loses the right to undo the change.
	// review.Needed has the ACLs that would prevent that. The form takes only one principal at a time, so offer a command if several
	// ACLs are needed.
	isAddition := len(added) > 0
	if isAddition && len(review.Needed) > 1 {
		p.warn("To avoid the lock-out, run this first: %s", review.Remedy())
	}
	for _, a := range changed[:min(len(changed), maxShownACLs)] {
		p.Sheet.add(aclCells(a)...)
	}
	isRisky := len(removed) > 0 || len(review.Warnings) > 0 || changed[0].Binding().Permission == acl.Deny
	if isRisky {
		p.confirmByTyping(changed[0].Principal)
	}
	p.do = func(r *request) error {
		newReview := admin.ReviewACLs(r.Context(), r.client, r.ownBroker(), added, removed)
		if !slices.Equal(newReview.Warnings, review.Warnings) {
			return errChanged // the warnings have changed since the preview
		}
		if isAddition {
			return admin.CreateACLs(r.Context(), r.ownBroker(), added)
		}
		for _, batch := range admin.RemovalBatches(removed, aclsPerRequest) {
			if err := admin.DeleteACLs(r.Context(), r.ownBroker(), batch); err != nil {
				return err
			}
		}
		return nil
	}
	return p
}

// aclDetails describes ACLs of one principal for the log, so that an operator can undo their change.
func aclDetails(acls []admin.ACL) []any {
	first := acls[0]
	var operations, texts []string
	isUniform := true // the ACLs differ only in their operations, which allows a shorter form
	for _, a := range acls {
		operations = append(operations, a.Operation)
		texts = append(texts, a.Describe())
		isUniform = isUniform && a.Resource() == first.Resource() && a.Permission == first.Permission && a.Host == first.Host
	}
	if !isUniform {
		return []any{"principal", first.Principal, "acls", text.List(texts, maxShownACLs)}
	}
	return []any{"principal", first.Principal, "permission", first.Permission, "operations", strings.Join(operations, ","),
		"resource", first.ResourceType + ":" + first.PatternType + ":" + first.ResourceName, "host", first.Host}
}
