package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// overview returns the brokers, topics and log directories of the whole cluster. The user's session caches them for some seconds.
// A new read first waits until c.memory has room for it.
func (c clusterReader) overview(ctx context.Context) (*overview, error) {
	return c.session.overview.getWithAdmission(ctx, c.memory.admit, keepTime, c.readOverview)
}

// brokerState is what one broker says for the overview.
type brokerState struct {
	dirs           []logDir
	refusal        error       // the error in the broker's DescribeLogDirs response
	zooKeeperNotes []string    // tell the user that the broker has lost its connection to ZooKeeper; empty if it has not
	waits          admin.Waits // the partitions that cannot be served until absent replicas return
}

func (c clusterReader) readOverview(ctx context.Context) (*overview, error) {
	m, err := c.metadata(ctx)
	if err != nil {
		return nil, err
	}
	ids := admin.BrokerIDs(m)
	replicas := admin.ReplicaCounts(m)
	sizes := &topicSizes{byTopic: map[string]int64{}}
	replicaCount := func(id int32) int { return replicas[id] }
	read := func(id int32) (brokerState, error) { return readBroker(ctx, c.client, id, sizes) }
	// A response grows with the broker's replicas. If they are many, AskInTurns asks only some brokers at a time.
	states, errs := admin.AskInTurns(ctx, "asking brokers for the sizes of logs", ids, replicaCount, read)
	o := &overview{Notes: allZooKeeperNotes(states)}
	unreachable := map[int32]bool{}
	waitingPartitions := admin.Waits{}
	for i, s := range states {
		maps.Copy(waitingPartitions, s.waits)
		unreachable[ids[i]] = errs[i] != nil
	}
	if len(waitingPartitions) > 0 {
		o.Notes = append(o.Notes,
			"Some partitions have no leader because they wait for replicas. The page Problems says for which, and what to do.")
	}
	o.addDirs(ids, states, errs)
	// The metadata may name a leader for a waiting partition. WithoutLeaders removes it, so that the partition counts as offline.
	o.addMetadata(waitingPartitions.WithoutLeaders(m), sizes.byTopic, unreachable)
	return o, nil
}

// readBroker asks one broker for its state, and adds the sizes of its logs to sizes.
func readBroker(ctx context.Context, client *kgo.Client, id int32, sizes *topicSizes) (brokerState, error) {
	resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, client.Broker(int(id)))
	if err != nil {
		return brokerState{}, err
	}
	s := brokerState{refusal: kerr.ErrorForCode(resp.ErrorCode)}
	if s.refusal == nil {
		s.dirs = sizes.add(id, resp.Dirs)
	}
	// Ask which partitions wait for absent replicas. Ignore the error, because the page Problems reports a broker that is too slow to
	// answer.
	s.waits, _ = admin.AskWaits(ctx, client, []int32{id}, admin.WaitsPatience)
	findings := admin.Reports[diagnose.Findings](ctx, client, []int32{id}, report.Query{Kind: report.Problems})[0].Report
	s.zooKeeperNotes = zooKeeperNotes(findings)
	for i := range s.dirs {
		isSame := func(d replicastatus.Directory) bool { return d.Path == s.dirs[i].Path }
		if j := slices.IndexFunc(findings.Scrubbed, isSame); j >= 0 {
			s.dirs[i].Scrub = &findings.Scrubbed[j]
		}
	}
	return s, nil
}

// topicSizes sums up the logs of each topic. Each broker's response is added when it arrives, so that it need not be kept.
type topicSizes struct {
	mu      sync.Mutex
	byTopic map[string]int64
}

// add adds the logs of a broker, and returns its log directories.
func (s *topicSizes) add(broker int32, described []kmsg.DescribeLogDirsResponseDir) (dirs []logDir) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range described {
		dir := logDir{Broker: broker, Path: d.Dir, Total: d.TotalBytes, Free: d.UsableBytes}
		if err := kerr.ErrorForCode(d.ErrorCode); err != nil {
			dir = logDir{Broker: broker, Path: d.Dir, Bytes: unknown, Total: unknown, Free: unknown, Error: explain(err)}
		}
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				s.byTopic[t.Topic] += p.Size
				dir.Bytes += p.Size
			}
			dir.Replicas += len(t.Partitions)
		}
		dirs = append(dirs, dir)
	}
	return dirs
}

// zooKeeperNotes returns a sentence if a broker reports that it has no connection to ZooKeeper.
func zooKeeperNotes(findings diagnose.Findings) (notes []string) {
	for _, p := range findings.Own {
		if p.IsLostZooKeeper() {
			notes = append(notes, p.What)
		}
	}
	return notes
}

// allZooKeeperNotes says which brokers have lost ZooKeeper, if any, and what that means for the pages.
func allZooKeeperNotes(states []brokerState) (notes []string) {
	for _, s := range states {
		notes = append(notes, s.zooKeeperNotes...)
	}
	if len(notes) == 0 {
		return nil
	}
	slices.Sort(notes)
	return append(notes,
		"Without ZooKeeper, these pages can be out of date and lack the settings of topics and groups. The page Problems says what to do.")
}

// addDirs adds the log directories of all brokers, and a note for each broker that has not sent them. A missing right applies to
// all brokers, so it gets only one note.
func (o *overview) addDirs(ids []int32, states []brokerState, errs []error) {
	for i, s := range states {
		err := errs[i]
		if err == nil {
			err = s.refusal
		}
		if err != nil {
			if admin.IsDenial(err) {
				o.Notes = append(o.Notes, "The sizes of logs and disks are hidden: this user has no DESCRIBE right on the cluster.")
				return
			}
			o.Notes = append(o.Notes, "The sizes of logs on "+brokerName(ids[i])+" are missing: "+explain(err)+".")
			continue
		}
		o.Dirs = append(o.Dirs, s.dirs...)
	}
	slices.SortFunc(o.Dirs, func(a, b logDir) int {
		return cmp.Or(cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Path, b.Path))
	})
}

func brokerName(id int32) string {
	if id < 0 {
		return "a broker"
	}
	return "broker " + strconv.Itoa(int(id))
}
