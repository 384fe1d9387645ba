package declared

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file divides the changes of a Plan into steps, in a safe order.
//
// With allow.everyone.if.no.acl.found, a resource without ACLs is open to everybody. Its first ACL, even a grant, closes it to all
// others. So a "closing" step adds all ACLs of such a resource at once, both grants and denials.

// Step is a set of changes that do not depend on each other. A broker may learn of them in any order, except that it learns
// all ACLs of one resource pattern at once.
type Step struct {
	Rules               []RuleChange // must be sent in one request
	NewTopics           []NewTopic
	Settings            []TopicChange // only the settings change
	Partitions          []TopicChange // only the partitions change
	Queues              []QueueChange // only the settings change
	Starts              []QueueChange // only the start offsets in AddTopics are set
	Streams             []StreamsChange
	Quotas              []QuotaChange // must be sent in this order
	AddACLs, RemoveACLs []admin.ACL

	// Waits means that the step must not begin until every live broker has caught up. Each broker must show the changes of the
	// earlier steps, and also the ACLs that existed when the plan was made.
	Waits bool
	// FollowsOwnGrants means that the step comes right after the grants that the author needs for the plan. The caller validates
	// the plan's changes before it takes this step. Without these grants, the brokers would refuse even the validation.
	FollowsOwnGrants bool
	// FollowsRules means that the step comes right after a change of the rules for topics. The caller validates the plan's changes
	// again, because the brokers have judged them by the old rules.
	FollowsRules bool
}

// String returns a text such as "create 2 topics".
func (s Step) String() string {
	var parts []string
	add := func(verb string, n int, noun string) {
		if n > 0 {
			parts = append(parts, verb+" "+text.Count(n, noun))
		}
	}
	add("change", len(s.Rules), "rule")
	add("create", len(s.NewTopics), "topic")
	add("change the settings of", len(s.Settings), "topic")
	add("add partitions to", len(s.Partitions), "topic")
	add("store the settings of", len(s.Queues), "queue")
	add("store the settings of", len(s.Streams), "streams group")
	add("set the start offsets of", len(s.Starts), "queue")
	add("make", len(s.Quotas), "quota change")
	add("add", len(s.AddACLs), "ACL")
	add("remove", len(s.RemoveACLs), "ACL")
	return strings.Join(parts, ", ")
}

func (s Step) isEmpty() bool { return s.String() == "" }

// Order returns the steps that carry out the plan safely while applications run. It is safe to stop after any step.
//
// Denials and closing steps usually come first, so that they protect a new topic from its first record on. Topics, queues and quotas
// follow, so that they are ready when an application gets its grant. The other grants and the removal of old ACLs come last.
//
// ownGrants is empty, or the result of [Plan.OwnGrants]: the grants that the author needs. If there are any, they come before
// the topics, queues and quotas.
func (p *Plan) Order(ownGrants []admin.ACL) []Step {
	access := p.access()
	acls := access.order(p.AddACLs, p.RemoveACLs, ownGrants)
	resources := p.resourceSteps()
	if len(p.Rules) > 0 {
		if len(resources) > 0 {
			resources[0].FollowsRules = true
		}
		resources = slices.Insert(resources, 0, Step{Rules: p.Rules})
	}
	restrictions := slices.Concat(acls.denials, acls.closing)
	// If the brokers do not report their authorizer's settings, the closing steps rest on the guess that resources are open.
	closingIsGuess := !access.HasPolicyAndAuthor
	closingCanWait := !p.deniesNewTopic(acls.closing) // a denial must be there before its topic
	var steps []Step
	switch {
	case len(ownGrants) > 0:
		if len(resources) > 0 {
			resources[0].FollowsOwnGrants = true
		}
		steps = slices.Concat(restrictions, acls.ownGrants, resources, acls.rest)
	case access.removesRights(restrictions, p.neededRights()): // the restrictions would lock out the author, so they must wait
		steps = slices.Concat(resources, restrictions, acls.rest)
	case closingIsGuess && closingCanWait:
		// If the guess is wrong, the grants in the closing steps are what lets an application in. Its topics must be ready by then.
		steps = slices.Concat(acls.denials, resources, acls.closing, acls.rest)
	default:
		steps = slices.Concat(restrictions, resources, acls.rest)
	}
	// Each step waits for the one before it. The first step may depend on ACLs that an interrupted run has written a moment ago,
	// and that have not reached all brokers yet.
	for i := range steps {
		steps[i].Waits = i > 0 || access.mustAwaitPresentACLs(steps[i])
	}
	return steps
}

// deniesNewTopic reports whether the steps add a denial for a topic that the plan creates.
func (p *Plan) deniesNewTopic(steps []Step) bool {
	return slices.ContainsFunc(steps, func(s Step) bool {
		denied := patternsOf(lists.Filter(s.AddACLs, isDenial))
		return slices.ContainsFunc(p.NewTopics, func(t NewTopic) bool { return covers(denied, literal(acl.Topic, t.Name)) })
	})
}
