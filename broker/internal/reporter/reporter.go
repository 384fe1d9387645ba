// Package reporter writes this broker's reports about itself, for the console and "gracchus doctor". Skips are records that retention
// deleted before a group had read them.
package reporter

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/console/history"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/lag"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Groups is what the reports read of a *group.Coordinator.
type Groups interface {
	List() ([]group.ListedGroup, error)
	TopicsRead(id string) ([]string, error)
}

// Reporter writes reports from what the broker has in memory. It never waits for ZooKeeper or another broker.
// It is safe for concurrent use.
type Reporter struct {
	Local  func() diagnose.Local // returns the facts about this broker, such as the state of its disks
	Waits  func() Waits          // returns the partitions whose election waits for replicas
	Groups Groups
	// GroupLosses returns the records that consumer groups have lost to retention.
	GroupLosses func() []lag.GroupLoss
	History     atomic.Pointer[history.History] // the past rates and lags for plots; nil if the broker keeps none
}

// describeCheck reports whether the user who asks has the right Describe on a resource.
type describeCheck = func(acl.ResourceType, string) bool

// Report returns a report without the parts that the user is not allowed to see. If the query names a topic, group or queue,
// the caller must already have checked the user's right on that resource.
func (r *Reporter) Report(q report.Query, mayDescribe describeCheck) any {
	if q.Kind == report.Problems {
		return r.findings(mayDescribe)
	}
	if q.Kind == report.Waits {
		return slices.DeleteFunc(r.Waits(), func(w replicastatus.Wait) bool { return !mayDescribe(acl.Topic, w.Topic) })
	}
	if q.Kind == report.Skips {
		return r.skips(q.Name, mayDescribe)
	}
	// All other kinds ask for a history over a span of time.
	past := r.History.Load()
	span := history.Span(q.Span)
	if past == nil {
		return report.History{Off: true}
	}
	switch q.Kind {
	case report.Activity:
		return activity(past, span, mayDescribe)
	case report.Topic:
		samples := past.Topic(q.Name, span)
		return report.History{Series: samples.Series(time.Now())}
	}
	return r.groupHistory(past, q, mayDescribe)
}

// maxSkips limits the size of a report.
const maxSkips = 1000

// skips returns the skipped records of a group, or of all groups if the name is "".
func (r *Reporter) skips(name string, mayDescribe describeCheck) (list report.SkipList) {
	for _, loss := range r.GroupLosses() {
		isAsked := name == "" || name == loss.Group
		if loss.Skipped == 0 || !isAsked || !mayDescribe(acl.Group, loss.Group) || !mayDescribe(acl.Topic, loss.Topic) {
			continue
		}
		if len(list.Skips) == maxSkips {
			list.Omitted++
			continue
		}
		list.Skips = append(list.Skips, report.Skip{Group: loss.Group, Topic: loss.Topic, Records: loss.Skipped})
	}
	return list
}

// groupHistory returns the history of a group or a queue, if the user may also describe the topics that it reads.
func (r *Reporter) groupHistory(past *history.History, q report.Query, mayDescribe describeCheck) report.History {
	var samples history.Samples
	hasHistory := true
	switch q.Kind {
	case report.Group:
		samples, hasHistory = past.Group(q.Name, history.Span(q.Span))
	case report.Queue:
		samples, hasHistory = past.Queue(q.Name, history.Span(q.Span))
	}
	topics, err := r.Groups.TopicsRead(q.Name) // fails if the group has moved to another coordinator
	if !hasHistory || err != nil {
		return report.History{}
	}
	if anyHidden(topics, mayDescribe) {
		return report.History{Hidden: true}
	}
	return report.History{Series: samples.Series(time.Now())}
}

// activity returns the history of the whole broker, and its busiest topics.
func activity(past *history.History, span history.Span, mayDescribe describeCheck) report.History {
	h := report.History{Hidden: !mayDescribe(acl.Cluster, acl.ClusterName)}
	if !h.Hidden {
		h.Series = past.Broker(span).Series(time.Now())
	}
	for _, t := range past.Busiest() {
		if mayDescribe(acl.Topic, t.Topic) {
			h.Busiest = append(h.Busiest, t)
		}
	}
	return h
}

// findings returns the problems that this broker knows: its own, and the groups whose lag grows.
func (r *Reporter) findings(mayDescribe describeCheck) diagnose.Findings {
	f := diagnose.Findings{Hidden: !mayDescribe(acl.Cluster, acl.ClusterName)}
	if !f.Hidden {
		local := r.Local()
		f.Own = local.Problems(time.Now())
		f.Restore = local.Restore
		f.Dirs = len(local.Disks)
		f.Scrubbed = local.Scrubbed
		f.Store = local.Store
		f.Failover = local.Failover
		f.Logins = local.Logins
	}
	visibleGroups := r.groupsToWatch(mayDescribe)
	past := r.History.Load()
	if past == nil || len(visibleGroups) == 0 {
		f.Unwatched = len(visibleGroups) > 0 // there are groups, but no history by which to judge their lag
		return f
	}
	for id := range visibleGroups {
		topics, err := r.Groups.TopicsRead(id)
		hidden := anyHidden(topics, mayDescribe)
		if hidden || err != nil {
			delete(visibleGroups, id)
		}
		f.HiddenGroups = f.HiddenGroups || hidden
	}
	f.Growing = growingLags(past, visibleGroups)
	return f
}

// memberCounts has a value for diagnose.Group.Members for each group: 0 if it is empty, and otherwise diagnose.Unknown.
type memberCounts map[string]int

// groupsToWatch returns the groups that the user may see, and whose lag would be a problem.
func (r *Reporter) groupsToWatch(mayDescribe describeCheck) memberCounts {
	listed, _ := r.Groups.List() // the list may lack groups that are still being loaded, but those have no history anyway
	groups := memberCounts{}
	for _, g := range listed {
		// Leave out queues and position groups. A position group only stores how far the failed records of a queue have been resent,
		// so its lag is no sign of a slow consumer.
		if g.Type == group.Share || admin.IsPositionGroup(g.Group) || !mayDescribe(acl.Group, g.Group) {
			continue
		}
		groups[g.Group] = diagnose.Unknown
		if g.State == group.Empty {
			groups[g.Group] = 0
		}
	}
	return groups
}

// A group's lag is reported as a problem if it has grown during the last lagPeriod. A group whose history is shorter than
// leastPeriod is not judged.
const (
	lagPeriod   = 10 * time.Minute
	leastPeriod = 3 * time.Minute
)

// growingLags returns those of the groups whose lag has grown during the last lagPeriod.
func growingLags(past *history.History, groups memberCounts) (growing []diagnose.Group) {
	samples := int(lagPeriod / history.Interval)
	past.Lags(samples, func(id string, lags []int64) {
		over := time.Duration(len(lags)) * history.Interval
		n, visible := groups[id]
		if visible && over >= leastPeriod && diagnose.Grows(lags) {
			growing = append(growing, diagnose.Group{Name: id, Members: n, Lags: lags, Over: over})
		}
	})
	return growing
}

// anyHidden reports whether the user lacks the right to describe one of a group's topics. The group's history must then be hidden
// too, because it would reveal how much is written to that topic.
func anyHidden(topics []string, mayDescribe describeCheck) bool {
	return slices.ContainsFunc(topics, func(topic string) bool { return !mayDescribe(acl.Topic, topic) })
}
