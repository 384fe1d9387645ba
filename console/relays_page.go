package console

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

type relaysPage struct {
	List  *list
	Rows  []relayRow
	Notes []string
}

// relayRow is a relay topic with the sums of its partitions.
type relayRow struct {
	diagnose.RelayTopic
	Sum       relaystatus.Partition
	Uncounted int // the number of partitions that have not reported, and so are not in the sums
	Problems  []diagnose.Problem
}

func newRelayRow(t diagnose.RelayTopic) relayRow {
	row := relayRow{RelayTopic: t, Problems: diagnose.Relays([]diagnose.RelayTopic{t})}
	row.Sum, row.Uncounted = t.Total()
	diagnose.Sort(row.Problems)
	return row
}

// count formats a sum. It shows it as unknown if no partition has reported.
func (r relayRow) count(n int64) string {
	if r.Uncounted == len(r.Partitions) {
		n = unknown
	}
	return formatCount(n)
}

// overdue formats how far the relay topic is behind its schedule, at worst. It is unknown if no partition has reported.
func (r relayRow) overdue() string {
	if r.Uncounted == len(r.Partitions) {
		return formatCount(unknown)
	}
	return formatOverdue(r.Sum.OverdueMS)
}

// failureCount returns the number of records that went to the failed topic, for all causes together.
func failureCount(p relaystatus.Partition) (sum int64) {
	for _, n := range p.Failed {
		sum += n
	}
	return sum
}

func formatOverdue(ms int64) string {
	return formatDuration(time.Duration(max(ms, 0)/1000) * time.Second)
}

// relaysFound has the relay topics that the user can see.
type relaysFound struct {
	topics []diagnose.RelayTopic
	err    error // why some may be missing
}

// readRelays fails only if the metadata cannot be read. A later error goes into relaysFound.err, so that the page can show the
// topics that were found.
func readRelays(ctx context.Context, r *request) (relaysFound, error) {
	meta, err := r.cluster().metadata(ctx)
	if err != nil {
		return relaysFound{}, err
	}
	topics, err := r.relays(ctx, meta)
	return relaysFound{topics: topics, err: err}, nil
}

func showRelays(r *request) error {
	read := func(ctx context.Context) (relaysFound, error) { return readRelays(ctx, r) }
	// getWithAdmission first waits until r.memory has room for the read. The result of a quick read is not cached. After a slow read,
	// as in a large cluster, getWithAdmission itself extends the time in the cache.
	const minCacheTime = 0
	all, err := r.session.relayTopics.getWithAdmission(r.Context(), r.memory.admit, minCacheTime, read)
	if err != nil {
		return err
	}
	p := relaysPage{List: &list{Path: "/relays", query: r.URL.Query()}}
	if all.err != nil {
		p.Notes = []string{"The configuration of some topics is missing, so this list may be incomplete: " + explain(all.err) + "."}
	}
	onThisPage := paginate(p.List, all.topics)
	for _, t := range onThisPage {
		p.Rows = append(p.Rows, newRelayRow(t))
	}
	return r.show(page{title: relaysSection.Title, content: p.html()})
}

// relays returns those topics of meta that are relay topics, as far as the user is allowed to see them.
func (r *request) relays(ctx context.Context, meta *kmsg.MetadataResponse) ([]diagnose.RelayTopic, error) {
	return admin.Relays(ctx, r.topicQuery(meta))
}

// topicQuery returns a query that gets the settings of topics from the console's own broker.
func (r *request) topicQuery(meta *kmsg.MetadataResponse) admin.TopicQuery {
	ownBroker := r.client.SeedBrokers()[0]
	return admin.TopicQuery{Client: r.client, Metadata: meta, SettingsFrom: ownBroker, Patience: responseTimeout}
}

// isRelay reports whether these are the settings of a relay topic. Every relay topic names a failed topic, and no other topic does.
// s is nil if the settings could not be read.
func (s *settings) isRelay() bool {
	return s != nil && slices.ContainsFunc(s.Changed, func(one setting) bool { return one.Name == relayconfig.FailedTopic })
}
