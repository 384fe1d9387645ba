package console

import (
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/console/history"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

type activityPage struct {
	Brokers []linkView // links to this page for all brokers and for each one; empty if there is only one broker
	Plots   *plots
	Topics  []report.Traffic // the busiest ones
}

const busiestTopics = 20

// showActivity shows plots of the recent throughput and latency, and the busiest topics. It shows them for all brokers
// together, or for the one that the parameter "broker" names.
func showActivity(r *request) error {
	brokers, err := r.cluster().liveBrokers(r.Context())
	if err != nil {
		return err
	}
	query := r.URL.Query()
	var p activityPage
	title := activitySection.Title
	chosen := query.Get("broker")
	if len(brokers) > 1 {
		p.Brokers = []linkView{{Title: "All brokers", Address: address(r.URL.Path, query, "broker", ""), Current: chosen == ""}}
		for _, id := range brokers {
			key := strconv.Itoa(int(id))
			p.Brokers = append(p.Brokers, linkView{
				Title:   "Broker " + key,
				Address: address(r.URL.Path, query, "broker", key),
				Current: chosen == key,
			})
		}
	}
	if chosen != "" {
		i := slices.IndexFunc(brokers, func(id int32) bool { return strconv.Itoa(int(id)) == chosen })
		if i < 0 {
			return problem{
				status: http.StatusNotFound,
				title:  "There is no such broker",
				text:   "No broker with the id " + quote(chosen) + " is alive, only " + diagnose.BrokerNames(brokers) + ".",
			}
		}
		brokers = brokers[i : i+1]
		title = "Activity of broker " + chosen
	}
	var span history.Span
	p.Plots, span = newPlots(r.Request) // span is the period that the plots show, from the URL
	const wholeBroker = ""              // in place of the name of a topic or a group
	// Ask each broker for the measurements that it has recorded.
	h := r.histories(brokers, report.Activity, span, wholeBroker)
	p.Plots.Notes = h.notes()
	p.Topics = busiest(h)
	if h.isHidden() {
		p.Plots.Notes = append(p.Plots.Notes, activityHidden)
	} else if all := h.series(); len(all) > 0 {
		s := history.Merge(span, history.OfBrokers, all...)
		p.Plots.Plots = []*plot{throughputPlot(span, s), recordsPlot(span, s), latencyPlot(span, s, len(all))}
	}
	return r.show(page{title: title, scripts: []string{"plot.js"}, content: p.html()})
}

func recordsPlot(span history.Span, s history.Samples) *plot {
	const id, title, note = "records", "Records per second", "Records that clients send."
	lineNames := []string{"In"}
	return newPlot(id, title, note, amountUnit, span, s, lineNames, history.Records)
}

func latencyPlot(span history.Span, s history.Samples, brokerCount int) *plot {
	const id, title = "latency", "Latency"
	note := "The time from the arrival of a produce request to its response, and the work for a fetch without waiting for data."
	if brokerCount > 1 {
		note += " Each value is that of the slowest broker."
	}
	lineNames := []string{"99% of produces", "Half of them", "99% of fetches"}
	return newPlot(id, title, note, secondsUnit, span, s, lineNames, history.ProduceP99, history.ProduceP50, history.FetchP99)
}

// busiest returns the topics with the most traffic on these brokers together.
func busiest(h histories) []report.Traffic {
	sums := map[string]report.Traffic{}
	for _, one := range h.reports {
		for _, t := range one.Report.Busiest {
			sums[t.Topic] = report.Traffic{Topic: t.Topic, In: sums[t.Topic].In + t.In, Out: sums[t.Topic].Out + t.Out}
		}
	}
	all := slices.SortedFunc(maps.Values(sums), report.BusiestFirst)
	return all[:min(len(all), busiestTopics)]
}
