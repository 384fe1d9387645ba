package console

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/console/history"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// Each broker keeps a history in memory: time series about itself, its topics, and the groups and queues that it coordinates. This
// file asks the brokers for these series, and turns them into the plots of pages.
//
// A span is the period that the plots show. A series has one or more quantities, such as bytes in and bytes out. newPlot draws one
// line per quantity: its last arguments are the lines' titles and the quantities' indexes.

// histories has the responses of some brokers to one query for their history.
type histories struct {
	span    history.Span
	reports []admin.Reported[report.History] // by broker
}

// histories asks the brokers for a history. name is the topic, group or queue, or "" for the brokers' whole activity.
func (r *request) histories(brokers []int32, kind report.Kind, span history.Span, name string) histories {
	ctx, cancel := context.WithTimeout(r.Context(), responseTimeout)
	defer cancel()
	query := report.Query{Kind: kind, Span: int(span), Name: name}
	h := histories{span: span, reports: admin.Reports[report.History](ctx, r.client, brokers, query)}
	for i := range h.reports {
		if one := &h.reports[i]; one.Report.Off { // the broker keeps no history
			one.Err = admin.ErrNoHistory
		}
	}
	return h
}

// series returns the series that the brokers have reported.
func (h histories) series() (all []*report.Series) {
	for _, one := range h.reports {
		if one.Err == nil && one.Report.Series != nil {
			all = append(all, one.Report.Series)
		}
	}
	return all
}

// notes returns sentences that name the brokers whose history is missing, or begins later than that of the others.
func (h histories) notes() (notes []string) {
	// Each broker takes samples at its own moments, so complete series can differ in length by this many samples.
	const tolerance = 2
	var causes []string             // the keys of the map below, in the order of their first occurrence
	missing := map[string][]int32{} // the brokers without a history, by the text of their error
	longest := 0
	for _, s := range h.series() {
		longest = max(longest, len(s.TimesMS))
	}
	var late []int32 // the brokers whose history begins later
	for _, one := range h.reports {
		if one.Err != nil {
			cause := explain(one.Err)
			if missing[cause] == nil {
				causes = append(causes, cause)
			}
			missing[cause] = append(missing[cause], one.Broker)
		} else if s := one.Report.Series; s != nil && len(s.TimesMS)+tolerance < longest {
			late = append(late, one.Broker)
		}
	}
	for _, cause := range causes {
		notes = append(notes, "The history of "+diagnose.BrokerNames(missing[cause])+" is missing: "+cause+".")
	}
	if len(late) > 0 {
		notes = append(notes, "The history of "+diagnose.BrokerNames(late)+" is shorter than the plots: a broker forgets it when it stops.")
	}
	return notes
}

const activityHidden = "The activity of whole brokers is hidden: this user has no DESCRIBE right on the cluster."

// isHidden reports whether a broker has withheld its series, because the user lacks a right.
func (h histories) isHidden() bool {
	return slices.ContainsFunc(h.reports, func(one admin.Reported[report.History]) bool { return one.Report.Hidden })
}

func throughputPlot(span history.Span, s history.Samples) *plot {
	return newPlot("throughput", "Throughput", "Bytes of records that clients send and fetch, without replication.", perSecond, span, s,
		[]string{"In", "Out"}, history.BytesIn, history.BytesOut)
}

func (r *request) clusterPlots() *plots {
	p, span := newPlots(r.Request)
	brokers, err := r.cluster().liveBrokers(r.Context())
	if err != nil {
		return &plots{Notes: []string{"The history is missing: " + explain(err) + "."}}
	}
	h := r.histories(brokers, report.Activity, span, "")
	p.Notes = h.notes()
	if h.isHidden() {
		p.Notes = append(p.Notes, activityHidden)
	} else if all := h.series(); len(all) > 0 {
		p.Plots = []*plot{throughputPlot(span, history.Merge(span, history.OfBrokers, all...))}
	}
	return p
}

// topicPlots returns the plots for the page of a topic. It asks all brokers, because any of them may have led a
// partition.
func (r *request) topicPlots(topic string) *plots {
	p, span := newPlots(r.Request)
	brokers, err := r.cluster().liveBrokers(r.Context())
	if err != nil {
		return &plots{Notes: []string{"The history is missing: " + explain(err) + "."}}
	}
	h := r.histories(brokers, report.Topic, span, topic)
	p.Notes = h.notes()
	if all := h.series(); len(all) > 0 {
		const bytesIn, bytesOut = 0, 1 // the quantities of a topic's series
		samples := history.Merge(span, history.OfTopic, all...)
		p.Plots = append(p.Plots, newPlot("traffic", "Traffic", "What clients send to the topic and fetch from it, on all brokers together.",
			perSecond, span, samples, []string{"In", "Out"}, bytesIn, bytesOut))
	}
	return p
}

// ofCoordinator returns the series of a group or a queue. If there is none, it returns notes that say why. notYet is the note
// for a group or queue that is too new to have a series.
func (r *request) ofCoordinator(coordinator int32, kind report.Kind, span history.Span, name, notYet string) (*report.Series, []string) {
	h := r.histories([]int32{coordinator}, kind, span, name)
	one := h.reports[0]
	switch {
	case one.Err != nil:
		return nil, h.notes()
	case one.Report.Hidden:
		return nil, []string{"The history is hidden: " + admin.ErrHiddenTopic.Error() + "."}
	case one.Report.Series == nil:
		return nil, []string{notYet}
	default:
		return one.Report.Series, nil
	}
}

func (r *request) groupPlots(group string, coordinator int32) *plots {
	const lagInterval = 30 * time.Second // how often the coordinator measures the lag
	p, span := newPlots(r.Request)
	var s *report.Series
	s, p.Notes = r.ofCoordinator(coordinator, report.Group, span, group,
		fmt.Sprintf("The lag over time appears here %v after the group has committed its first offset, "+
			"or has got another coordinator.", lagInterval))
	if s != nil {
		const lag = 0 // the only quantity of a group's series
		samples := history.Merge(span, history.OfGroup, s)
		p.Plots = append(p.Plots, newPlot("lag-over-time", "Lag over time",
			"The number of records that the group has still to read, in the partitions for which it has committed an offset.",
			wholeAmountUnit, span, samples, []string{"Lag"}, lag))
	}
	return p
}

// queuePlots returns the plots for the page of a queue, or nil.
func (r *request) queuePlots(q diagnose.Queue) *plots {
	if q.Settings == nil { // the settings could not be read, and the plots need the same right (DESCRIBE_CONFIGS)
		return nil
	}
	p, span := newPlots(r.Request)
	var s *report.Series
	s, p.Notes = r.ofCoordinator(q.Coordinator, report.Queue, span, q.Name,
		fmt.Sprintf("The plots appear here %v after the queue was created, or has got another coordinator.", history.Interval))
	if s != nil {
		samples := history.Merge(span, history.OfQueue, s)
		p.Plots = append(p.Plots,
			newPlot("queued", "Queued records", "The records that the queue is not done with.", wholeAmountUnit, span, samples,
				[]string{"Ready", "Unacknowledged", "Waiting"}, history.Ready, history.Unacknowledged, history.Waiting),
			newPlot("rates", "Records per second",
				"Dead records were rejected, have reached the limit of deliveries, or were older than the TTL.", amountUnit, span, samples,
				[]string{"Accepted", "Redelivered", "Dead"}, history.Accepted, history.Redelivered, history.Dead))
	}
	return p
}
