package controller

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file decides which topics allow unclean elections. Two things count: the topic's unclean.leader.election.enable, and the
// RestoreGuard (Config.Restore). After a restore from a backup, the guard forbids unclean elections for topics whose setting may
// be outdated.

// RetryElections makes the controller try again to elect leaders for partitions that wait for an in-sync replica. It
// must be called after unclean election was allowed, for a topic or by default, and after the RestoreGuard has changed. It
// returns at once, and does nothing if this broker is not the controller.
func (c *Controller) RetryElections() {
	if c.activeTerm() != nil { // a later controller reads the configuration itself
		c.inbox.put(func(e *events) { e.retryElections = true })
	}
}

// logUnclean writes a warning about an unclean election. replicaLogs has, by broker, the log ends that the election has asked for.
// If it has that of the new leader, the warning names this offset, because the records from there on are lost.
func (e *elector) logUnclean(p *partition, replicaLogs map[int32]logend.Log) {
	if !e.uncleanLines.Allow() {
		return
	}
	absent := lists.Filter(p.assignment.Replicas, func(id int32) bool { return e.st.deadOrDirFailed(id, p.TopicPartition) })
	attrs := []any{"partition", p.TopicPartition.String(), "leader", p.state.Leader, "absent", absent}
	if log, asked := replicaLogs[p.state.Leader]; asked {
		attrs = append(attrs, "from", log.End.Offset)
	}
	e.logger.Warn("an unclean election gives up the records that only absent replicas have", attrs...)
}

func (s *state) needsUncleanElection(p *partition) bool {
	isLive := s.onlineReplica(p)
	return !slices.ContainsFunc(p.state.ISR, isLive) && slices.ContainsFunc(p.assignment.Replicas, isLive)
}

// uncleanAllowedByTopic returns, by topic, whether the election of these partitions may be unclean. It reads the
// configuration only of topics that need an unclean election. The other topics are missing from the result.
func (e *elector) uncleanAllowedByTopic(why election.Kind, partitions []*partition) (map[string]bool, error) {
	if why != election.LeaderOffline { // the setting applies only to partitions without a live leader
		return nil, nil
	}
	topics := map[string]bool{}
	for _, p := range partitions {
		if e.st.needsUncleanElection(p) {
			topics[p.Topic] = true
		}
	}
	return e.uncleanAllowed(topics)
}

func (e *elector) uncleanAllowed(topics map[string]bool) (map[string]bool, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	if e.cfg.Restore != nil { // an unclean election cannot be undone, so the guard must be up to date
		if err := e.cfg.Restore.Refresh(e.ctx); err != nil {
			return nil, err
		}
	}
	var entities []zkmeta.ConfigEntity
	for name := range topics {
		entities = append(entities, zkmeta.TopicConfig(name))
	}
	configs, err := e.zk.Configs.GetAll(e.ctx, entities)
	if err != nil {
		return nil, fmt.Errorf("reading whether unclean election is allowed: %w", err)
	}
	allowed := map[string]bool{}
	for _, c := range configs {
		if c.Err != nil {
			e.logger.Error("cannot read a topic's configuration; the topic gets no unclean election", "topic", c.Entity.Name(), "err", c.Err)
			continue
		}
		isOnHold := e.cfg.Restore != nil && e.cfg.Restore.IsOnHold(c.Entity.Name())
		allowed[c.Entity.Name()] = e.cfg.Settings.Topic(c.Values).UncleanLeaderElection && !isOnHold
	}
	return allowed, nil
}
