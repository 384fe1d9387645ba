package console

import (
	"context"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type section struct{ Title, Path string }

var (
	clusterSection       = section{"Cluster", "/"}
	topicsSection        = section{"Topics", "/topics"}
	relaysSection        = section{"Relay topics", "/relays"}
	groupsSection        = section{"Groups", "/groups"}
	queuesSection        = section{"Queues", "/queues"}
	mirrorsSection       = section{"Mirrors", "/mirrors"}
	clientsSection       = section{"Clients", "/clients"}
	configurationSection = section{"Configuration", "/configuration"}
	activitySection      = section{"Activity", "/activity"}
	securitySection      = section{"Security", "/acls"}
	problemsSection      = section{"Problems", "/problems"}
)

var menu = []section{
	clusterSection, topicsSection, relaysSection, groupsSection, queuesSection, mirrorsSection, clientsSection,
	activitySection, problemsSection, securitySection, configurationSection,
}

// route is a page, or data for one. Routes only read; [dialogKinds] has the actions.
type route struct {
	path      string // a pattern of http.ServeMux without a method
	section   section
	limit     time.Duration // the timeout of the whole request; 0 means pageTimeout
	handle    handler
	readsACLs bool // the page holds all ACLs in memory, so only a few such requests may run at a time
}

// handler responds to a request, usually with [request.show]. If it returns an error, it has written
// nothing, and the user sees the error on a page of its own.
type handler func(r *request) error

// pageRoutes returns all routes. ms reads the records of topics, for the pages that show some.
//
// Routes that do more than an ordinary page have longer timeouts. messagesTimeout is for pages of records, some of which are
// very large, and downloadLimit is for files. The pages of one relay topic or queue get stepTimeout on top, which is the time for
// one step of reading the cluster's state.
func pageRoutes(ms *messages) []route {
	return []route{
		{path: "/{$}", section: clusterSection, handle: showCluster},
		{path: "/topics", section: topicsSection, handle: showTopics},
		{path: "/rules", section: topicsSection, handle: showRules},
		{path: "/topic", section: topicsSection, handle: showTopic},
		{path: "/messages", section: topicsSection, limit: messagesTimeout, handle: ms.showMessages},
		{path: "/follow", section: topicsSection, limit: messagesTimeout, handle: ms.follow},
		{path: "/message", section: topicsSection, limit: messagesTimeout, handle: ms.showMessage},
		{path: "/download", section: topicsSection, limit: downloadLimit, handle: ms.download},
		{path: "/export", section: topicsSection, limit: downloadLimit, handle: ms.export},
		{path: "/relays", section: relaysSection, handle: showRelays},
		{path: "/relay", section: relaysSection, limit: stepTimeout + pageTimeout, handle: func(r *request) error { return showRelay(r, ms) }},
		{path: "/groups", section: groupsSection, handle: showGroups},
		{path: "/group", section: groupsSection, handle: showGroup},
		{path: "/queues", section: queuesSection, handle: showQueues},
		{path: "/queue", section: queuesSection, limit: stepTimeout + pageTimeout, handle: func(r *request) error { return showQueue(r, ms) }},
		{path: "/jobs", section: queuesSection, limit: stepTimeout + 2*pageTimeout, handle: ms.showJobs},
		{path: "/mirrors", section: mirrorsSection, handle: showMirrors},
		{path: "/clients", section: clientsSection, handle: clientsHandler()},
		{path: "/activity", section: activitySection, handle: showActivity},
		{path: "/problems", section: problemsSection, handle: showProblems},
		{path: "/acls", section: securitySection, handle: showACLs, readsACLs: true},
		{path: "/users", section: securitySection, handle: showUsers, readsACLs: true},
		{path: "/quotas", section: securitySection, handle: showQuotas},
		{path: "/rights", section: securitySection, handle: showRights, readsACLs: true},
		{path: "/configuration", section: configurationSection, handle: showConfiguration},
	}
}

// request is a request of a user who may look at the cluster. Its context has the time limit of the
// route.
type request struct {
	*http.Request
	response http.ResponseWriter
	layout   *layout
	actions  *actions
	rights   *ownRights // what the user may do
	local    localSettings
	memory   *memoryBudget // limits the memory of all readings
	visitor  visitor
	session  *session
	client   *kgo.Client // is connected as this user; valid until the handler returns
	admin    *kadm.Client
	mirrored *mirroredTopic // the mirror to which the page's topic belongs; nil until the page has read the topic's settings
}

// ownBroker returns the broker that serves the console, which is the client's seed broker. It is the safest one to ask:
// another broker may be down, or may be a broker of Apache Kafka.
func (r *request) ownBroker() kmsg.Requestor { return retrying{r.client.SeedBrokers()[0]} }

// retrying repeats a request to a broker if the connection has broken.
type retrying struct{ broker *kgo.Broker }

func (b retrying) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.broker.RetriableRequest(ctx, req)
}
