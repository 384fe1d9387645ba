package relay

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
	"github.com/gracchus-mq/gracchus/replica"
)

// Config has the settings and dependencies of a Relay.
type Config struct {
	BrokerID          int32
	MemoryBytes       int64 // limits the memory of all pending records, and of the ids that are remembered for deduplication
	CacheBytes        int64 // limits the payloads that all workers keep between their steps
	PayloadSlots      int   // how many workers may hold decompressed or large records at a time
	LargePayloadSlots int   // how many of them may hold more than machine.LargePayload
	MaxRequestBytes   int32 // socket.request.max.bytes
	View              *cluster.View
	Replicas          *replica.Replicas
	Peers             peer.Sender
	// NextProducerID returns an unused producer id.
	NextProducerID func(context.Context) (int64, error)
	// StoredPartitions returns the number of partitions that a topic has in ZooKeeper, or 0 if it does
	// not exist.
	StoredPartitions func(ctx context.Context, topic string) (int32, error)
	// RecordLosses stores reports about forwarded records that are lost for good.
	RecordLosses func(context.Context, []replicastatus.Loss) error
	Logger       *slog.Logger
}

// Relay runs the relay partitions that this broker leads. It is safe for concurrent use.
type Relay struct {
	cfg         Config
	sender      *sender
	memory      memory
	semaphores  semaphores
	targetReads *budget.Slots // enforces maxTargetReads
	refusals    refusals

	// mu guards the fields below. It is never held while waiting.
	mu      sync.RWMutex
	workers map[protocol.TopicPartition]*worker // the latest worker of each partition, until it has ended
	ctx     context.Context                     // nil before Start
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// New returns a Relay. From now on it checks each append to a relay topic, and is notified when this broker gains or loses the
// leadership of a partition.
func New(cfg Config) (*Relay, error) {
	hasDependencies := cfg.View != nil && cfg.Replicas != nil && cfg.Peers != nil && cfg.Logger != nil
	hasFunctions := cfg.NextProducerID != nil && cfg.StoredPartitions != nil && cfg.RecordLosses != nil
	hasLimits := cfg.MemoryBytes > 0 && cfg.PayloadSlots > 0 && cfg.LargePayloadSlots > 0
	if !hasDependencies || !hasFunctions || !hasLimits {
		return nil, errors.New("relay: the configuration is not complete")
	}
	r := &Relay{cfg: cfg, sender: newSender(cfg), semaphores: newSemaphores(cfg), workers: map[protocol.TopicPartition]*worker{}}
	r.targetReads = budget.NewSlots(maxTargetReads)
	r.memory.pending.Limit = cfg.MemoryBytes
	r.memory.cached.Limit = cfg.CacheBytes
	cfg.Replicas.AddAppendCheck(r.admit)
	cfg.Replicas.Subscribe(func(e replica.RoleEvent) { r.update(e.Partition) })
	return r, nil
}

// Start allows workers to start. A worker starts at the moment when this broker becomes the leader of its partition. Call Start
// before the controller can make this broker a leader.
func (r *Relay) Start(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return nil
}

// Stop ends the workers. The next leaders continue their work.
func (r *Relay) Stop(ctx context.Context) error {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	if err := async.WaitGroup(ctx, &r.running); err != nil {
		return errors.New("relay: a partition has not stopped; its disk may hang")
	}
	return nil
}

// TopicChanged must be called after the logs of a topic have got a new configuration.
func (r *Relay) TopicChanged(topic string) {
	for tp := range r.cfg.Replicas.OfTopic(topic) {
		r.update(tp)
	}
}

// update starts, wakes or stops the worker of a partition.
func (r *Relay) update(tp protocol.TopicPartition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	leadership, wanted := r.leadership(tp)
	old := r.workers[tp]
	if old != nil && wanted && old.leadership == leadership && old.ctx.Err() == nil {
		old.wake() // the worker stays, and its topic's settings may have changed
		return
	}
	if old != nil {
		old.cancel()
	}
	if !wanted {
		return
	}
	if r.ctx == nil || r.ctx.Err() != nil { // before Start, or after Stop
		return
	}
	w := newWorker(r, leadership)
	r.workers[tp] = w
	r.running.Go(func() {
		if old != nil {
			<-old.done // two workers must not append to the partition at the same time
		}
		w.serve()
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.workers[tp] == w {
			delete(r.workers, tp)
		}
	})
}

// leadership returns ok if this broker leads the partition, and its topic is a relay topic.
func (r *Relay) leadership(tp protocol.TopicPartition) (l replica.Leadership, ok bool) {
	l, cfg := r.cfg.Replicas.Leading(tp)
	return l, cfg != nil && cfg.Relay != nil
}

func (r *Relay) worker(tp protocol.TopicPartition) *worker {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.workers[tp]
}

// pressure reports whether the pending records use far too much memory, and whether the cache lacks room for growth more bytes
// of payloads. If that growth does not fit, it counts a refusal for the metrics.
func (r *Relay) pressure(growth int64) machine.Pressure {
	// At MemoryBytes, the broker refuses the records of producers. The usage can still grow, because a worker queues a record
	// once for each of its targets. At twice MemoryBytes, the workers limit these queues too.
	exceedsTwiceTheLimit := r.memory.pending.Used()/2 > r.cfg.MemoryBytes
	p := machine.Pressure{Pending: exceedsTwiceTheLimit, Cached: growth > r.memory.cached.Left()}
	if p.Cached && growth > 0 { // with a growth of 0, the caller only asks, so nothing was refused
		r.memory.cached.CountRefusal()
	}
	return p
}

// partitions returns the number of partitions of a topic in the view, or 0 if it is not there.
func (r *Relay) partitions(topic string) int32 {
	t, ok := r.cfg.View.Snapshot().Topic(topic)
	if !ok || len(t.Partitions) == 0 {
		return 0
	}
	return t.Partitions[len(t.Partitions)-1].ID + 1 // the list is sorted, but may still lack some partitions
}
