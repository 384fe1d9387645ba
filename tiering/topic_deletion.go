package tiering

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/tiering/catalog"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// In this file, a "request" is an entry in ZooKeeper which says that the remote segments of a deleted topic must be deleted.

const (
	// requestTimeout limits the storing of a request, because the controller's StopReplica waits meanwhile.
	requestTimeout = 10 * time.Second
	// A request is normally carried out by its owner, the broker that has made it. After takeOverAfter, other brokers work on it too.
	// They do so even if the owner seems alive, because a Kafka broker with the same id may have replaced it.
	takeOverAfter = 10 * time.Minute
	// deletionPoll is the first pause while this broker waits for the controller to remove a topic.
	deletionPoll = time.Second
)

// topicDeleter deletes the remote segments of deleted topics. A deleted topic has no leader, so the work is stored as a
// request in ZooKeeper. Several brokers may work on one request at a time.
//
// The work begins when the controller has removed the topic, and has two passes. The first deletes all segments. The second
// follows after lateUploadTime, and deletes the objects of uploads that the object store has completed since.
type topicDeleter struct {
	cfg          Config
	segmentStore *segmentStore
	warnings     *warnings
	wake         chan struct{}

	// Only the goroutine of the method run uses these.
	pending  map[protocol.TopicID]*pendingDeletion
	failures failures
}

type pendingDeletion struct {
	zkmeta.RemoteDeletion
	seenAt           time.Time // when this broker first read the request
	firstPassEndedAt time.Time
	failures         failures
}

func (p *pendingDeletion) firstPassIsDone() bool { return !p.firstPassEndedAt.IsZero() }

func newTopicDeleter(cfg Config, segments *segmentStore, w *warnings) *topicDeleter {
	d := &topicDeleter{cfg: cfg, segmentStore: segments, warnings: w, wake: make(chan struct{}, 1)}
	d.failures.init(w, slog.String("znode", zkmeta.RemoteDeletionsPath))
	return d
}

// request stores that a topic's remote segments must be deleted.
func (d *topicDeleter) request(ctx context.Context, topic string, id protocol.TopicID) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	partitions, err := d.partitionsOf(ctx, topic, id)
	if err != nil {
		return err
	}
	defer async.Signal(d.wake)
	return d.cfg.Deletions.Add(ctx, zkmeta.RemoteDeletion{ID: id, Topic: topic, Partitions: partitions, Broker: d.cfg.BrokerID})
}

// partitionsOf returns the number of a topic's partitions in ZooKeeper, or 0 if the topic is gone.
func (d *topicDeleter) partitionsOf(ctx context.Context, topic string, id protocol.TopicID) (int32, error) {
	found, err := d.cfg.Topics.Assignments(ctx, []string{topic}, nil) // nil: without a watch
	switch {
	case err != nil:
		return 0, err
	case errors.Is(found[0].Err, kerr.UnknownTopicOrPartition):
		return 0, nil
	case found[0].Err == nil && found[0].ID != id: // a new topic has the same name
		return 0, nil
	}
	return int32(len(found[0].Partitions)), found[0].Err
}

// run works on the requests until ctx ends.
func (d *topicDeleter) run(ctx context.Context) {
	for ctx.Err() == nil {
		pause := max(d.cfg.Settings().TaskInterval, deletionPoll)
		err := d.readRequests(ctx)
		if ctx.Err() == nil {
			d.failures.set(tierstatus.Delete, err) // nil ends a failure
		}
		for _, p := range d.pending {
			if !d.isResponsible(p) {
				continue
			}
			err := d.advance(ctx, p)
			if ctx.Err() != nil {
				return
			}
			p.failures.set(tierstatus.Delete, err)
			if err == nil && !p.firstPassIsDone() {
				// The controller has not removed the topic yet. A broker that is down can delay that for days, so poll ever less often:
				// after a quarter of the time waited so far.
				pause = min(pause, max(deletionPoll, time.Since(p.seenAt)/4))
			}
		}
		sleep(ctx, pause, d.wake)
	}
}

// readRequests replaces d.pending by the requests in ZooKeeper. A request that was read before keeps its progress. If List fails,
// the requests that it has not returned are dropped, and begin anew when they can be read again.
func (d *topicDeleter) readRequests(ctx context.Context) error {
	requests, err := d.cfg.Deletions.List(ctx)
	pending := make(map[protocol.TopicID]*pendingDeletion, len(requests))
	for _, r := range requests {
		p := d.pending[r.ID]
		if p == nil {
			p = &pendingDeletion{RemoteDeletion: r, seenAt: time.Now()}
			p.failures.init(d.warnings, slog.String("deletedTopic", r.Topic))
		}
		pending[r.ID] = p
	}
	d.pending = pending
	return err
}

// isResponsible reports whether this broker should work on a request. It should if it has made the request itself, or if the
// request's owner is down or takes too long. A broker that is missing from its own view of the cluster cannot tell who is down, and
// does nothing.
func (d *topicDeleter) isResponsible(p *pendingDeletion) bool {
	view := d.cfg.View.Snapshot()
	_, registered := view.Broker(d.cfg.BrokerID)
	_, ownerLives := view.Broker(p.Broker)
	return registered && (p.Broker == d.cfg.BrokerID || !ownerLives || time.Since(p.seenAt) >= takeOverAfter)
}

// advance does the next pass over a topic, if it is due. After the second pass, it removes the request.
func (d *topicDeleter) advance(ctx context.Context, p *pendingDeletion) error {
	if p.firstPassIsDone() && time.Since(p.firstPassEndedAt) < lateUploadTime {
		return nil
	}
	partitions, err := d.partitionsOf(ctx, p.Topic, p.ID)
	if err != nil {
		return err
	}
	if topicExists := partitions > 0; topicExists {
		return nil // wait: until the topic is gone, a leader can still upload, and an operator can still cancel the deletion
	}
	if err := d.deleteTopic(ctx, p.RemoteDeletion); err != nil {
		return err
	}
	if p.firstPassIsDone() { // this was the second pass
		return d.cfg.Deletions.Remove(ctx, p.ID)
	}
	p.firstPassEndedAt = time.Now()
	d.cfg.Logger.Info("deleted the remote segments of a deleted topic", "topic", p.Topic, "id", p.ID.String())
	return nil
}

// deleteTopic deletes the segments that the catalog lists, and then all other objects with the topic's id.
func (d *topicDeleter) deleteTopic(ctx context.Context, r zkmeta.RemoteDeletion) error {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallelDeletions)
	for i := int32(0); i < r.Partitions && groupCtx.Err() == nil; i++ {
		group.Go(func() error {
			tp := protocol.TopicPartition{Topic: r.Topic, Partition: i}
			return d.deletePartition(groupCtx, remote.Partition{TopicPartition: tp, TopicID: r.ID})
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return d.cfg.Store.DeleteTopic(ctx, r.Topic, r.ID)
}

func (d *topicDeleter) deletePartition(ctx context.Context, p remote.Partition) error {
	loading, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	table, err := d.cfg.Catalog.Sync(loading, p)
	if err != nil {
		return err
	}
	var noLateUploads lateUploads // they need not be tracked, because the second pass deletes them
	for segments := range slices.Chunk(table.Segments(), catalog.MaxRecords) {
		if err := d.segmentStore.delete(ctx, table, segments, noLateUploads); err != nil {
			return err
		}
	}
	return nil
}
