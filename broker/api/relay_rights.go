package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// relayRights returns the function that checks the sender's rights when it sets the routes of a relay topic. It returns
// nil if no ACLs apply.
//
// The relay forwards records to the targets without checking ACLs. The sender therefore needs the rights that it would need to
// forward them itself: Read on the relay topic, and Write on each target.
func relayRights(r *server.Request) topics.RelayRights {
	if !r.Restricted() {
		return nil
	}
	return func(relayTopic string, targets []string) error {
		if !authorizeOne(r, acl.Read, acl.Topic, relayTopic) {
			return apierror.New(kerr.TopicAuthorizationFailed,
				"Topic authorization failed: this change needs READ on the relay topic %s.", relayTopic)
		}
		writable := r.Authorize(acl.Write, acl.Topic, targets...)
		for i, target := range targets {
			if !writable.Allows(i) {
				return apierror.New(kerr.TopicAuthorizationFailed,
					"Topic authorization failed: this change needs WRITE on the topic %s.", target)
			}
		}
		return nil
	}
}
