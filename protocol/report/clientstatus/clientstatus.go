// Package clientstatus describes what a broker reports about the applications that use it.
//
// An "application" is a set of connections with the same [Identity]. The query for a [Report] has the kind report.Clients, and
// carries an encoded [Filter] in place of a name. Times are given as ages, so the clocks of the hosts need not agree.
package clientstatus

import (
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	// Keep is how long a broker remembers an application after its last connection has closed. It remembers the use of a topic
	// for the same time. Keep is more than a day, so that a daily job is always in the list.
	Keep = 25 * time.Hour
	// MaxText is how many bytes of a user, a client id, or a software's name or version a broker keeps.
	MaxText = 256
)

// Report is the report of one broker.
type Report struct {
	Denied        bool          `json:"denied,omitempty"` // the user lacks DESCRIBE on the cluster
	UptimeSeconds int64         `json:"uptimeSeconds"`
	Applications  []Application `json:"applications"`
	// Omitted counts the applications that match the filter, but do not fit the response.
	Omitted int `json:"omitted,omitempty"`
	// Forgot means that the broker lacked the memory to remember every disconnected application for
	// the time Keep.
	Forgot bool `json:"forgot,omitempty"`
	// Down has the brokers that have replicas and are not registered. They cannot be asked, so their applications are unknown.
	Down []int32 `json:"down,omitempty"`
}

// Identity is what the connections of one application have in common.
type Identity struct {
	User     string `json:"user"`    // without "User:"
	Address  string `json:"address"` // without the port
	ClientID string `json:"clientId"`
	Software string `json:"software,omitempty"`
	Version  string `json:"version,omitempty"`
	Listener string `json:"listener"`
	TLS      bool   `json:"tls,omitempty"`
	Broker   bool   `json:"broker,omitempty"` // the connections are those of another broker
}

// Application describes one application. Its counters are sums over its open and closed connections.
type Application struct {
	Identity
	Connections int   `json:"connections,omitempty"` // open ones
	BytesIn     int64 `json:"in"`                    // of its requests
	BytesOut    int64 `json:"out"`                   // of its responses
	ThrottledMS int64 `json:"throttledMs,omitempty"`
	// IdleSeconds is the time since its last request, or since it last closed a connection.
	IdleSeconds int64   `json:"idle,omitempty"`
	Written     []Topic `json:"written,omitempty"` // sorted by name
	Read        []Topic `json:"read,omitempty"`    // sorted by name
	// HiddenTopics says that it also uses topics that the user may not describe.
	HiddenTopics bool `json:"hiddenTopics,omitempty"`
	// MoreTopics says that it also uses topics for which the broker had no room.
	MoreTopics bool `json:"moreTopics,omitempty"`
	// OldRequests lists the request versions that the application has sent and that Kafka 4.0 has
	// removed, such as "Fetch v3".
	OldRequests []string `json:"oldRequests,omitempty"`
}

// UsesTopics reports whether the application has written or read any topic.
func (a *Application) UsesTopics() bool {
	return len(a.Written) > 0 || len(a.Read) > 0 || a.HiddenTopics || a.MoreTopics
}

// Topic is a topic that an application uses.
type Topic struct {
	Name        string `json:"name"`
	IdleSeconds int64  `json:"idle,omitempty"` // since the last use
}

// Cut returns a client's text as valid UTF-8. If it has more than MaxText bytes, an ellipsis replaces the rest.
// A shortened result is a copy, so it does not keep the long text in memory.
func Cut(text string) string {
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	if len(text) <= MaxText {
		return text
	}
	end := MaxText
	for !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + "…"
}

// Filter selects applications. An empty field selects all.
//
// A broker applies User strictly. It applies Topic only loosely: as far as its response has room, it also sends applications that
// do not use the topic on this broker, because they may use it on another one.
type Filter struct{ User, Topic string }

// Encode returns the filter as the name of a query.
func (f Filter) Encode() string {
	return url.Values{"user": {f.User}, "topic": {f.Topic}}.Encode()
}

// ParseFilter is the reverse of [Filter.Encode]. It ignores the parts that it does not understand, which can only widen the filter.
func ParseFilter(encoded string) Filter {
	values, _ := url.ParseQuery(encoded)
	return Filter{User: values.Get("user"), Topic: values.Get("topic")}
}

// MatchesUser reports whether the filter selects the user of an application. The filter's User may
// begin with "User:".
func (f Filter) MatchesUser(a *Application) bool {
	// The broker has stored the application's user through Cut, so a long name matches only after the same treatment.
	return f.User == "" || a.User == Cut(f.User) || a.User == Cut(strings.TrimPrefix(f.User, "User:"))
}

// MatchesTopic reports whether an application uses the filter's topic. An application with
// MoreTopics always matches, because its list of topics is incomplete.
func (f Filter) MatchesTopic(a *Application) bool {
	isTopic := func(t Topic) bool { return t.Name == f.Topic }
	return f.Topic == "" || a.MoreTopics || slices.ContainsFunc(a.Written, isTopic) || slices.ContainsFunc(a.Read, isTopic)
}
