package console

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/security/acl"
)

// need says which rights an action needs. It decides whether a page has the action's button, and it words the refusal.
type need struct {
	operation acl.Operation
	on        target
	// further names the rights that depend on the input, so that only the change shows whether the user has them.
	further string
}

// target is a resource, as the address of an action names it. Its value follows "on" in a sentence.
type target string

const (
	theCluster target = "the cluster"
	theTopic   target = "the topic" // in the parameter "topic"
	theGroup   target = "the group" // in the parameter "id"
	theQueue   target = "the queue" // in the parameter "id"
	// theConfigured is the resource in one of the [resourceParameters].
	theConfigured target = "the topic, on the queue, or for a broker on the cluster"
	// aNewTopic has no name until the user has typed it.
	aNewTopic target = "the topic or on the cluster"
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
