package declared

import (
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file lists the rights that the author needs for the plan.
//
// The list only serves to order the plan's ACLs: one that gives the author a listed right may have to come early, and one that takes
// it away must come late. So where either of two rights is enough, the list has both.

type right struct {
	resource          acl.Pattern
	operation         acl.Operation
	isForStartOffsets bool // it is needed to set the start offsets of a queue in a topic that the queue newly reads
}

// neededRights returns the rights that the author needs for the plan's changes of rules, topics, queues and quotas.
func (p *Plan) neededRights() (rights []right) {
	need := func(kind acl.ResourceType, name string, operation acl.Operation) {
		if name != "" { // a queue may have no dead letter topic
			rights = append(rights, right{resource: literal(kind, name), operation: operation})
		}
	}
	needForRoutes := func(relay string) {
		need(acl.Topic, relay, acl.Read)
		for _, target := range p.file.topics[relay].outputTopics {
			need(acl.Topic, target, acl.Write)
		}
	}
	for _, t := range p.NewTopics {
		need(acl.Topic, t.Name, acl.Create)
		need(acl.Cluster, acl.ClusterName, acl.Create) // the alternative to Create on the topic
		if t.Relay {
			needForRoutes(t.Name)
		}
	}
	for _, t := range p.Topics {
		if t.Grows() {
			need(acl.Topic, t.Name, acl.Alter)
		}
		if len(t.Settings) > 0 {
			need(acl.Topic, t.Name, acl.AlterConfigs)
		}
		if len(t.Settings) > 0 && t.Relay {
			needForRoutes(t.Name)
		}
	}
	for _, q := range p.Queues {
		need(acl.Group, q.Name, acl.AlterConfigs)
		need(acl.Topic, p.file.queues[q.Name].deadLetterTopic(), acl.Write)
		for _, topic := range q.AddTopics {
			rights = append(rights, right{resource: literal(acl.Group, q.Name), operation: acl.Read, isForStartOffsets: true})
			rights = append(rights, right{resource: literal(acl.Topic, topic), operation: acl.Read, isForStartOffsets: true})
		}
	}
	for _, s := range p.Streams {
		need(acl.Group, s.Name, acl.AlterConfigs)
	}
	if len(p.Quotas) > 0 || len(p.Rules) > 0 {
		need(acl.Cluster, acl.ClusterName, acl.AlterConfigs)
	}
	return rights
}
