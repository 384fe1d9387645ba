package console

import (
	"net/url"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// need says which rights an action needs. It decides whether a page shows the action's button, and gives the text of a refusal.
type need struct {
	operation acl.Operation
	on        target
	// further describes the rights that depend on the user's input. They cannot be checked before the change.
	further string
}

// target says on which resource an action needs a right. The name of the resource is in a parameter of the action's URL.
// The code compares targets like the values of an enum. Each string is also the text after "on" in a refusal, as in
// "DELETE on the topic".
type target string

const (
	theCluster target = "the cluster"
	theTopic   target = "the topic" // in the parameter "topic"
	theGroup   target = "the group" // in the parameter "id"
	theQueue   target = "the queue" // in the parameter "id"
	// theConfigured is the resource whose settings the action changes. The parameter "topic", "queue" or "group" names it.
	// Without these, it is a broker, whose settings need a right on the cluster. The text lists all these cases.
	theConfigured target = "the topic, on the group or queue, or for a broker on the cluster"
	// theResendID is the transactional id with which a queue's dead letters are sent back to their topics. The queue is in the
	// parameter "id".
	theResendID target = "the transactional id gracchus.resend.QUEUE"
	// aNewTopic and aNewQueue have no name until the user has typed it. A right on the cluster also allows creating a topic.
	aNewTopic target = "the topic or on the cluster"
	aNewQueue target = "the new queue"
)

func needs(operation acl.Operation, on target) need { return need{operation: operation, on: on} }

// and adds rights that depend on the input.
func (n need) and(further string) need {
	n.further = further
	return n
}

func (n need) String() string {
	text := kmsg.ACLOperation(n.operation).String() + " on " + string(n.on)
	if n.further != "" {
		text += ", and " + n.further
	}
	return text
}

// resource returns the resource on which the right is needed. query has the parameters of the action's URL. For a resource without
// a name yet, the result is anyTopic or anyGroup: the user needs the right on at least one possible name.
func (n need) resource(query url.Values) resource {
	switch {
	case n.on == theTopic, n.on == theConfigured && query.Has("topic"):
		return resource{acl.Topic, query.Get("topic")}
	case n.on == theConfigured && query.Has("queue"):
		return resource{acl.Group, query.Get("queue")}
	case n.on == theConfigured && query.Has("group"):
		return resource{acl.Group, query.Get("group")}
	case n.on == theGroup, n.on == theQueue:
		return resource{acl.Group, query.Get("id")}
	case n.on == theResendID:
		// A resend uses one name for its transactional id, and for the consumer group that stores how far it has got.
		transactionalID := admin.PositionGroup(query.Get("id"))
		return resource{acl.TransactionalID, transactionalID}
	case n.on == aNewTopic:
		return anyTopic
	case n.on == aNewQueue:
		return anyGroup
	}
	return wholeCluster
}

// subject returns the topic or group that an action is about, as a key and a value for the broker's log. It is nil if the URL
// names neither.
func (n need) subject(query url.Values) []any {
	res := n.resource(query)
	switch {
	case n.on == theResendID:
		return []any{"group", query.Get("id")}
	case res.kind == acl.Group && res != anyGroup:
		return []any{"group", res.name}
	case res.kind == acl.Topic && res != anyTopic:
		return []any{"topic", res.name}
	}
	return nil
}
