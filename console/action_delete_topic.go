package console

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/console/search"
)

func deleteTopic(r *request) (*dialog, error) {
	d, topic, err := topicDialog(r, "Delete the topic")
	if err != nil {
		return nil, err
	}
	d.plan = func() (*plan, error) { return planTopicDeletion(r, topic) }
	return d, nil
}

func planTopicDeletion(r *request, topic *search.Topic) (*plan, error) {
	name := topic.Name
	id := topic.ID()
	rules, _ := r.rules() // if the rules for topics cannot be read, the brokers still enforce them
	if err := rules.CheckDeletion(name); err != nil {
		return nil, problem{status: http.StatusConflict, text: err.Error()}
	}
	warnings, err := r.checkDeletion(name)
	if err != nil {
		return nil, err
	}
	logs, notes := r.logs(name) // the start and end offsets of the partitions
	readers := r.readers(name)
	p := &plan{
		Text: "This deletes the topic with its settings and all its records, also those in a remote store. That cannot be undone. " +
			"The preview lacks groups, clients and relay topics that are hidden from you, or do not respond.",
		Sheet:    newSheet("Topic", "Partitions", "Records", "Read by"),
		Warnings: slices.Concat(asWarnings(warnings), notes, readers.Notes),
		Button:   "Delete the topic",
	}
	p.confirmByTyping(name)
	names := r.readerNames(name, readers)
	p.Sheet.add(name, formatCount(topic.Partitions()), formatCount(logs.Records(name)), strings.Join(names, "\n"))
	p.done = outcome{
		Title: "The topic is deleted",
		Text: "The topic " + quote(name) + " is deleted. Its ACLs stay. Its name is free when all its brokers have removed it, " +
			"also those that are down now.",
		Links: []linkView{link("Show the topics", "/topics")},
	}
	shown := topicUse{records: logs.Records(name), isCountComplete: logs.Err == nil, readers: len(names), isNeeded: len(warnings) > 0}
	p.do = func(r *request) error {
		if err := shown.checkStillUnused(r, name); err != nil {
			return err
		}
		if err := shown.checkStillEmpty(r, name); err != nil {
			return err
		}
		results, err := admin.DeleteTopics(r.Context(), r.client, []string{name}, map[string][16]byte{name: id})
		if err != nil {
			return err
		}
		return results[name]
	}
	return p, nil
}

// checkDeletion returns the warnings about the deletion of a topic. It must read the whole cluster, because any other topic may
// be a relay topic that needs this one.
func (r *request) checkDeletion(topic string) (warnings []string, err error) {
	_, release, err := r.memory.admit(r.Context()) // waits until the memory budget has room for all metadata
	if err != nil {
		return nil, err
	}
	defer release()
	all, err := r.cluster().freshMetadata(r.Context())
	if err != nil {
		return nil, err
	}
	return admin.CheckDeletion(r.Context(), r.topicQuery(all), []string{topic})
}

// topicUse is what the preview of a deletion has shown. If the topic looked unused or empty there, the user has confirmed the
// deletion on that basis. So the deletion first checks that the topic is still unused or empty.
type topicUse struct {
	records         int64 // may be [unknown], which is −1
	isCountComplete bool  // all partitions have responded
	readers         int
	isNeeded        bool // by a queue, a streams group, or a relay topic that forwards its records there
}

// checkStillUnused returns an error if the preview has shown no readers and the topic has some now. It does the same for
// queues, relay topics and streams groups that need the topic.
func (shown topicUse) checkStillUnused(r *request, topic string) error {
	ctx, cancel := context.WithTimeout(r.Context(), actionLimit/2) // leaves the other half for the deletion
	defer cancel()
	limited := *r // a copy of the console's request, in which the embedded http.Request gets the shorter timeout
	limited.Request = r.WithContext(ctx)
	r = &limited
	if shown.readers == 0 {
		r.session.dropCaches() // so that the next line asks the brokers for the groups
		if len(r.readerNames(topic, r.readers(topic))) > 0 {
			return errTopicGained("readers")
		}
	}
	if !shown.isNeeded {
		warnings, _ := r.checkDeletion(topic) // a check that fails does not stop the deletion
		if len(warnings) > 0 {
			return errTopicGained("a streams group, a queue or a relay topic that needs it")
		}
	}
	return nil
}

// checkStillEmpty returns an error if the preview has shown no records, and the topic now has some or can no longer be counted.
func (shown topicUse) checkStillEmpty(r *request, topic string) error {
	if shown.records > 0 {
		return nil
	}
	logs := admin.ListLogs(r.Context(), r.admin, topic)
	switch {
	case logs.Records(topic) > 0:
		return errTopicGained("records")
	case logs.Err != nil && shown.isCountComplete: // if the preview was incomplete too, the user has accepted that
		return errUncounted
	}
	return nil
}

var errUncounted = problem{
	status: http.StatusConflict,
	text:   "Nothing was done, because the console cannot count the records again. The topic may have gained some since the preview.",
}
