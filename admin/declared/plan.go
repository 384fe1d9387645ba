package declared

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// Plan has the changes that make a cluster match a file.
type Plan struct {
	Rules               []RuleChange
	RuleBroker          int32      // a broker that checks the changes of Rules
	NewTopics           []NewTopic // each comes after the topics that it needs
	Topics              []TopicChange
	Queues              []QueueChange
	Streams             []StreamsChange
	Quotas              []QuotaChange
	AddACLs, RemoveACLs []admin.ACL
	Lockout             admin.Lockout // whether the ACL changes lock somebody out; Warnings explains it

	Refusals []error // differences that no change can remove; if any, the plan must not run
	Warnings []string

	file    *File
	cluster *Cluster
}

// NewTopic is a topic to create.
type NewTopic struct {
	Name                 string
	Relay                bool // it is a relay topic
	Partitions, Replicas int  // 0 means the brokers' default
	// LeadersOf, if set, is a topic whose partition leaders the new topic must get too. A queue that reads several topics
	// by priority needs that, because each broker applies the priority only among the partitions that it leads.
	LeadersOf    string
	Settings     Settings
	OutputTopics []string // for a relay topic: the other topics that its settings refer to
}

// TopicChange changes a topic that exists.
type TopicChange struct {
	Name                         string
	Relay                        bool // it is a relay topic
	PartitionsBefore, Partitions int
	Settings                     Settings
}

// Grows reports whether the topic gets more partitions.
func (t TopicChange) Grows() bool { return t.Partitions > t.PartitionsBefore }

// QueueChange creates or changes a queue.
type QueueChange struct {
	Name      string
	New       bool
	AddTopics []string
	Start     groupconfig.OffsetReset // where the queue begins in AddTopics
	Settings  Settings
}

// QuotaChange changes the quotas of an entity.
type QuotaChange struct {
	Entity   admin.QuotaEntity
	Settings Settings
}

// NewPlan compares a file with the result of [Read] for that file.
func NewPlan(f *File, c *Cluster) *Plan {
	p := planner{Plan: &Plan{file: f, cluster: c}, repeated: map[warningKey]repetitions{}}
	p.wanted = p.wantedTopics()
	p.planTopics()
	p.planRules()
	p.reviewRelays()
	p.planQueues()
	p.planStreams()
	p.planQuotas()
	p.planACLs()
	p.warnOfRestore()
	p.mergeRepetitions()
	return p.Plan
}

// Changes counts the rules, topics, groups, entities and ACLs that the plan changes.
func (p *Plan) Changes() int {
	resources := len(p.NewTopics) + len(p.Topics) + len(p.Queues) + len(p.Streams)
	return len(p.Rules) + resources + len(p.Quotas) + len(p.AddACLs) + len(p.RemoveACLs)
}

// Differs reports whether the cluster differs from the file.
func (p *Plan) Differs() bool { return p.Changes() > 0 || len(p.Refusals) > 0 }

// ChangesACLs reports whether the plan adds or removes an ACL.
func (p *Plan) ChangesACLs() bool { return len(p.AddACLs)+len(p.RemoveACLs) > 0 }

// settings iterates over the changed settings of existing topics and of queues, with names such as "retention.ms of topic orders".
func (p *Plan) settings(yield func(string, SettingChange) bool) {
	for _, t := range p.Topics {
		for _, s := range t.Settings {
			if !yield(s.Name+" of topic "+t.Name, s) {
				return
			}
		}
	}
	for _, q := range p.Queues {
		for _, s := range q.Settings {
			if !yield(s.Name+" of queue "+q.Name, s) {
				return
			}
		}
	}
}

// Losses names the changes that can delete records.
func (p *Plan) Losses() (names []string) {
	for name, s := range p.settings {
		if s.Loss != "" {
			names = append(names, name)
		}
	}
	return names
}

// Doubt returns an error if it could not be found out whether some change deletes records. The error names the first such change.
func (p *Plan) Doubt() error {
	for name, s := range p.settings {
		if s.Doubt != "" {
			return fmt.Errorf("the change of %s is not checked: %s", name, s.Doubt)
		}
	}
	return nil
}

// CheckAgain returns an error if one of these changes could delete records, although the plan did not say so. Its arguments are the
// resource that has the settings, and a new review of the changes, made just before they are applied. The review says which changes
// delete records (Losses), and for which changes that cannot be found out (Doubts).
func (s Settings) CheckAgain(of admin.Resource, now admin.Review) error {
	for _, c := range s {
		switch {
		case c.Loss != "" || c.Doubt != "": // the plan has shown the risk, and the user has accepted it
		case now.Losses[c.Name] != "":
			return fmt.Errorf("the plan for %s is outdated: the change of %s now %s", of, c.Name, now.Losses[c.Name])
		case now.Doubts[c.Name] != "":
			return fmt.Errorf("the change of %s of %s cannot be checked again: %s", c.Name, of, now.Doubts[c.Name])
		}
	}
	return nil
}

// WithoutNewTargets returns the change of a relay topic without the settings that refer to a topic which does not exist yet.
// The brokers refuse such settings, so only the rest can be validated before the plan has created the new topics.
func (p *Plan) WithoutNewTargets(t TopicChange) TopicChange {
	targetBySetting := p.file.topics[t.Name].outputTopics
	t.Settings = lists.WithoutFunc(t.Settings, func(s SettingChange) bool {
		target := targetBySetting[s.Name] // "" if the setting refers to no topic
		_, exists := p.cluster.topics[target]
		return target != "" && !exists
	})
	return t
}

// access returns the cluster's present ACLs and the settings of its authorizer. They decide in which order the changes of
// ACLs are applied.
func (p *Plan) access() accessState { return accessState{p.cluster.acls, p.cluster.authorizer} }

type planner struct {
	*Plan
	wanted map[string]topic // the topics that the file declares, and those that it implies, such as a queue's dead-letter topic

	repeated map[warningKey]repetitions // the warnings that differ only in their resource, for mergeRepetitions
}

const maxNames = 5

func (p *planner) refuse(line int, format string, args ...any) {
	p.Refusals = append(p.Refusals, p.file.errorf(line, format, args...))
}

func (p *planner) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}
