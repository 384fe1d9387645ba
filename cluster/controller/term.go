package controller

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/twmb/franz-go/pkg/kerr"
)

// term is the time during which this broker is the controller, from one election to the
// next. It holds the claim that fences its writes, the cluster state, and the outboxes. It
// belongs to the loop's goroutine. Methods return an error only if the term must end.
type term struct {
	c      *Controller
	cfg    Config
	logger *slog.Logger
	watch  watches
	claim  zkmeta.Claim
	zk     *zkmeta.Client // bound to the claim's session
	fenced *zkmeta.Fenced
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup // the outboxes' goroutines and the log end queries

	st        *state
	brokers   *brokerSet
	topicList *zkmeta.TopicList
	// rebalanceTimer triggers the next check for leaders that should move back to preferred
	// replicas. It is nil if auto.leader.rebalance.enable is false.
	rebalanceTimer *time.Timer
	// newPartitions wait for their first leader, in order. deferred already have one, but
	// belong to the same topic as the first of newPartitions. Their state goes out with the
	// rest of the topic, because brokers must not learn of a part of a topic.
	newPartitions, deferred []*partition
	// logEndQueries holds the partitions whose live replicas are asked for their log end
	// offsets before an unclean election. During such an election mostComplete holds the
	// live replica with the most records.
	logEndQueries map[protocol.TopicPartition]queryState
	mostComplete  map[protocol.TopicPartition]int32
	oldTools      oldRequests
	isrLog        isrLog
	// ending holds topics whose znodes are written next, because moves of their partitions end.
	ending []*topic
	// ownTopics holds topics whose znodes are read later, because this controller has written them.
	ownTopics map[string]bool
	// imbalanced holds partitions whose preferred replicas are to become leaders.
	imbalanced []*partition
	// waitingISRs holds leaders' requests for ISR changes that have no response yet.
	waitingISRs []*alterPartitionRequest
	paces       paces
	postponed   bool // the last step left no time for long tasks
	created     bool // the last task created partitions
	turn        int  // the next of longTasks
	restUntil   time.Time
	// movesContinued is closed, and replaced, after each step of moves.
	movesContinued chan struct{}
	// retryRestored is set if a restored partition lacks responses. restoredWait has the brokers that
	// restored partitions wait for, as they were last logged.
	retryRestored bool
	restoredWait  string
	// unreadable holds the topics whose znode cannot be parsed. They are ignored, and
	// reported once.
	unreadable map[string]bool
}

// beginTerm reads the cluster's state and starts the term, in the same order as Kafka's
// controller. It returns the term also with an error.
func beginTerm(l *loop, claim zkmeta.Claim) (*term, error) {
	t := &term{
		c: l.c, cfg: l.cfg, logger: l.logger, watch: l.watch,
		claim: claim, zk: l.zk.InSession(claim.Session), fenced: l.zk.Fenced(claim),
		st: newState(), unreadable: map[string]bool{},
		logEndQueries:  map[protocol.TopicPartition]queryState{},
		movesContinued: make(chan struct{}),
	}
	t.ctx, t.cancel = context.WithCancel(l.scope.ctx)
	for _, step := range []func() error{
		t.setUpFeatures,
		t.dropNotifications,
		t.load,
		t.listDeletions,
		t.startOutboxes,
		t.startReplicas,
		t.readOldRequests,
		t.resumeDeletions,
		t.electPreferred,
	} {
		if err := step(); err != nil {
			return t, err
		}
	}
	t.rebalanceAfter(firstRebalance)
	t.scheduleTasks()
	return t, nil
}

// end stops the term's goroutines and waits for them.
func (t *term) end() {
	if t.rebalanceTimer != nil {
		t.rebalanceTimer.Stop()
	}
	t.cancel()
	t.wg.Wait()
}

// handle processes events. Brokers come before topics, and topics before their deletions,
// because each step needs the state that the steps before have read.
func (t *term) handle(e events) error {
	begin := time.Now()
	t.waitingISRs = append(t.waitingISRs, e.alterPartitions...)
	for _, step := range []struct {
		due bool
		do  func() error
	}{
		{e.brokers, t.readBrokers},
		{e.topics, t.readTopics},
		{len(e.topicData) > 0, func() error { return t.readForeignAssignments(e.topicData) }},
		{e.deletions, t.readDeletions},
		{e.preferred, t.electPreferred},
		{e.reassignments, t.readOldRequests},
		{e.logDirs, t.readLogDirEvents},
		{e.isrChanges, t.readISRChanges},
		{len(e.responses) > 0, func() error { return t.handleResponses(e.responses) }},
		{len(e.requests) > 0, func() error { return t.handleRequests(e.requests) }},
		{e.unclean, t.electLeaderless},
		{len(e.logEnds) > 0, func() error { return t.electMostComplete(e.logEnds) }},
		{e.rebalance, t.rebalance},
		{len(e.ending) > 0, func() error { t.resumeEnding(e.ending); return nil }},
		{true, func() error { return t.continueTasks(begin) }},
	} {
		if step.due {
			if err := step.do(); err != nil {
				return err
			}
		}
	}
	t.scheduleTasks()
	return t.writeOldRequests()
}

