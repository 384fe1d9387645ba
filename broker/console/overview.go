package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/report"
	"github.com/gracchus-mq/gracchus/internal/text"
)

const (
	readLimit = 4 * time.Second // for one reading of the cluster; less than pageLimit, so that the page can say what is missing
	keepTime  = 2 * time.Second // for what was read
)

// overview is what the user can see of the whole cluster, in as little memory as possible.
type overview struct {
	ClusterID  string
	Controller int32 // −1 if there is none
	Brokers    []brokerSummary
	Topics     []topicSummary // by name
	Dirs       []logDir       // by broker and path
	Notes      []string       // what is missing, and why
}

type brokerSummary struct {
	ID       int32
	Address  string
	Rack     string
	Leads    int   // number of partitions
	Replicas int   // number of replicas
	Behind   int   // number of replicas that are not in sync
	Bytes    int64 // of all its logs; unknown if it did not respond
	// Unreachable says that it is registered and does not respond. A killed broker stays registered, and in the
	// ISR of its partitions, until its ZooKeeper session expires.
	Unreachable bool
}

type topicSummary struct {
	Name        string
	Internal    bool
	Partitions  int
	Replicas    int // of the partition with the fewest
	Behind      int // number of partitions with a replica that is not in sync
	Offline     int // number of partitions without a leader
	Unreachable int // number of partitions with a replica on a broker that does not respond
	Bytes       int64
}

// logDir is a log directory of a broker. Sizes are unknown if it has failed.
type logDir struct {
	Broker   int32
	Path     string
	Replicas int
	Bytes    int64 // of the logs in it
	Total    int64 // of its file system
	Free     int64
	Error    string
}

// Used returns how much of the file system is used, by logs and by other things.
func (d logDir) Used() int64 {
	if d.Total < 0 || d.Free < 0 {
		return unknown
	}
	return d.Total - d.Free
}

// Percent returns which part of the file system is used.
func (d logDir) Percent() int64 { return 100 * d.Used() / max(d.Total, 1) }

// Full reports whether little is left.
func (d logDir) Full() bool { return d.Percent() >= 90 }

// overview returns what is known of the whole cluster. It is at most some seconds old.
func (r *request) overview() (*overview, error) {
	return r.session.overview.get(r.Context(), keepTime, r.readOverview)
}

// metadata returns what the cluster said of its partitions in the last second. Several parts of a page
// need it, and with ten thousand topics each reading takes a tenth of a second.
func (r *request) metadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	return r.session.metadata.get(ctx, time.Second, func(ctx context.Context) (*kmsg.MetadataResponse, error) {
		// The client would keep a copy of all topics if it knew of this request. So it goes directly to the
		// broker that serves the console.
		return admin.Metadata(ctx, r.client.SeedBrokers()[0])
	})
}

// brokerState is what one broker says for the overview.
type brokerState struct {
	id    int32
	dirs  *kmsg.DescribeLogDirsResponse
	lost  []string // see lostZooKeeper
	waits admin.Waits
}

func (r *request) readOverview(ctx context.Context) (*overview, error) {
	m, err := r.metadata(ctx)
	if err != nil {
		return nil, err
	}
	states, errs := admin.AskAll(m.Brokers, func(b kmsg.MetadataResponseBroker) (brokerState, error) {
		dirs, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, r.client.Broker(int(b.NodeID)))
		if err != nil {
			return brokerState{id: b.NodeID}, err
		}
		waits, _ := admin.AskWaits(ctx, r.client, []int32{b.NodeID}, admin.WaitsPatience) // the page Problems names a slow broker
		return brokerState{b.NodeID, dirs, lostZooKeeper(ctx, r.client, b.NodeID), waits}, nil
	})
	o := &overview{}
	unreachable := map[int32]bool{}
	waits := admin.Waits{}
	for i, s := range states {
		maps.Copy(waits, s.waits)
		o.Notes = append(o.Notes, s.lost...)
		unreachable[s.id] = errs[i] != nil
	}
	slices.Sort(o.Notes)
	if len(o.Notes) > 0 {
		o.Notes = append(o.Notes, "Without ZooKeeper, these pages can be out of date and lack the settings of topics and groups. The page Problems says what to do.")
	}
	if len(waits) > 0 {
		o.Notes = append(o.Notes, "Some partitions have no leader because they wait for replicas. The page Problems says for which, and what to do.")
	}
	sizes := map[string]int64{}
	o.addDirs(states, errs, sizes)
	o.addMetadata(waits.WithoutLeaders(m), sizes, unreachable)
	return o, nil
}

