package console

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/console/search"
	"github.com/gracchus-mq/gracchus/protocol"
)

// topicDialog returns the common part of the dialogs about the topic in the URL. It uses no cache, because the topic may have
// been deleted and created again.
func topicDialog(r *request, title string) (d *dialog, topic *search.Topic, err error) {
	name := r.URL.Query().Get("topic")
	if protocol.IsOwnTopic(name) {
		return nil, nil, errInternal(name)
	}
	if topic, err = openTopic(r, name); err != nil {
		return nil, nil, err
	}
	return &dialog{
		Title: title + " " + name, Back: link("Show the topic", "/topic", "name", name),
		state:   fmt.Sprint(topic.ID(), topic.Partitions()),
		subject: []any{"topic", name},
	}, topic, nil
}

func openTopic(r *request, name string) (*search.Topic, error) {
	topic, err := search.Open(r.Context(), r.client, name)
	if admin.IsDenial(err) {
		return nil, r.denied("DESCRIBE on the topic")
	}
	return topic, asTopicProblem(name, err) // nil stays nil
}

func errInternal(topic string) error {
	return errForm("The topic %s belongs to the brokers. The console refuses this change, because they could lose their state.", quote(topic))
}

func addPartitions(r *request) (*dialog, error) {
	d, topic, err := topicDialog(r, "Add partitions to")
	if err != nil {
		return nil, err
	}
	name := topic.Name
	present := topic.Partitions()
	d.Lead = "The topic has " + counted(present, "partition") + ". Their number can only grow."
	d.Fields = []field{{Name: "partitions", Label: "Partitions after the change", Type: "number", Value: strconv.Itoa(present + 1)}}
	d.plan = func() (*plan, error) {
		count, err := strconv.ParseInt(r.field("partitions"), 10, 32)
		if err != nil || int(count) <= present {
			return nil, errForm("Enter the number of partitions after the change. It must be above %d.", present)
		}
		p := &plan{
			Text:   "The present records stay in their partitions. This cannot be undone.",
			Sheet:  newSheet("Topic", "Partitions now", "New"),
			Button: "Add " + counted(int(count)-present, "partition"),
		}
		p.Sheet.add(name, formatCount(present), formatCount(count))
		p.confirmByTyping(name)
		streamsWarnings := admin.StreamsGrowthWarnings(r.Context(), r.client, []string{name})
		p.Warnings = asWarnings(append([]string{admin.MorePartitionsWarning(name)}, streamsWarnings[name]...))
		p.details = []any{"old", present, "new", count}
		p.done = outcome{Title: "The partitions are added", Text: "The topic " + quote(name) + " has " + counted(count, "partition") + "."}
		p.do = func(r *request) error {
			results, err := admin.SetPartitions(r.Context(), r.client, int(count), name)
			if err != nil {
				return err
			}
			return results[name]
		}
		return p, nil
	}
	return d, nil
}

// errTopicGained stops a deletion because the topic has something that the preview has not shown.
func errTopicGained(what string) error {
	return problem{
		status: http.StatusConflict,
		text:   "Nothing was done, because the topic has gained " + what + " since the preview. Check again.",
	}
}
