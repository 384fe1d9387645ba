package console

import (
	"net/http"
	"slices"
	"strconv"
)

// configurationPage is what configuration_page.templ shows.
type configurationPage struct {
	Brokers  []brokerSummary
	Broker   int32
	List     *list // for the search
	Settings *settings
	Notes    []string
}

// brokerViews leads to the configurations of all brokers, with the same search.
func (p configurationPage) brokerViews() []view {
	var all []view
	for _, b := range p.Brokers {
		all = append(all, view{Title: "Broker " + strconv.Itoa(int(b.ID)), Address: configurationAddress(b.ID, p.List.Search), Current: b.ID == p.Broker})
	}
	return all
}

func configurationAddress(broker int32, search string) string {
	return address("/configuration", nil, "broker", strconv.Itoa(int(broker)), "q", search)
}

func showConfiguration(r *request) error {
	o, err := r.overview()
	if err != nil {
		return err
	}
	query := r.URL.Query()
	p := configurationPage{Broker: r.layout.brokerID, List: &list{Path: "/configuration", SearchLabel: "Name or value contains", Search: query.Get("q"), query: query}}
	if id, err := strconv.ParseInt(query.Get("broker"), 10, 32); err == nil {
		p.Broker = int32(id)
	}
	var live []int32
	for _, b := range o.Brokers {
		if b.Address != "" {
			p.Brokers = append(p.Brokers, b)
			live = append(live, b.ID)
		}
	}
	if !slices.Contains(live, p.Broker) {
		return problem{status: http.StatusNotFound, title: "There is no such broker", text: "No broker with the id " + strconv.Itoa(int(p.Broker)) + " is alive. The live brokers are: " + joinNumbers(live) + "."}
	}
	p.Settings, p.Notes = r.brokerSettings(p.Broker)
	if p.Settings != nil {
		p.Settings.only(p.List.Search)
	}
	return r.show(page{title: "Configuration", content: p.html()})
}
