package console

import (
	"context"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/console/search"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

type queuePage struct {
	queueRow       // the queue's state and totals
	List           *list
	Shown          []diagnose.QueuePartition // the partitions on the current page
	Members        []admin.GroupMember
	Delivery       []queueRule // the settings about dispatch: which member gets which record
	Rules          []queueRule // the settings about failure: what happens to a record that fails
	Letters        []letterRow
	LettersMissing string // why the dead letter topic was not read
	Plots          *plots
	Notes          []string
}

type letterRow struct {
	Partition    int32
	Offset, Time int64
	Key, Value   contents
	Unreadable   error
	// These come from headers that the broker has added.
	Original   string // topic:partition:offset of the record that has failed
	Deliveries string // how often that record was delivered
	Cause      string
}

func showQueue(r *request, ms *messages) error {
	name := r.URL.Query().Get("id")
	ctx, cancel := context.WithTimeout(r.Context(), stepTimeout)
	defer cancel()
	g, q, err := r.queue(ctx, name, queuePatience) // g has the members, and q the settings and the states of the records
	if err != nil {
		return err
	}
	p := queuePage{
		queueRow: newQueueRow(q), List: &list{Path: "/queue", query: r.URL.Query()}, Members: g.Members,
		Delivery: deliveryRules(q.Settings), Rules: queueRules(q.Settings), Plots: r.queuePlots(q), Notes: queueNotes(q),
	}
	p.Shown = paginate(p.List, q.Partitions)
	if q.DeadLetterTopic != "" && !q.DeadLetterTopicMissing {
		p.Letters, err = ms.readLetters(r, q)
		if err != nil {
			p.LettersMissing = "The dead letter topic cannot be read: " + explain(err) + "."
		}
	}
	return r.show(page{title: name, scripts: []string{"plot.js"}, content: p.html(), actions: []linkView{pauseLink(name, q.Paused())}})
}

// readLetters returns the queue's letters among the newest records of its dead letter topic.
func (ms *messages) readLetters(r *request, q diagnose.Queue) (rows []letterRow, err error) {
	// The rows need the six headers that the broker puts after a record's own: topic, partition, offset, group, delivery count and
	// message. Of a record with many headers, only the last ones are read. If the failed record was a dead letter itself, two more
	// headers follow the six.
	const lastHeaderCount = 8
	newest, err := ms.readNewest(r, q.DeadLetterTopic, lastHeaderCount)
	queueName := asHeaderText(q.Name)
	for _, m := range newest {
		header := func(name string) string { return headerText(m.lastHeaders, name) }
		if group := header(sharestatus.HeaderGroup); group != "" && group != queueName { // queues can share a dead letter topic
			continue
		}
		row := letterRow{
			Partition: m.Partition, Offset: m.Offset, Time: m.Time, Key: summary(m.Key), Value: summary(m.Value), Unreadable: m.Unreadable,
			Deliveries: header(sharestatus.HeaderDeliveryCount), Cause: header(sharestatus.HeaderMessage),
		}
		if topic := header(sharestatus.HeaderTopic); topic != "" {
			row.Original = topic + ":" + header(sharestatus.HeaderPartition) + ":" + header(sharestatus.HeaderOffset)
		}
		rows = append(rows, row)
	}
	return rows, err
}

// asHeaderText formats a name as headerText formats a header, so that the two can be compared. Both use hex for what is not text.
func asHeaderText(name string) string {
	return summary(search.Content{Bytes: []byte(name), Size: len(name)}).Text
}
