package clients

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

// Application is a program that uses the cluster: all connections with the same clientstatus.Identity. Each broker reports its
// own part, and an Application has the sums over all brokers.
type Application struct {
	clientstatus.Application
	Brokers []int32 // the brokers that report the application, sorted
}

func (a *Application) add(part *clientstatus.Application, brokers ...int32) {
	a.Brokers = append(a.Brokers, brokers...)
	slices.Sort(a.Brokers)
	a.Brokers = slices.Compact(a.Brokers)
	a.Connections += part.Connections
	a.BytesIn += part.BytesIn
	a.BytesOut += part.BytesOut
	a.ThrottledMS += part.ThrottledMS
	a.IdleSeconds = min(a.IdleSeconds, part.IdleSeconds)
	a.Written = mergeTopics(a.Written, part.Written)
	a.Read = mergeTopics(a.Read, part.Read)
	a.HiddenTopics = a.HiddenTopics || part.HiddenTopics
	a.MoreTopics = a.MoreTopics || part.MoreTopics
	for _, request := range part.OldRequests {
		if !slices.Contains(a.OldRequests, request) {
			a.OldRequests = append(a.OldRequests, request)
		}
	}
}

// mergeTopics returns each topic once, with its latest use. The entry with the shortest idle time sorts first among those of
// a topic, and CompactFunc keeps the first.
func mergeTopics(a, b []clientstatus.Topic) []clientstatus.Topic {
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(x, y clientstatus.Topic) int {
		return cmp.Or(cmp.Compare(x.Name, y.Name), cmp.Compare(x.IdleSeconds, y.IdleSeconds))
	})
	return slices.CompactFunc(all, func(x, y clientstatus.Topic) bool { return x.Name == y.Name })
}

// SoftwareAndVersion returns both in one text, or "" if the client has not named its software.
func (a *Application) SoftwareAndVersion() string {
	return strings.TrimSpace(a.Software + " " + a.Version)
}

// Idle returns the time since the application was last seen.
func (a *Application) Idle() time.Duration { return time.Duration(a.IdleSeconds) * time.Second }

// Throttled returns for how long quotas have paused the application's connections.
func (a *Application) Throttled() time.Duration {
	return time.Duration(a.ThrottledMS) * time.Millisecond
}

// Mark is something that an operator should notice about an application.
type Mark struct {
	Text string
	Risk bool // it may stand in the way of a change, such as an upgrade
}

const markMoreTopics = "more topics"

// Marks returns what is special about the application.
func (a *Application) Marks() (marks []Mark) {
	if a.Broker {
		marks = append(marks, Mark{Text: "broker"})
	}
	if len(a.OldRequests) > 0 { // request versions that Kafka 4.0 has removed
		marks = append(marks, Mark{Text: "old requests: " + strings.Join(a.OldRequests, ", "), Risk: true})
	}
	if !a.TLS {
		marks = append(marks, Mark{Text: "no TLS", Risk: true})
	}
	if a.HiddenTopics { // it also uses topics that the asking user may not describe
		marks = append(marks, Mark{Text: "hidden topics"})
	}
	if a.MoreTopics { // it uses more topics than a broker had room to record
		marks = append(marks, Mark{Text: markMoreTopics})
	}
	return marks
}

// TopicNames returns the names of topics.
func TopicNames(topics []clientstatus.Topic) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	return names
}
