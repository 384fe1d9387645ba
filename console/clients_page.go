package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/clients"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

const (
	// maxClientReads is how many requests for this page are served at a time. Each reads a report of up to 4 MiB from every broker.
	maxClientReads = 2
	// topicsPerClient is how many written topics, and how many read topics, a row names.
	topicsPerClient = 5
)

type clientsPage struct {
	Query             clients.Query
	Fields            []field
	Notes             []string
	List              *list // nil if nothing could be read
	Rows              []clients.Application
	BrokerConnections int // the number of connections between brokers, which the list leaves out
}

// clientOrders has the ways to sort the rows. The field down makes descending the default. "connected" treats all rows as equal,
// so the stable sort keeps the order in which they were read.
var clientOrders = map[string]order[clients.Application]{
	"connected":   {compare: func(a, b clients.Application) int { return 0 }},
	"user":        {compare: func(a, b clients.Application) int { return cmp.Compare(a.User, b.User) }},
	"client":      {compare: func(a, b clients.Application) int { return cmp.Compare(a.ClientID, b.ClientID) }},
	"connections": {compare: func(a, b clients.Application) int { return cmp.Compare(a.Connections, b.Connections) }, down: true},
	"in":          {compare: func(a, b clients.Application) int { return cmp.Compare(a.BytesIn, b.BytesIn) }, down: true},
	"out":         {compare: func(a, b clients.Application) int { return cmp.Compare(a.BytesOut, b.BytesOut) }, down: true},
	"throttled":   {compare: func(a, b clients.Application) int { return cmp.Compare(a.ThrottledMS, b.ThrottledMS) }, down: true},
}

func clientsHandler() handler {
	reads := budget.NewSlots(maxClientReads)
	return func(r *request) error {
		if reads.Acquire(r.Context()) != nil {
			return errBusy
		}
		defer reads.Release()
		return showClients(r)
	}
}

func showClients(r *request) error {
	values := r.URL.Query()
	filter := clientstatus.Filter{User: strings.TrimSpace(values.Get("user")), Topic: strings.TrimSpace(values.Get("topic"))}
	withBrokers := values.Get("all") != "" // also list the connections between brokers
	p := clientsPage{Query: clients.Query{Filter: filter, Brokers: withBrokers}}
	p.Fields = []field{
		{Name: "user", Label: "User", Value: filter.User},
		{Name: "topic", Label: "Topic", Value: filter.Topic},
		{Name: "q", Label: "Other text", Value: values.Get("q")},
	}
	ctx, cancel := context.WithTimeout(r.Context(), stepTimeout)
	defer cancel()
	found, err := clients.Read(ctx, r.client, r.ownBroker(), p.Query)
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return problem{status: http.StatusForbidden, title: "This page cannot be shown", text: sentence(explainRefusal(err))}
	case errors.As(err, new(*kerr.Error)) && filter.Topic != "":
		// The brokers may have refused the filter's topic. Show the form with their reason, so that the user can correct it.
		p.Notes = []string{sentence(explainRefusal(err))}
	case err != nil:
		return err
	default:
		p.fill(r, found)
	}
	return r.show(page{title: clientsSection.Title, content: p.html()})
}

// fill sets the notes and the rows. The URL's query selects the search text, the order and the page of rows.
func (p *clientsPage) fill(r *request, found *clients.List) {
	for _, m := range found.Missing { // the brokers that have given no report
		p.Notes = append(p.Notes, sentence(m.Warning(explain(m.Err))))
	}
	for _, warning := range found.Warnings {
		p.Notes = append(p.Notes, sentence(warning))
	}
	p.BrokerConnections = found.BrokerConnections
	const defaultOrder = "connected"
	p.Rows, p.List = choose(clientsSection.Path, r.URL.Query(), found.Applications, searchedText, clientOrders, defaultOrder)
}

// searchedText returns the text in which the field "Other text" searches. It includes the marks, which point out anything unusual.
func searchedText(a clients.Application) string {
	texts := []string{a.ClientID, a.Address, a.SoftwareAndVersion(), a.Listener}
	for _, mark := range a.Marks() {
		texts = append(texts, mark.Text)
	}
	return strings.Join(texts, "\n")
}

// namedTopics returns the first topicsPerClient names of topics, which a row shows. If the filter's topic comes later in the
// list, it replaces the last of these names.
func (p clientsPage) namedTopics(topics []clientstatus.Topic) []string {
	names := clients.TopicNames(topics)
	if len(names) <= topicsPerClient {
		return names
	}
	if slices.Contains(names[topicsPerClient:], p.Query.Topic) {
		names[topicsPerClient-1] = p.Query.Topic
	}
	return names[:topicsPerClient]
}

// visibleSpace escapes the characters of a client id that a browser would show as spaces.
var visibleSpace = strings.NewReplacer("\n", `\n`, "\r", `\r`, "\t", `\t`)
