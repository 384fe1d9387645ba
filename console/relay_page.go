package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/console/search"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
	"github.com/gracchus-mq/gracchus/relay/header"
)

type relayPage struct {
	relayRow      // the sums over the partitions; its field Uncounted counts those that have not reported
	List          *list
	Shown         []diagnose.RelayPartition // the partitions on this page
	Next          []pendingRow              // the pending records that are due first
	Failed        []failedRow               // the newest records of the failed topic
	FailedMissing string                    // why the failed topic was not read
	Notes         []string
}

type pendingRow struct {
	relaystatus.Record
	Partition int32
}

type failedRow struct {
	search.Message
	Error, Target, Source string // from the headers that the broker has added
}

func showRelay(r *request, ms *messages) error {
	topic, err := r.relay(r.URL.Query().Get("name"))
	if err != nil {
		return err
	}
	p := relayPage{relayRow: newRelayRow(topic), List: &list{Path: "/relay", query: r.URL.Query()}, Next: nextRecords(topic)}
	p.Shown = paginate(p.List, topic.Partitions)
	if p.Uncounted > 0 {
		p.Notes = []string{fmt.Sprintf("The numbers leave out %s of %s partitions, which may have pending records.",
			formatCount(p.Uncounted), formatCount(len(topic.Partitions)))}
	}
	p.Failed, err = ms.readFailed(r, topic.FailedTopic)
	if err != nil {
		p.FailedMissing = "The failed topic cannot be read: " + explain(err) + "."
	}
	return r.show(page{title: topic.Name, content: p.html()})
}

// relay returns one relay topic.
func (r *request) relay(name string) (diagnose.RelayTopic, error) {
	var none diagnose.RelayTopic
	missing := problem{status: http.StatusNotFound, title: "There is no such relay topic",
		text: "The topic " + quote(name) + " does not exist or is an ordinary topic, or this user may not see it."}
	if err := protocol.ValidateTopicName(name); err != nil {
		return none, missing
	}
	ctx, cancel := context.WithTimeout(r.Context(), stepTimeout)
	defer cancel()
	meta, err := admin.Metadata(ctx, r.client.SeedBrokers()[0], name) // the seed broker is the one that serves the console
	if err != nil {
		return none, err
	}
	topics, err := r.relays(ctx, meta)
	switch {
	case len(topics) > 0:
		return topics[0], nil
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return none, problem{
			status: http.StatusForbidden,
			title:  "You may not see this",
			text:   "Routes and pending records can be seen with the DESCRIBE_CONFIGS right on the topic " + quote(name) + ".",
		}
	case err != nil:
		return none, err
	}
	return none, missing
}

// nextRecords merges the pending records of all partitions, and returns those that are due first.
func nextRecords(t diagnose.RelayTopic) (next []pendingRow) {
	for _, p := range t.Partitions {
		for _, record := range p.Next {
			next = append(next, pendingRow{record, p.Partition.Partition})
		}
	}
	slices.SortStableFunc(next, func(a, b pendingRow) int { return cmp.Compare(a.DueMS, b.DueMS) })
	return next[:min(len(next), relaystatus.MaxListed)]
}

// readFailed returns the newest records of a failed topic.
func (ms *messages) readFailed(r *request, name string) (rows []failedRow, err error) {
	const brokersHeaders = 4 // enough for the 2 or 3 headers that the broker adds to a failed record
	newest, err := ms.readNewest(r, name, brokersHeaders)
	for _, m := range newest {
		rows = append(rows, failedRow{
			Message: m.Message,
			Error:   headerText(m.lastHeaders, header.Error),
			Target:  headerText(m.lastHeaders, header.Target),
			Source:  headerText(m.lastHeaders, header.Source),
		})
	}
	return rows, err
}

// messageWithHeaders is a message to which a broker has added headers.
type messageWithHeaders struct {
	search.Message
	lastHeaders []search.Header
}

// readNewest returns the newest records of a topic. Each result has at least the last lastCount headers of its record. Callers
// need the last ones because the broker adds its headers after the producer's.
func (ms *messages) readNewest(r *request, name string, lastCount int) (rows []messageWithHeaders, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	topic, done, err := ms.open(ctx, r.client, name)
	if err != nil {
		return nil, err
	}
	defer done()
	if topic.Partitions() > maxMerged {
		return nil, fmt.Errorf("it has more than %d partitions", maxMerged)
	}
	found, err := topic.Search(ctx, search.Query{Back: true, Limit: relaystatus.MaxListed, Time: searchTime})
	if err != nil {
		return nil, err
	}
	for _, m := range found.Messages {
		headers := m.Headers
		if m.MoreHeaders > 0 { // the search has returned only the first headers
			// Read the record again for its last headers, each shortened to 300 bytes.
			total := len(m.Headers) + m.MoreHeaders
			wanted := search.Selection{FirstHeader: total - lastCount, Headers: lastCount, HeaderBytes: 300}
			last, err := topic.Message(ctx, m.Partition, m.Offset, wanted)
			if err != nil {
				return nil, err
			}
			headers = last.Headers
		}
		rows = append(rows, messageWithHeaders{m, headers})
	}
	return rows, nil
}

// headerText returns the last value of a header, or "".
func headerText(headers []search.Header, name string) string {
	for _, h := range slices.Backward(headers) {
		if string(h.Name.Bytes) == name {
			return summary(h.Value).Text
		}
	}
	return ""
}

func messageAddress(topic string, partition int32, offset int64) string {
	return address("/message", nil, "topic", topic, "partition", strconv.Itoa(int(partition)), "offset", strconv.FormatInt(offset, 10))
}
