package console

import (
	"fmt"
	"net/http"

	"github.com/gracchus-mq/gracchus/admin"
)

func deleteGroup(r *request) (*dialog, error) {
	name := r.URL.Query().Get("id")
	g := admin.DescribeGroup(r.Context(), r.client, name)
	if g.Missing() {
		return nil, problem{status: http.StatusNotFound, title: "There is no such group", text: "The group " + quote(name) + " does not exist."}
	} else if g.Err != nil {
		return nil, g.Err
	}
	kind := "group"
	effect := "Consumers that come back begin where their auto.offset.reset says."
	if g.IsQueue() {
		kind = "queue"
		effect = "It forgets which jobs are done. Its settings and its dead letter topic stay."
		r.visitor.section = queuesSection
	}
	offsets, offsetsDigest, err := groupPositions(r, g)
	if err != nil {
		return nil, err
	}
	d := &dialog{
		Title:   "Delete the " + kind + " " + name,
		Back:    link("Show the "+kind, "/group", "id", name),
		state:   kind + offsetsDigest,
		subject: []any{"group", name},
	}
	d.plan = func() (*plan, error) {
		if len(g.Members) > 0 {
			return nil, errForm("The %s has %s. Stop all members first.", kind, counted(len(g.Members), "member"))
		}
		p := &plan{
			Text:  "This deletes the " + kind + " with all its offsets, also in topics that you may not see. That cannot be undone. " + effect,
			Sheet: offsets, Button: "Delete the " + kind,
			done: outcome{
				Title: "The " + kind + " is deleted",
				Text:  "The " + kind + " " + quote(name) + " is deleted. The records of its topics stay.",
				Links: []linkView{link("Show the "+kind+"s", r.visitor.section.Path)},
			},
			do: func(r *request) error { return admin.DeleteGroup(r.Context(), r.admin, name) },
		}
		p.confirmByTyping(name)
		p.warnIfAny(g.InternalTopicsWarning())
		return p, nil
	}
	return d, nil
}

// groupPositions returns a table of the offsets of a group or a queue, and a digest for [dialog.state]. The action stops if that
// digest changes between the preview and the confirmation. The digest covers the offsets, and whether the group has any lag. It
// leaves out the size of the lag. Otherwise a group whose topics get records all the time could never be deleted.
func groupPositions(r *request, g admin.Group) (offsets sheet, offsetsDigest string, err error) {
	offsets = newSheet("Topic", "Partition", "Offset", "Lag")
	hasLag := false
	add := func(topic string, partition int32, offset, lag int64) {
		hasLag = hasLag || lag > 0
		offsets.add(topic, formatCount(partition), formatCount(offset), formatCount(lag))
		offsetsDigest = digest(offsetsDigest, topic, fmt.Sprint(partition, offset))
	}
	if g.IsQueue() {
		q := admin.Queues(r.Context(), r.client, []admin.Group{g}, queuePatience)[0]
		for _, p := range q.Partitions {
			add(p.Topic, p.Partition, p.StartOffset, p.Lag)
		}
		return offsets, fmt.Sprint(offsetsDigest, hasLag), q.Err
	}
	lags, _ := admin.Lags(r.Context(), r.client, g) // the error is ignored: the table shows an unknown lag as a dash
	for _, p := range lags[0].Partitions {
		add(p.Topic, p.Partition, p.Committed, p.Lag())
	}
	return offsets, fmt.Sprint(offsetsDigest, hasLag), lags[0].Err
}
