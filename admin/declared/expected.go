package declared

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Expected tracks the steps of a plan that have been taken. Brokers learn of changes with a delay. So before the next step,
// checks make sure that each broker shows the changes of the earlier steps.
type Expected struct {
	plan       *Plan
	acls       map[acl.Binding]admin.ACL // the ACLs that the principals named in the file have after the steps so far
	checksACLs bool                      // the next call of Checks must include a check of acls
	checks     []admin.BrokerCheck
}

// Expected returns the state before the first step. If the plan changes ACLs, the first check requires that all brokers have
// the ACLs on which the plan is based.
func (p *Plan) Expected() *Expected {
	e := &Expected{plan: p, acls: map[acl.Binding]admin.ACL{}, checksACLs: p.ChangesACLs()}
	for _, a := range p.cluster.acls {
		if e.owns(a) {
			e.acls[a.Binding()] = a
		}
	}
	return e
}

// owns reports whether the file names the principal of an ACL. The ACLs of other principals are not checked, because other
// files may change them at the same time.
func (e *Expected) owns(a admin.ACL) bool {
	_, named := e.plan.file.acls[a.Principal]
	return named
}

// resourcesPerCheck is how many topics or queues one request asks for.
const resourcesPerCheck = 500

// Add records a step that has been taken, and prepares the checks for it.
func (e *Expected) Add(s Step) {
	for _, a := range s.AddACLs {
		e.acls[a.Binding()] = a
		e.checksACLs = true
	}
	for _, a := range s.RemoveACLs {
		delete(e.acls, a.Binding())
		e.checksACLs = true
	}
	grown := slices.Clone(s.Partitions) // the topics that have got partitions, including new topics
	for _, t := range s.NewTopics {
		// Accept any number of partitions, because somebody else may have created the topic with another number.
		grown = append(grown, TopicChange{Name: t.Name, Partitions: 1})
	}
	for chunk := range slices.Chunk(grown, resourcesPerCheck) {
		e.checks = append(e.checks, partitionsCheck(chunk))
	}
	for chunk := range slices.Chunk(s.Settings, resourcesPerCheck) {
		settings := map[string]Settings{}
		for _, t := range chunk {
			settings[t.Name] = t.Settings
		}
		e.checks = append(e.checks, settingsCheck(kmsg.ConfigResourceTypeTopic, settings))
	}
	for chunk := range slices.Chunk(s.Queues, resourcesPerCheck) {
		settings := map[string]Settings{}
		for _, q := range chunk {
			settings[q.Name] = q.Settings
		}
		e.checks = append(e.checks, settingsCheck(kmsg.ConfigResourceTypeGroupConfig, settings))
	}
	for chunk := range slices.Chunk(s.Streams, resourcesPerCheck) {
		settings := map[string]Settings{}
		for _, g := range chunk {
			settings[g.Name] = g.Settings
		}
		e.checks = append(e.checks, settingsCheck(kmsg.ConfigResourceTypeGroupConfig, settings))
	}
	if len(s.Rules) > 0 {
		e.checks = append(e.checks, rulesCheck(RuleSettings(s.Rules)))
	}
	if len(s.Quotas) > 0 {
		e.checks = append(e.checks, quotasCheck(s.Quotas))
	}
}

// Checks returns the checks for what has been added since its last call. They are valid until the next call of Add.
func (e *Expected) Checks() []admin.BrokerCheck {
	checks := e.checks
	if e.checksACLs {
		checks = append(checks, admin.BrokerCheck{Entries: len(e.plan.cluster.acls) + len(e.plan.AddACLs), Lacks: e.lacksACL})
	}
	e.checks = nil
	e.checksACLs = false
	return checks
}

// lacksACL returns one expected change of ACLs that the broker does not show yet, or "".
func (e *Expected) lacksACL(ctx context.Context, broker kmsg.Requestor) (string, error) {
	all, err := admin.AllACLs(ctx, broker)
	if err != nil {
		return "", err
	}
	shown := map[acl.Binding]bool{}
	for _, a := range all {
		if !e.owns(a) {
			continue
		}
		if _, expected := e.acls[a.Binding()]; !expected {
			return "the removal of the ACL " + a.Describe(), nil
		}
		shown[a.Binding()] = true
	}
	for binding, a := range e.acls {
		if !shown[binding] {
			return "the ACL " + a.Describe(), nil
		}
	}
	return "", nil
}
