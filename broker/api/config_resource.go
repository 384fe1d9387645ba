package api

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/acl"
)

type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

// configResourceClientMetrics is the resource type of KIP-714.
const configResourceClientMetrics kmsg.ConfigResourceType = 16

// authorizeConfig returns an error if the sender may not do op with the configuration of a resource. The configuration of
// brokers is covered by the ACLs of the cluster.
func authorizeConfig(r *server.Request, op acl.Operation, kind kmsg.ConfigResourceType, name string) *kerr.Error {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		if !authorizeOne(r, op, acl.Topic, name) {
			return kerr.TopicAuthorizationFailed
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		if !authorizeOne(r, op, acl.Group, name) {
			return kerr.GroupAuthorizationFailed
		}
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger, configResourceClientMetrics:
		if !r.AuthorizeCluster(op) {
			return kerr.ClusterAuthorizationFailed
		}
	}
	return nil
}

// brokerResource parses the name of a broker resource, which is a broker id. The error message begins with the argument "what".
func brokerResource(name, what string) (int32, error) {
	id, err := strconv.ParseInt(strings.TrimSpace(name), 10, 32)
	if err != nil {
		return 0, invalidRequest("%s id must be an integer, but it is: %s", what, name)
	}
	return int32(id), nil
}
