package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file authorizes the fetches of followers, and audits those of consumers. Package fetch checks the ACLs of single topics.

// authorizeFollower reports whether the sender fetches as a follower, and is allowed to. A client that pretended to be a follower
// would read uncommitted records and advance the high watermark.
func authorizeFollower(r *server.Request, replicaID int32) bool {
	if replicaID < 0 {
		return false
	}
	if !r.ServesBrokers() || !r.AuthorizeCluster(acl.ClusterAction) {
		return false
	}
	// If the request came on the inter-broker listener or from a broker's address, mark its connection as that of a follower.
	// The connection's further requests then use the budgets of brokers.
	if r.FromBroker() {
		r.MarkAsFollower()
	}
	return true
}

// setFollowerRights lets a sender that claims to be a follower read either all topics or none.
func setFollowerRights(req *fetch.Request, admission fetchAdmission) {
	if !admission.isAuthorizedFollower {
		req.Refuse = kerr.TopicAuthorizationFailed // the error for every partition, as in Kafka
	}
	// Skip the ACLs of single topics: an authorized follower may read all topics, and req.Refuse denies all to any other sender.
	req.Subject = acl.Unrestricted
}

// auditFetch writes a fetch's decisions to the audit log: all denied topics, and the allowed topics that the request
// names. It takes the denied topics from the response, because a session has topics that the request does not name. A
// fetch with denied topics never waits, so its response exists already.
func auditFetch(r *server.Request, req *fetch.Request, resp *fetch.Response) {
	const allowed, denied = true, false
	last := "" // the partitions of a topic follow each other, and the topic is logged once
	for i := range resp.Results {
		p := &resp.Results[i]
		if p.Topic != last && errors.Is(p.Err, kerr.TopicAuthorizationFailed) {
			last = p.Topic
			r.Audit(denied, acl.Read, acl.Topic, p.Topic)
		}
	}
	if logsAllowedReads := r.IsAuditEnabledFor(allowed); !logsAllowedReads {
		return
	}
	last = ""
	for i := range req.Partitions {
		name := req.Partitions[i].Topic
		if name != last && r.Allows(acl.Read, acl.Topic, name) {
			last = name
			r.Audit(allowed, acl.Read, acl.Topic, name)
		}
	}
}