// setUpFeatures enables the versioning of finalized features in the /feature znode
// (KIP-584). It does not change finalized features that exist: a cluster on ZooKeeper has
// none, and a broker that does not know one of them would stop.
func (t *term) setUpFeatures() error {
	f, _, exists, err := t.zk.Cluster.Feature(t.ctx, nil)
	var malformed *zkmeta.MalformedError
	switch {
	case errors.As(err, &malformed):
		t.logger.Error("cannot parse the /feature znode; it stays as it is", "err", err)
		return nil
	case err != nil:
		return err
	case exists && f.Enabled && f.Version == 2:
		return nil
	case len(f.Features) > 0:
		t.logger.Warn("the /feature znode has an older format and finalized features; it stays as it is", "features", f.Features)
		return nil
	}
	_, err = t.zk.Cluster.SetFeature(t.ctx, zkmeta.Feature{Version: 2, Enabled: true})
	return err
}

// load reads brokers, topics and partition states, and arms the watches.
func (t *term) load() error {
	live, err := t.listBrokers()
	if err != nil {
		return err
	}
	for _, b := range live {
		t.st.brokers[b.ID] = &broker{LiveBroker: b, offline: map[protocol.TopicPartition]bool{}}
	}
	t.topicList = t.zk.Topics.NewList()
	all, err := t.topicList.Next(t.ctx, t.watch.topics)
	if err != nil {
		return err
	}
	added, err := t.addTopics(all.Created)
	if err != nil {
		return err
	}
	tps := make([]protocol.TopicPartition, len(added))
	for i, p := range added {
		tps[i] = p.TopicPartition
	}
	entries, err := t.zk.Topics.PartitionStates(t.ctx, tps)
	if err != nil {
		return err
	}
	for i, e := range entries {
		switch {
		case e.Err == nil:
			t.st.setState(added[i], e.State, e.ZkVersion)
			added[i].leaderStatus, added[i].mzxid = leaderUnconfirmed, e.Mzxid
		case errors.Is(e.Err, kerr.UnknownTopicOrPartition): // the partition is new
		default:
			t.logger.Error("cannot parse a partition's state in ZooKeeper; this controller ignores the partition", "partition", e.TopicPartition, "err", e.Err)
			t.st.excludeFromElections(added[i], statusUnreadable)
		}
	}
	return nil
}

// startOutboxes starts the outbox of each broker, with the live brokers as its first
// update, and publishes the term to other goroutines.
func (t *term) startOutboxes() error {
	for _, b := range t.st.brokers {
		t.startOutbox(b, false)
	}
	t.updateLiveBrokers()
	return nil
}

// startReplicas elects missing leaders and sends every live broker the state of all
// partitions. Then it removes offline replicas from the ISRs.
//
// The elections come first, so that the first updates already contain their results. The
// outboxes send nothing before they have all partitions. A broker that has just started may
// not have received its partitions yet, and needs all of them in one request.
func (t *term) startReplicas() error {
	offline := func(id int32, tp protocol.TopicPartition) bool { return !t.st.onlineOrShuttingDown(id, tp) }
	affected, err := t.replaceOfflineLeaders(offline)
	if err != nil {
		return err
	}
	var b brokerUpdates
	for _, p := range t.st.selectPartitions(func(p *partition) bool { return p.stored && p.status != statusDeleting }) {
		b.addLeaderAndISR(t.st, p, p.assignment.Replicas, false)
	}
	b.enqueue(t.st)
	for _, b := range t.st.brokers {
		b.sendInitialUpdates()
	}
	return t.removeFromISRs(affected, offline)
}

// publish updates what other goroutines can read of this term.
func (t *term) publish() {
	epochs := make(map[int32]int64, len(t.st.brokers))
	for id, b := range t.st.brokers {
		epochs[id] = b.Epoch
	}
	t.c.active.Store(&activeTerm{claim: t.claim, ctx: t.ctx, epochs: epochs})
}
