package console

import (
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// section is an entry of the menu.
type section struct{ Title, Path string }

var (
	clusterSection       = section{"Cluster", "/"}
	topicsSection        = section{"Topics", "/topics"}
	relaysSection        = section{"Relay topics", "/relays"}
	groupsSection        = section{"Groups", "/groups"}
	queuesSection        = section{"Queues", "/queues"}
	configurationSection = section{"Configuration", "/configuration"}
	activitySection      = section{"Activity", "/activity"}
	problemsSection      = section{"Problems", "/problems"}
)

// menu lists the sections in their order.
var menu = []section{clusterSection, topicsSection, relaysSection, groupsSection, queuesSection, activitySection, problemsSection, configurationSection}

// route is a page, or data for one.
type route struct {
	path    string        // a pattern of http.ServeMux without a method
	method  string        // GET if it is empty
	section section       // the entry of the menu to which the page belongs
	limit   time.Duration // for the whole request; pageLimit if it is 0
	// handle responds to a request, usually with Console.show. If it returns an error, it has written
	// nothing, and the user sees the error on a page of its own.
	handle func(w http.ResponseWriter, r *request) error
}

func (c *Console) routes() []route {
	return []route{
		{path: "/{$}", section: clusterSection, handle: c.showCluster},
		{path: "/topics", section: topicsSection, handle: c.showTopics},
		{path: "/topic", section: topicsSection, handle: c.showTopic},
		{path: "/messages", section: topicsSection, limit: readingLimit, handle: c.showMessages},
		{path: "/message", section: topicsSection, limit: readingLimit, handle: c.showMessage},
		{path: "/download", section: topicsSection, limit: downloadLimit, handle: c.download},
		{path: "/export", section: topicsSection, limit: downloadLimit, handle: c.export},
		{path: "/relays", section: relaysSection, handle: c.showRelays},
		{path: "/relay", section: relaysSection, limit: readLimit + pageLimit, handle: c.showRelay},
		{path: "/groups", section: groupsSection, handle: c.showGroups},
		{path: "/group", section: groupsSection, handle: c.showGroup},
		{path: "/queues", section: queuesSection, handle: c.showQueues},
		{path: "/queue", section: queuesSection, limit: readLimit + pageLimit, handle: c.showQueue},
		{path: "/activity", section: activitySection, handle: c.showActivity},
		{path: "/problems", section: problemsSection, handle: c.showProblems},
		{path: "/configuration", section: configurationSection, handle: c.showConfiguration},
	}
}

// request is a request of a user who may look at the cluster. Its context has the time limit of the
// route.
type request struct {
	*http.Request
	visitor visitor
	session *session
	client  *kgo.Client // of this user; valid until the handler returns
	admin   *kadm.Client
}
