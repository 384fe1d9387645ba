package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// authorizeOne reports whether the sender may do op with one resource. The decision goes to the audit log, whereas that of
// Request.Allows does not.
func authorizeOne(r *server.Request, op acl.Operation, t acl.ResourceType, name string) bool {
	return r.Authorize(op, t, name).Allows(0)
}

// authorizeAll checks an operation on the resources of all elements of a list. The verdict has one decision for each
// element, or is nil, which allows all of them. name returns the name of an element's resource.
func authorizeAll[T any](r *server.Request, op acl.Operation, t acl.ResourceType, list []T, name func(*T) string) server.Verdict {
	if !r.Restricted() {
		return nil
	}
	return r.Authorize(op, t, namesOf(list, name)...)
}

// filterAll is like authorizeAll, but writes nothing to the audit log. It is for responses that leave out what the sender may not
// see, and for checks in which any one of several rights is enough.
func filterAll[T any](r *server.Request, op acl.Operation, t acl.ResourceType, list []T, name func(*T) string) server.Verdict {
	if !r.Restricted() {
		return nil
	}
	return r.Filter(op, t, namesOf(list, name)...)
}

func namesOf[T any](list []T, name func(*T) string) []string {
	names := make([]string, len(list))
	for i := range list {
		names[i] = name(&list[i])
	}
	return names
}

func allowedOf[T any](list []T, v server.Verdict) []T {
	if v == nil {
		return list
	}
	var left []T
	for i := range list {
		if v.Allows(i) {
			left = append(left, list[i])
		}
	}
	return left
}

func clusterError(r *server.Request, op acl.Operation) error {
	if r.AuthorizeCluster(op) {
		return nil
	}
	return kerr.ClusterAuthorizationFailed
}

// kafkaTexts has Kafka's messages for the error codes for which package kerr has a different text.
var kafkaTexts = map[int16]string{
	kerr.TopicAuthorizationFailed.Code:           "Topic authorization failed.",
	kerr.GroupAuthorizationFailed.Code:           "Group authorization failed.",
	kerr.TransactionalIDAuthorizationFailed.Code: "Transactional Id authorization failed.",
}