// lostZooKeeper returns a sentence if a broker reports that it has no connection to ZooKeeper.
func lostZooKeeper(ctx context.Context, client *kgo.Client, broker int32) (notes []string) {
	for _, p := range admin.Reports[report.Findings](ctx, client, []int32{broker}, report.Query{Kind: report.Problems})[0].Report.Own {
		if p.IsLostZooKeeper() {
			notes = append(notes, p.What)
		}
	}
	return notes
}

// addDirs adds the log directories of all brokers, and sums up the sizes of topics.
func (o *overview) addDirs(states []brokerState, errs []error, sizes map[string]int64) {
	for i, s := range states {
		err := errs[i]
		if err == nil {
			err = kerr.ErrorForCode(s.dirs.ErrorCode)
		}
		if err != nil {
			if forbidden(err) {
				o.Notes = append(o.Notes, "The sizes of logs and disks are hidden: this user has no DESCRIBE right on the cluster.")
				return
			}
			o.Notes = append(o.Notes, "The sizes of logs on "+brokerName(s.id)+" are missing: "+explain(err)+".")
			continue
		}
		for _, d := range s.dirs.Dirs {
			dir := logDir{Broker: s.id, Path: d.Dir, Total: d.TotalBytes, Free: d.UsableBytes}
			if err := kerr.ErrorForCode(d.ErrorCode); err != nil {
				dir = logDir{Broker: s.id, Path: d.Dir, Bytes: unknown, Total: unknown, Free: unknown, Error: explain(err)}
			}
			for _, t := range d.Topics {
				for _, p := range t.Partitions {
					sizes[t.Topic] += p.Size
					dir.Bytes += p.Size
				}
				dir.Replicas += len(t.Partitions)
			}
			o.Dirs = append(o.Dirs, dir)
		}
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

// addMetadata adds the brokers and the topics.
func (o *overview) addMetadata(m *kmsg.MetadataResponse, sizes map[string]int64, unreachable map[int32]bool) {
	o.Controller = m.ControllerID
	o.ClusterID = text.OrEmpty(m.ClusterID)
	brokers := map[int32]*brokerSummary{}
	at := func(id int32) *brokerSummary {
		b := brokers[id]
		if b == nil {
			b = &brokerSummary{ID: id} // not alive
			brokers[id] = b
		}
		return b
	}
	for _, b := range m.Brokers {
		s := at(b.NodeID)
		s.Address, s.Unreachable = hostPort(b.Host, b.Port), unreachable[b.NodeID]
		s.Rack = text.OrEmpty(b.Rack)
	}
	o.Topics = make([]topicSummary, 0, len(m.Topics))
	for _, t := range m.Topics {
		if t.Topic == nil || len(t.Partitions) == 0 && t.ErrorCode != 0 {
			continue // it is being deleted
		}
		s := topicSummary{Name: *t.Topic, Internal: t.IsInternal || admin.IsOwnTopic(*t.Topic), Partitions: len(t.Partitions), Bytes: unknown}
		if size, known := sizes[s.Name]; known {
			s.Bytes = size
		}
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				s.Offline++
			} else {
				at(p.Leader).Leads++
			}
			if s.Replicas == 0 || len(p.Replicas) < s.Replicas {
				s.Replicas = len(p.Replicas)
			}
			if len(p.ISR) < len(p.Replicas) {
				s.Behind++
			}
			if slices.ContainsFunc(p.Replicas, func(id int32) bool { return unreachable[id] }) {
				s.Unreachable++
			}
			for _, id := range p.Replicas {
				b := at(id)
				b.Replicas++
				if !slices.Contains(p.ISR, id) {
					b.Behind++
				}
			}
		}
		o.Topics = append(o.Topics, s)
	}
	slices.SortFunc(o.Topics, func(a, b topicSummary) int { return cmp.Compare(a.Name, b.Name) })
	for _, b := range brokers {
		b.Bytes = unknown
		for _, d := range o.Dirs {
			if d.Broker == b.ID {
				b.Bytes = diagnose.AddKnown(b.Bytes, d.Bytes)
			}
		}
		o.Brokers = append(o.Brokers, *b)
	}
	slices.SortFunc(o.Brokers, func(a, b brokerSummary) int { return cmp.Compare(a.ID, b.ID) })
}
