package controller

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// term is the time during which this broker is the controller, from one election to the
// next. Its own methods start it, pass on events, and handle brokers and replicas that come and
// go. Its parts (writer, elector and so on) do the rest. Each part has its own state, and has
// fields for the other parts that it uses. No part refers to the term.
//
// The term and all parts belong to the loop. Their methods return an error only if the term must end.
type term struct {
	*shared
	cancel context.CancelFunc
	active *atomic.Pointer[activeTerm] // what other goroutines can read of this term; see publish

	writer   stateWriter // changes partition states in ZooKeeper
	elector  elector
	creator  creator    // gives new partitions their first state
	isrs     isrChanger // makes the ISR changes that leaders request
	mover    mover
	topics   topicReader
	deleter  deleter
	repairer linkRepairer // changes leaders and ISRs that depend on a broken link
	tasks    scheduler    // interleaves the long tasks of these parts
}

// shared is what all parts of a term use. The fields are set once.
type shared struct {
	st *state

	cfg           Config
	logger        *slog.Logger
	counts        *counts
	inbox         *inbox
	sender        peer.Sender
	watch         watches
	registrations *zkmeta.BrokerList

	claim  zkmeta.Claim
	zk     *zkmeta.Client // bound to the claim's session
	rules  *dynconfig.TopicRules
	fenced *zkmeta.Fenced
	ctx    context.Context
	wg     sync.WaitGroup // the outboxes' goroutines and the log end queries
}

// newTerm returns a term that knows nothing of the cluster yet. Each part refers only to parts
// that are built before it.
func newTerm(l *loop, claim zkmeta.Claim) *term {
	ctx, cancel := context.WithCancel(l.scope.ctx)
	s := &shared{
		st:            newState(),
		cfg:           l.cfg,
		logger:        l.logger,
		counts:        &l.c.counts,
		inbox:         l.c.inbox,
		sender:        l.c.sender,
		watch:         l.watch,
		registrations: l.registrations,
		claim:         claim,
		zk:            l.zk.InSession(claim.Session),
		fenced:        l.zk.Fenced(claim),
		ctx:           ctx,
	}
	s.rules = dynconfig.NewTopicRules(s.zk.Configs, l.cfg.Settings)
	t := &term{shared: s, cancel: cancel, active: &l.c.active}
	t.writer = stateWriter{shared: s}
	t.elector = elector{shared: s, writer: &t.writer, queries: map[protocol.TopicPartition]bool{}}
	t.creator = creator{shared: s, elector: &t.elector}
	t.isrs = isrChanger{shared: s}
	t.mover = mover{shared: s, writer: &t.writer, creator: &t.creator, nextStepDone: make(chan struct{})}
	t.topics = topicReader{shared: s, creator: &t.creator, list: s.zk.Topics.NewList(), unreadable: map[string]bool{}}
	t.deleter = deleter{
		shared: s, writer: &t.writer, mover: &t.mover, topics: &t.topics,
		requests: s.zk.Topics.NewDeletionRequestList(), due: map[*deletion]bool{},
	}
	t.repairer = linkRepairer{shared: s, writer: &t.writer}
	// "Znode requests" are the reassignments that tools before Kafka 2.4 write to ZooKeeper.
	t.tasks = scheduler{inbox: s.inbox, creator: &t.creator, znodeRequests: &t.mover.znodeRequests, tasks: []task{
		{due: func() bool { return len(t.isrs.waiting) > 0 }, doPart: t.isrs.changeISRs},
		{due: func() bool { return len(t.mover.znodeRequests.queue) > 0 }, doPart: t.mover.startZnodeRequests},
		{due: func() bool { return s.st.dueMoves.len() > 0 }, doPart: t.mover.continueMoves},
		{due: func() bool { return len(t.mover.topicsToWrite) > 0 }, doPart: t.mover.writeZnodes},
		{due: func() bool { return len(t.elector.imbalanced) > 0 }, doPart: t.elector.continueRebalance},
		{due: func() bool { return t.topics.unwatched.len() > 0 }, doPart: t.topics.watchNext},
	}}
	return t
}

func (t *term) end() {
	if t.elector.rebalanceTimer != nil {
		t.elector.rebalanceTimer.Stop()
	}
	t.cancel()
	t.wg.Wait()
}

// handle processes events. Brokers come before topics, and topics before their deletions,
// because each step needs the state that the steps before have read.
func (t *term) handle(e events) error {
	begin := time.Now()
	t.isrs.waiting = append(t.isrs.waiting, e.alterPartitions...)
	steps := []struct {
		due bool
		do  func() error
	}{
		{len(e.configs) > 0, func() error { return t.writer.configsChanged(e.configs) }},
		{e.brokers, t.readBrokers},
		{e.links, t.readLinks},
		{e.topics, t.topics.readTopics},
		{len(e.topicData) > 0, func() error { return t.topics.readAssignmentsUnlessOwnWrite(e.topicData) }},
		{e.deletions, t.deleter.startRequested},
		{e.preferred, t.elector.electPreferredFromZnode},
		{e.reassignments, t.mover.readZnodeRequests},
		{e.logDirs, t.readLogDirEvents},
		{e.isrChanges, t.isrs.readISRChanges},
		{len(e.responses) > 0, func() error { return t.handleResponses(e.responses) }},
		{len(e.requests) > 0, func() error { return t.handleRequests(e.requests) }},
		{e.retryElections, t.electLeaderless},
		{len(e.logEnds) > 0, func() error { return t.elector.electMostComplete(e.logEnds) }},
		{e.rebalance, t.elector.rebalance},
		{len(e.topicsToWrite) > 0, func() error { t.mover.queueAfterPause(e.topicsToWrite); return nil }},
		{true, func() error { return t.tasks.doNextPart(begin) }},
		{true, t.repairer.repair},
		{true, t.replaceBacklogs}, // bounds the updates that wait for slow brokers
	}
	for _, step := range steps {
		if step.due {
			if err := step.do(); err != nil {
				return err
			}
		}
	}
	// A preferred replica can become able to lead in two ways: it returns to its ISR, or its broker registers again without having
	// left the ISR.
	if e.brokers || t.st.wantsRebalanceSoon {
		t.elector.rebalanceSoon()
	}
	t.tasks.schedule()
	return t.mover.writeZnodeRequests() // removes finished reassignments from /admin/reassign_partitions
}

func (t *term) publish() {
	epochs := make(map[int32]int64, len(t.st.brokers))
	for id, b := range t.st.brokers {
		epochs[id] = b.Epoch
	}
	t.active.Store(&activeTerm{claim: t.claim, ctx: t.ctx, epochs: epochs})
}
