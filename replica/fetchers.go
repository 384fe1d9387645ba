package replica

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Peers connects to other brokers. *peer.Pool implements it.
type Peers interface {
	peer.Sender
	// Connect opens a connection to a broker. The caller owns it.
	Connect(ctx context.Context, broker int32) (net.Conn, error)
	SendToController(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
}

// fetcherPool has the fetchers, which replicate partitions from their leaders. Each pair of leader and log directory has its own
// group of fetchers. The reason is that a fetcher waits for its disk, and a slow disk must not delay the partitions on other
// disks. A fetcher exists only while it has partitions.
//
// Replicas without Config.Peers have a nil *fetcherPool, so assign and interruptFrom accept a nil receiver.
//
// Concurrency: mu guards the fields below it, the groups, and which fetcher has which partition (the fields fetcher.counts and
// Partition.fetcher). It is never held while a fetcher waits.
type fetcherPool struct {
	broker      int32
	brokerEpoch func() int64
	settings    config.Replication
	sizes       Sizes
	peers       Peers
	logger      *slog.Logger

	saveLogStarts   func([]protocol.TopicPartition) []error // makes the log start offsets of these partitions durable
	throttles       Throttles
	remoteStarter   *remoteStarter // lets a follower skip the records that only tiered storage has
	tasks           async.Group
	lastFailure     atomic.Pointer[time.Time] // of a connection or a whole request
	numFetchers     atomic.Int64
	memoryShortages budget.Shortages // counts the responses that Sizes.ResponseBytes has made smaller

	mu     sync.Mutex
	groups map[groupKey]*fetcherGroup
	// sessions has the ids of the fetch sessions of fetchers that have ended. A Kafka leader keeps a session after its connection
	// has closed. The next fetcher with the same fetcherID names that id in its first request, which ends the old session.
	sessions    map[fetcherID]int32
	sizing      fetcherSizing // the inputs from which maxPerGroup is computed, such as num.replica.fetchers
	maxPerGroup int           // the most fetchers in one group
	started     bool
}

type fetcherID struct {
	leader int32
	number int // in its client id
}

type groupKey struct {
	leader int32
	dir    string
}

// fetcherGroup has the fetchers from one leader to one log directory.
type fetcherGroup struct {
	groupKey
	fetchers []*fetcher // after maxPerGroup was lowered, there are more until the extra fetchers have passed their partitions on
	// producers tells whether producers or coordinators wait for these fetchers. If so, the fetchers replicate large backlogs
	// more slowly (catch_up.go). Any goroutine may use it.
	producers pacing.Producers
}

// partitionCounts counts the partitions of a fetcher.
type partitionCounts struct {
	partitions int
	byTopic    map[string]int32
}

func (s *partitionCounts) add(topic string) {
	s.partitions++
	s.byTopic[topic]++
}

func (s *partitionCounts) remove(topic string) {
	s.partitions--
	s.byTopic[topic]--
	if s.byTopic[topic] == 0 {
		delete(s.byTopic, topic)
	}
}

func newFetcherPool(broker int32, brokerEpoch func() int64, settings config.Replication, peers Peers, logger *slog.Logger) *fetcherPool {
	return &fetcherPool{
		broker:      broker,
		brokerEpoch: brokerEpoch,
		settings:    settings,
		sizes:       Sizes{}.withDefaults(),
		peers:       peers,
		logger:      logger,
		groups:      map[groupKey]*fetcherGroup{},
		sessions:    map[fetcherID]int32{},
		maxPerGroup: 1,
	}
}

// all yields the fetchers. The caller holds mu.
func (pool *fetcherPool) all() iter.Seq[*fetcher] {
	return func(yield func(*fetcher) bool) {
		for _, g := range pool.groups {
			for _, f := range g.fetchers {
				if !yield(f) {
					return
				}
			}
		}
	}
}

func (pool *fetcherPool) start() {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	pool.started = true
	for f := range pool.all() {
		pool.tasks.Go(f.run)
	}
}

// assign starts, moves or stops the fetching of a partition after a role change. r is the replica's new role, which says
// whether it follows, and which leader. r is nil if the role has not changed. If a fetch for the old role is still running, the
// fetcher ignores its result for this partition.
func (pool *fetcherPool) assign(p *Partition, r *role) {
	if pool == nil || r == nil {
		return
	}
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if !r.following() {
		unassign(p)
		return
	}
	key := groupKey{r.leader, r.log.Disk().Path()}
	keepsFetcher := p.fetcher != nil && p.fetcher.group.groupKey == key
	if !keepsFetcher {
		unassign(p)
		if pool.groups[key] == nil {
			pool.groups[key] = &fetcherGroup{groupKey: key}
		}
		p.fetcher = pool.choose(pool.groups[key], p.tp.Topic)
		p.fetcher.counts.add(p.tp.Topic)
	}
	p.fetcher.queueChange(p, assignment{role: r})
	// If the leader has restarted while there was no controller, its new epoch is the only sign of that. Most new epochs have
	// other reasons, so a connection that works stays open.
	if keepsFetcher && p.fetcher.isOverdue() {
		p.fetcher.interrupt()
	}
}

// unassign takes a partition from its fetcher, if it has one. The caller holds fetcherPool.mu.
func unassign(p *Partition) {
	f := p.fetcher
	if f == nil {
		return
	}
	p.fetcher = nil
	f.queueChange(p, assignment{})
	f.counts.remove(p.tp.Topic)
	if f.counts.partitions == 0 {
		f.interrupt() // ends its running fetch; its goroutine then calls retire
	}
}

// choose returns the fetcher for another partition of a topic. It adds a new one if the group has room and no idle fetcher.
// Otherwise it takes the one with the fewest partitions of the topic.
//
// Choosing by the partition's number would be simpler. But a leader often has every nth partition, so all partitions of a busy
// topic could land on one fetcher. The caller holds mu.
func (pool *fetcherPool) choose(g *fetcherGroup, topic string) *fetcher {
	unused := func(f *fetcher) bool { return f.counts.partitions == 0 }
	if len(g.fetchers) < pool.maxPerGroup && !slices.ContainsFunc(g.fetchers, unused) {
		return pool.addFetcher(g)
	}
	candidates := g.fetchers[:min(len(g.fetchers), pool.maxPerGroup)]
	return slices.MinFunc(candidates, func(a, b *fetcher) int {
		return cmp.Or(
			cmp.Compare(a.counts.byTopic[topic], b.counts.byTopic[topic]),
			cmp.Compare(a.counts.partitions, b.counts.partitions),
		)
	})
}

// addFetcher adds a fetcher to a group, with the lowest number that no fetcher from the same leader has. The caller holds mu.
func (pool *fetcherPool) addFetcher(g *fetcherGroup) *fetcher {
	taken := map[int]bool{}
	for f := range pool.all() {
		if f.leader == g.leader {
			taken[f.number] = true
		}
	}
	number := 0
	for taken[number] {
		number++
	}
	f := newFetcher(g, number, pool)
	f.session.id = pool.sessions[f.fetcherID]
	g.fetchers = append(g.fetchers, f)
	pool.numFetchers.Add(1)
	if pool.started {
		pool.tasks.Go(f.run)
	}
	return f
}

// retire removes a fetcher unless it has partitions, and reports whether it did. The goroutine of a removed fetcher must end.
func (pool *fetcherPool) retire(f *fetcher) bool {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if f.counts.partitions > 0 {
		return false
	}
	pool.sessions[f.fetcherID] = f.session.id
	g := f.group
	g.fetchers = slices.DeleteFunc(g.fetchers, func(other *fetcher) bool { return other == f })
	if len(g.fetchers) == 0 {
		delete(pool.groups, g.groupKey)
	}
	pool.numFetchers.Add(-1)
	return true
}

// interruptFrom interrupts the fetches from a broker.
func (pool *fetcherPool) interruptFrom(leader int32) {
	if pool == nil {
		return
	}
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for f := range pool.all() {
		if f.leader == leader {
			f.interrupt()
		}
	}
}
