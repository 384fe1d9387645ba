package console

import (
	"errors"
	"net/http"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol"
)

type topicPage struct {
	Name       string
	List       *list
	Partitions []partitionRow // the rows of the current page
	Count      int            // the number of all partitions
	Records    int64          // the sum over all partitions, or [unknown], which is −1
	Bytes      int64          // the size of all replicas, or [unknown]
	Behind     int            // the number of partitions with a replica outside the ISR
	Offline    int            // the number of partitions that serve no clients
	// Waits describes the partitions that "wait": their elected leader may have lost records, and serves no clients until it
	// has compared its log with those of the other replicas.
	Waits    []diagnose.Problem
	Settings *settings
	Tiers    *tiers // nil unless the topic is tiered
	Plots    *plots
	Rules    topicRules
	Readers  readers // the groups and queues that read the topic
	Notes    []string
}

type partitionRow struct {
	ID       int32
	Leader   int32   // −1: there is none
	WaitsFor []int32 // if the partition waits: the brokers whose replicas have not responded yet
	InSync   []int32
	Behind   []int32 // the replicas outside the ISR
	// Unreachable has the replicas in the ISR whose brokers do not respond. They are not in InSync.
	Unreachable []int32
	Start       int64 // Start, End and Bytes are [unknown] if they could not be read
	End         int64
	Bytes       int64 // the size of the leader's log
}

// Records returns the number of offsets.
func (p partitionRow) Records() int64 {
	if p.Start < 0 || p.End < 0 {
		return unknown
	}
	return p.End - p.Start
}

// logTitle returns the title of the column with the size on the leader's disk.
func (p topicPage) logTitle() string {
	if p.Tiers != nil {
		return "Local log"
	}
	return "Log"
}

// partitionFacts is what the brokers say about the partitions of a topic, beyond their metadata.
type partitionFacts struct {
	logs        admin.Logs // the start and end offsets
	dirs        kadm.DescribedAllLogDirs
	unreachable []int32 // the brokers that have not responded
	waits       admin.Waits
}

func showTopic(r *request) error {
	name := r.URL.Query().Get("name")
	topic, err := r.topic(name)
	if err != nil {
		return err
	}
	p := topicPage{Name: name, Count: len(topic.Partitions), Records: unknown, Bytes: unknown}
	facts := p.readParts(r, topic)
	p.Waits = diagnose.Waits(facts.waits.Sorted())
	rows := make([]partitionRow, 0, len(topic.Partitions))
	for _, t := range topic.Partitions.Sorted() {
		rows = append(rows, p.addPartition(t, facts))
	}
	p.List = &list{Path: "/topic", query: r.URL.Query()}
	p.Partitions = paginate(p.List, rows)
	return r.show(page{title: name, scripts: []string{"plot.js"}, content: p.html()})
}

// readParts reads the parts of the page from the cluster in parallel. It returns what the table of partitions needs.
func (p *topicPage) readParts(r *request, topic kadm.TopicDetail) (facts partitionFacts) {
	name := p.Name
	var reads sync.WaitGroup
	var logNotes, sizeNotes, settingNotes, ruleNotes []string
	reads.Go(func() { facts.logs, logNotes = r.logs(name) })
	reads.Go(func() {
		var err error
		partitions := kadm.TopicsSet{}
		partitions.Add(name, topic.Partitions.Numbers()...)
		if facts.dirs, err = r.admin.DescribeAllLogDirs(r.Context(), partitions); err != nil {
			sizeNotes = []string{"The sizes of some logs are missing: " + explain(err) + "."}
			facts.unreachable = unreachableBrokers(err)
		}
	})
	reads.Go(func() { p.Settings, settingNotes = r.settings(admin.TopicResource(name)) })
	reads.Go(func() { p.Rules, ruleNotes = r.topicRules(name) })
	reads.Go(func() { p.Plots = r.topicPlots(name) })
	reads.Go(func() { p.Readers = r.readers(name) })
	reads.Go(func() { p.Tiers = r.tiers(name)[name] })
	reads.Go(func() { facts.waits = admin.WaitsOfTopics(r.Context(), r.client, name) })
	reads.Wait()
	p.Notes = slices.Concat(logNotes, sizeNotes, settingNotes, ruleNotes)
	return facts
}

// addPartition adds a partition to the sums of the page, and returns its row.
func (p *topicPage) addPartition(t kadm.PartitionDetail, facts partitionFacts) partitionRow {
	row := partitionRow{
		ID:     t.Partition,
		Leader: t.Leader,
		Start:  facts.logs.Start(p.Name, t.Partition),
		End:    facts.logs.End(p.Name, t.Partition),
		Bytes:  unknown,
	}
	if wait := facts.waits.Of(p.Name, t.Partition); wait != nil {
		row.WaitsFor = wait.For
	}
	for _, id := range t.ISR {
		if slices.Contains(facts.unreachable, id) {
			row.Unreachable = append(row.Unreachable, id)
		} else {
			row.InSync = append(row.InSync, id)
		}
	}
	for _, id := range t.Replicas {
		if !slices.Contains(t.ISR, id) {
			row.Behind = append(row.Behind, id)
		}
		if log, ok := facts.dirs[id].LookupPartition(p.Name, t.Partition); ok {
			p.Bytes = max(p.Bytes, 0) + log.Size // max replaces the initial unknown
			if id == t.Leader {
				row.Bytes = log.Size
			}
		}
	}
	p.Records = diagnose.AddKnown(p.Records, row.Records())
	if len(row.Behind) > 0 {
		p.Behind++
	}
	if row.Leader < 0 || len(row.WaitsFor) > 0 {
		p.Offline++
	}
	return row
}

// unreachableBrokers returns the brokers that sent no response, from the error of a request to several.
func unreachableBrokers(err error) (ids []int32) {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		for _, e := range shards.Errs {
			responded := errors.As(e.Err, new(*kerr.Error)) // a Kafka error code comes from a response
			if !responded {
				ids = append(ids, e.Broker.NodeID)
			}
		}
	}
	return ids
}

// topic returns the partitions of a topic. If there is no such topic, the error is a problem with the status 404.
func (r *request) topic(name string) (kadm.TopicDetail, error) {
	missing := problem{
		status: http.StatusNotFound,
		title:  "There is no such topic",
		text:   "The topic " + quote(name) + " does not exist, or this user may not see it.",
	}
	if name == "" {
		return kadm.TopicDetail{}, missing
	}
	topics, err := r.admin.ListTopics(r.Context(), name)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	topic := topics[name]
	if errors.Is(topic.Err, kerr.UnknownTopicOrPartition) || errors.Is(topic.Err, kerr.InvalidTopicException) {
		return topic, missing
	}
	topic.IsInternal = topic.IsInternal || protocol.IsOwnTopic(name)
	return topic, topic.Err
}
