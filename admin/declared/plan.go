package declared

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// Plan has the changes that make a cluster as a file says.
type Plan struct {
	NewTopics           []NewTopic // each comes after the topics that it needs
	Topics              []TopicChange
	Queues              []QueueChange
	Quotas              []QuotaChange
	AddACLs, RemoveACLs []admin.ACL
	Lockout             admin.Lockout // of that change of ACLs; the warnings explain it

	Refusals []error // the differences that no change can remove; a plan with one must not be carried out
	Warnings []string
}

// NewTopic is a topic to create.
type NewTopic struct {
	Name                 string
	Relay                bool
	Partitions, Replicas int    // 0 is the default
	LeadersOf            string // the topic whose leaders it gets, if a queue's priority needs that
	Settings             Settings
	Names                []string // the topics that the settings of a relay topic name
}

// TopicChange changes a topic that exists.
type TopicChange struct {
	Name                         string
	Relay                        bool
	PartitionsBefore, Partitions int
	NamesNewTopic                bool // the brokers refuse its settings until that topic exists
	Settings                     Settings
}

// QueueChange creates or changes a queue.
type QueueChange struct {
	Name      string
	New       bool
	AddTopics []string
	Start     groupconfig.OffsetReset // where it begins in these topics
	Settings  Settings
}

// QuotaChange changes the quotas of an entity.
type QuotaChange struct {
	Entity   admin.QuotaEntity
	Settings Settings
}

// NewPlan compares a file with the result of [Read] for that file.
func NewPlan(f *File, c *Cluster) *Plan {
	p := planner{Plan: &Plan{}, file: f, cluster: c}
	p.wanted = p.wantedTopics()
	p.planTopics()
	for name, q := range sorted(f.queues) {
		p.planQueue(name, q)
	}
	p.planQuotas()
	p.planACLs()
	p.warnOfRestore()
	return p.Plan
}

// Changes counts the topics, queues, entities and ACLs that the plan changes.
func (p *Plan) Changes() int {
	return len(p.NewTopics) + len(p.Topics) + len(p.Queues) + len(p.Quotas) + len(p.AddACLs) + len(p.RemoveACLs)
}

// Differs reports whether the cluster differs from the file.
func (p *Plan) Differs() bool { return p.Changes() > 0 || len(p.Refusals) > 0 }

// Losses names the changes that can delete records, such as "retention.ms of topic orders".
func (p *Plan) Losses() (names []string) {
	add := func(settings Settings, resource string) {
		for _, s := range settings {
			if s.Loss != "" {
				names = append(names, s.Name+" of "+resource)
			}
		}
	}
	for _, t := range p.Topics {
		add(t.Settings, "topic "+t.Name)
	}
	for _, q := range p.Queues {
		add(q.Settings, "queue "+q.Name)
	}
	return names
}

// planner fills a plan.
type planner struct {
	*Plan
	file    *File
	cluster *Cluster
	wanted  map[string]topic
}

// maxNames limits the names in a warning.
const maxNames = 5

func (p planner) refuse(line int, format string, args ...any) {
	p.Refusals = append(p.Refusals, p.file.errorf(line, format, args...))
}

func (p planner) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}
