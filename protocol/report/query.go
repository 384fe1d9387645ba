package report

import (
	"cmp"
	"strconv"
	"strings"
)

// QueryPrefix begins the names of a broker's reports for the console and "gracchus doctor". A [Query] follows, as in
// gracchus.report.topic.0.orders. Such a report needs the rights of its [Kind], and not DESCRIBE_CONFIGS on the cluster.
const QueryPrefix = "gracchus.report."

// Kind is a kind of report.
type Kind string

// The kinds of reports, each with the type of its value and the rights that it needs. The numbers of a group or a queue are sums
// over its topics, so those reports also need DESCRIBE on all these topics.
const (
	Problems Kind = "problems" // diagnose.Findings, as far as the user may describe them
	Waits    Kind = "waits"    // a list of replicastatus.Wait, as far as the user may describe them
	Activity Kind = "activity" // [History] of the broker and its topics, as far as the user may describe them
	Topic    Kind = "topic"    // [History] of a topic; needs DESCRIBE on it
	Group    Kind = "group"    // [History] of a consumer group; needs DESCRIBE on it
	Queue    Kind = "queue"    // [History] of a share group; needs DESCRIBE_CONFIGS on it
	Skips    Kind = "skips"    // [SkipList] of the named group, or of all, as far as the user may describe the groups and topics
	Clients  Kind = "clients"  // a clientstatus.Report; needs DESCRIBE on the cluster
)

// Spans is the number of periods for which a broker keeps a history.
const Spans = 3

// Query names a report.
type Query struct {
	Kind Kind
	Span int    // the period of a history; 0: 20 minutes, 1: 2 hours, 2: 24 hours
	Name string // of the topic, the group or the queue; for Clients, an encoded clientstatus.Filter
}

// ConfigName returns the name of the setting that has the report.
func (q Query) ConfigName() string {
	return QueryPrefix + string(q.Kind) + "." + strconv.Itoa(q.Span) + "." + q.Name
}

// ParseQuery returns the query for the name of a setting. ok is false if that is no report.
func ParseQuery(configName string) (q Query, ok bool) {
	rest, ours := strings.CutPrefix(configName, QueryPrefix)
	parts := strings.SplitN(rest, ".", 3)
	if !ours || len(parts) != 3 {
		return Query{}, false
	}
	span, err := strconv.Atoi(parts[1])
	q = Query{Kind: Kind(parts[0]), Span: span, Name: parts[2]}
	switch q.Kind {
	case Problems, Waits, Activity, Topic, Group, Queue, Skips, Clients:
		return q, err == nil && span >= 0 && span < Spans
	}
	return Query{}, false
}

// SkipList has the deleted records that the consumers of a broker's groups have skipped recently.
type SkipList struct {
	Skips   []Skip `json:"skips,omitempty"`
	Omitted int    `json:"omitted,omitempty"` // the skips beyond the limit of a report
}

// Skip has the deleted records that the consumers of a group have skipped in a topic.
type Skip struct {
	Group   string `json:"group"`
	Topic   string `json:"topic"`
	Records int64  `json:"records"`
}

// History has the values for plots.
type History struct {
	Off    bool `json:"off,omitempty"`    // the broker keeps no history, because it has no HTTP port
	Hidden bool `json:"hidden,omitempty"` // the user has no right to see Series

	Series  *Series   `json:"series,omitempty"`  // nil if the broker does not know the group or the queue
	Busiest []Traffic `json:"busiest,omitempty"` // only for Activity
}

// Series has values over time, the oldest first. Times are Unix times in ms, by the broker's clock.
type Series struct {
	NowMS   int64       `json:"nowMs"`
	TimesMS []int64     `json:"timesMs"`
	Values  [][]float32 `json:"values"` // Values[q][i] is the plotted quantity q at TimesMS[i]; negative if unknown
}

// Traffic is the present traffic of a topic in bytes per second.
type Traffic struct {
	Topic string  `json:"topic"`
	In    float64 `json:"in"`
	Out   float64 `json:"out"`
}

// BusiestFirst sorts topics by their traffic, and then by name.
func BusiestFirst(a, b Traffic) int {
	return cmp.Or(cmp.Compare(b.In+b.Out, a.In+a.Out), cmp.Compare(a.Topic, b.Topic))
}
