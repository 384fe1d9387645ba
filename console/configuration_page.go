package console

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
)

type configurationPage struct {
	Brokers  []linkView // links to the configurations of the live brokers; each link keeps the search text
	Of       string     // whose settings these are, such as "broker 1" or "this topic"
	List     *list      // the state of the search field
	Settings *settings
	Notes    []string
}

func configurationAddress(broker int32, search string) string {
	return address("/configuration", nil, "broker", strconv.Itoa(int(broker)), "q", search)
}

// showConfiguration shows the settings of the broker, topic, group or queue that the URL names.
func showConfiguration(r *request) (err error) {
	query := r.URL.Query()
	of := r.selectResource()
	title := "Configuration"
	p := configurationPage{
		Of:   of.String(),
		List: &list{Path: "/configuration", SearchLabel: "Name or value contains", Search: query.Get("q"), query: query},
	}
	if of.Type != kmsg.ConfigResourceTypeBroker {
		p.Of = "this " + r.kindOf(of)
		title = "Settings of " + of.Name
	} else {
		p.Brokers, err = configurableBrokers(r, of.Name, p.List.Search)
		if err != nil {
			return err
		}
	}
	var tabs []linkView
	// Brokers describe a group with the settings of all group types. The page shows only the settings of the types in groupTypes.
	var groupTypes []string
	switch r.kindOf(of) {
	case "queue":
		groupTypes = []string{admin.ShareGroup}
	case "group":
		g := admin.DescribeGroup(r.Context(), r.client, of.Name)
		if g.IsQueue() { // the URL calls it a group, but a queue has its own address
			return r.redirect(address("/configuration", nil, "queue", of.Name))
		}
		tabs = groupTabs(r.URL, g)
		groupTypes, p.Notes = possibleTypes(g)
	}
	var whyMissing []string // a note for the user if the settings cannot be read
	p.Settings, whyMissing = r.settings(of)
	p.Notes = append(p.Notes, whyMissing...)
	if p.Settings != nil {
		p.Settings.only(p.List.Search)
		if of.Type == kmsg.ConfigResourceTypeGroupConfig {
			p.Settings.onlyFor(groupTypes...)
		}
	}
	return r.show(page{title: title, tabs: tabs, content: p.html()})
}

// possibleTypes returns the group types whose settings the page of a group shows. A classic or missing group may still become
// a consumer group or a streams group, so it gets the settings of both.
func possibleTypes(g admin.Group) (groupTypes, notes []string) {
	if g.Err == nil && g.Type != admin.ClassicGroup {
		return []string{g.Type}, nil
	}
	note := "Each of these settings applies only while the group has the protocol with which its name begins."
	return []string{admin.ConsumerGroup, admin.StreamsGroup}, []string{note}
}

// configurableBrokers returns links to the live brokers, or an error if the chosen one is not among them.
func configurableBrokers(r *request, chosen, search string) (links []linkView, err error) {
	live, err := r.cluster().liveBrokers(r.Context())
	if err != nil {
		return nil, err
	}
	for _, id := range live {
		name := strconv.Itoa(int(id))
		links = append(links, linkView{Title: "Broker " + name, Address: configurationAddress(id, search), Current: name == chosen})
	}
	if !slices.ContainsFunc(links, func(v linkView) bool { return v.Current }) {
		return nil, problem{
			status: http.StatusNotFound,
			title:  "There is no such broker",
			text:   "No broker with the id " + chosen + " is alive. The live brokers are: " + joinNumbers(live) + ".",
		}
	}
	return links, nil
}
