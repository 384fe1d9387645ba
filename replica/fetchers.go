package replica

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Peers connects to other brokers. *peer.Pool implements it.
type Peers interface {
	peer.Sender
	// Connect opens a connection to a broker. The caller owns it.
	Connect(ctx context.Context, broker int32) (net.Conn, error)
	SendToController(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
}

// fetchers copy partitions from their leaders. There is one fetcher for each pair of leader and
// log directory: a fetcher waits for its disk, and partitions on other disks must not fall
// behind.
//
// Concurrency: mu guards the fields below it. It is never held while a fetcher waits.
type fetchers struct {
	broker      int32
	brokerEpoch func() int64
	settings    config.Replication
	peers       Peers
	logger      *slog.Logger

	saveLogStarts func([]protocol.TopicPartition) []error
	throttles     Throttles
	remoteStarter *remoteStarter
	tasks         async.Group
	lastFailure   atomic.Pointer[time.Time] // of a connection or a whole request

	mu      sync.Mutex
	all     map[fetcherKey]*fetcher
	of      map[*Partition]*fetcher
	started bool
}

// fetcherKey identifies a fetcher.
type fetcherKey struct {
	leader int32
	dir    string
}

func newFetchers(broker int32, brokerEpoch func() int64, settings config.Replication, peers Peers, logger *slog.Logger) *fetchers {
	return &fetchers{broker: broker, brokerEpoch: brokerEpoch, settings: settings, peers: peers, logger: logger,
		all: map[fetcherKey]*fetcher{}, of: map[*Partition]*fetcher{}}
}

func (fs *fetchers) start() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.started = true
	for _, f := range fs.all {
		fs.tasks.Go(f.run)
	}
}

// assign starts, moves or stops the fetching of a partition after a role change. The response
// to a request of the old role is ignored. It does nothing without fetchers or without a new role.
func (fs *fetchers) assign(p *Partition, r *role) {
	if fs == nil || r == nil {
		return
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	before := fs.of[p]
	if !r.following() {
		if before != nil {
			delete(fs.of, p)
			before.unassign(p)
		}
		return
	}
	key := fetcherKey{r.leader, r.log.Disk().Path()}
	f := fs.all[key]
	if f == nil {
		number := 0 // number of fetchers for the same leader
		for other := range fs.all {
			if other.leader == r.leader {
				number++
			}
		}
		f = newFetcher(r.leader, number, fs)
		fs.all[key] = f
		if fs.started {
			fs.tasks.Go(f.run)
		}
	}
	if before != nil && before != f {
		before.unassign(p)
	}
	if before != f {
		f.assigned++
	}
	fs.of[p] = f
	f.change(p, r)
}

// unassign takes a partition from a fetcher. The caller holds fetchers.mu.
func (f *fetcher) unassign(p *Partition) {
	f.change(p, nil)
	if f.assigned--; f.assigned == 0 {
		f.interrupt()
	}
}

// interruptFrom interrupts the fetches from a broker.
func (fs *fetchers) interruptFrom(leader int32) {
	if fs == nil {
		return
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for key, f := range fs.all {
		if key.leader == leader {
			f.interrupt()
		}
	}
}
