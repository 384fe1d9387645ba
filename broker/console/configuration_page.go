package console

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// configurationPage is what configuration_page.templ shows.
type configurationPage struct {
	Brokers  []view // the configurations of the live brokers, with the same search
	Broker   int32
	List     *list // for the search
	Settings *settings
	Notes    []string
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
			p.Brokers = append(p.Brokers, view{Title: "Broker " + strconv.Itoa(int(b.ID)), Address: configurationAddress(b.ID, p.List.Search), Current: b.ID == p.Broker})
			live = append(live, b.ID)
		}
	}
	if !slices.Contains(live, p.Broker) {
		return problem{status: http.StatusNotFound, title: "There is no such broker", text: "No broker with the id " + strconv.Itoa(int(p.Broker)) + " is alive. The live brokers are: " + joinNumbers(live) + "."}
	}
	p.Settings, p.Notes = readSettings(r.Context(), r.client.Broker(int(p.Broker)), kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(p.Broker)))
	if p.Settings != nil {
		p.Settings.only(p.List.Search)
	}
	return r.show(page{title: "Configuration", content: p.html()})
}
