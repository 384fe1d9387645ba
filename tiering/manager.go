package tiering

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
	"github.com/gracchus-mq/gracchus/tiering/catalog"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Config holds the dependencies and settings of a Manager.
type Config struct {
	BrokerID  int32
	Settings  func() *remoteconfig.Config // returns the current settings
	Uploads   int                         // how many segments are uploaded at a time
	Store     *objects.Store
	Catalog   *catalog.Catalog
	View      *cluster.View
	Topics    *zkmeta.Topics
	Deletions *zkmeta.RemoteDeletions
	// ElectionWait is how long an election waits for absent replicas.
	ElectionWait time.Duration
	// ReadFailure returns why consumers cannot read a partition's remote records, or nil.
	ReadFailure func(p remote.Partition, logStart int64) *tierstatus.Failure
	Producers   *pacing.Producers // slows uploads down while producers are active; if nil, they run at full speed
	Logger      *slog.Logger
}

// Manager runs the tasks of the tiered partitions on this broker. It is safe for concurrent use.
type Manager struct {
	cfg          Config
	segmentStore *segmentStore
	deleter      *topicDeleter
	warnings     *warnings
	replicas     *replica.Replicas // nil before Start
	running      async.Group

	mu    sync.Mutex // never held while waiting
	tasks map[protocol.TopicPartition]*task
}

// New returns a Manager. Call it before replica.New, whose Config needs the methods RemoteStart and BeforeTopicDeletion.
func New(cfg Config) *Manager {
	m := &Manager{
		cfg:          cfg,
		segmentStore: newSegmentStore(cfg),
		warnings:     newWarnings(cfg.Logger),
		tasks:        map[protocol.TopicPartition]*task{},
	}
	m.deleter = newTopicDeleter(cfg, m.segmentStore, m.warnings)
	return m
}

// Start subscribes to the role changes of partitions. Call it before the controller can send roles. It does not wait
// for the store.
func (m *Manager) Start(replicas *replica.Replicas) {
	m.replicas = replicas
	replicas.Subscribe(func(e replica.RoleEvent) { m.update(e.Partition) })
	m.running.Go(m.deleter.run)
	m.running.Go(func(ctx context.Context) { async.Every(ctx, 5*time.Minute, m.updateAll) })
}

// Stop ends the tasks. The next leaders continue their work.
func (m *Manager) Stop(ctx context.Context) error {
	if m.running.StopWithin(ctx) != nil {
		return errors.New("tiering: a partition has not stopped; its disk may hang")
	}
	return nil
}

// BeforeTopicDeletion makes sure that the remote segments of a topic will be deleted. The replicas call it before they delete the
// topic's local logs.
func (m *Manager) BeforeTopicDeletion(ctx context.Context, topic string, id protocol.TopicID) error {
	return m.deleter.request(ctx, topic, id)
}

// RemoteStart finds the remote segment that has the record at offset in this leader epoch. It returns the offset after that segment,
// and the segment's leader epochs and producer snapshot. With these, a follower skips the records that only the remote store has.
func (m *Manager) RemoteStart(
	ctx context.Context, p remote.Partition, epoch int32, offset int64,
) (next int64, epochs, snapshot []byte, err error) {
	next, epochs, snapshot, err = m.segmentStore.stateAfter(ctx, p, epoch, offset)
	m.segmentStore.stats.countRequest(ctx, p.Topic, stateRequests, stateErrors, err)
	return next, epochs, snapshot, err
}

// TopicChanged must be called after the logs of a topic have got a new configuration.
func (m *Manager) TopicChanged(topic string) {
	for tp := range m.replicas.OfTopic(topic) {
		m.update(tp)
	}
}

// updateAll updates the tasks of all partitions. It runs periodically, because a log can become tiered without an event, for
// example when a follower skips records with RemoteStart.
func (m *Manager) updateAll(time.Time) {
	for p := range m.replicas.All() {
		m.update(p.TopicPartition())
	}
}

// update starts, wakes or stops the task of a partition.
func (m *Manager) update(tp protocol.TopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r, tiered := m.roleIn(tp)
	if old := m.tasks[tp]; old != nil {
		if old.role == r {
			// The task goes on even if the log is no longer tiered, because remote segments may be left.
			async.Signal(old.wake)
			return
		}
		old.cancel()
		delete(m.tasks, tp)
	}
	if tiered {
		t := newTask(r, m.segmentStore, m.replicas, m.warnings)
		m.tasks[tp] = t
		m.running.Go(t.run)
	}
}

// roleIn returns this broker's role in a partition, and whether the partition is tiered. A partition without a topic id does not
// count as tiered, because the id is part of the names of remote segments.
func (m *Manager) roleIn(tp protocol.TopicPartition) (r role, tiered bool) {
	p, err := m.replicas.Partition(tp)
	if err != nil {
		return r, false
	}
	log, err := p.Log()
	if err != nil {
		return r, false
	}
	r = role{id: remote.Partition{TopicPartition: tp, TopicID: p.TopicID()}, partition: p}
	if l, leads := p.Leadership(); leads {
		r.leadership = l
		r.leads = true
	}
	return r, log.Tier.Enabled() && !r.id.TopicID.IsZero()
}

// leaderTask returns the task of a partition that this broker leads, or nil.
func (m *Manager) leaderTask(tp protocol.TopicPartition) *task {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.tasks[tp]; t != nil && t.leads {
		return t
	}
	return nil
}
