package mirror

import (
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/copier"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/replica"
)

// With "gracchus mirror follow", topics that already exist in this cluster become copies, for example to reverse the direction
// after a fail-over. This file has the reports that the command asks the brokers for. Making a report changes nothing.

// Candidates reports which existing topics of this cluster can begin to follow a mirror. Only the controller's broker lists
// topics. Any other broker only checks that it can reach the source.
func (m *Manager) Candidates(ctx context.Context, mirror string) mirrorstatus.Candidates {
	running := m.active(mirror)
	if running == nil {
		return mirrorstatus.Candidates{Error: errUnknownMirror.Error()}
	}
	client := &source.Client{Config: m.cfg.source(mirror, running.clusterID)}
	defer client.Close()
	if _, isController := m.cfg.Controller.Active(); !isController {
		_, err := client.Metadata(ctx, []string{}) // asks for no topic
		return mirrorstatus.Candidates{Error: errorText(err)}
	}
	metadata, sourceErr := client.Metadata(ctx, nil) // nil asks for all topics
	localTopics, localErr := m.cfg.describeTopics(ctx, nil)
	if sourceErr != nil {
		return mirrorstatus.Candidates{Error: sourceErr.Error()}
	}
	if localErr != nil {
		return mirrorstatus.Candidates{Error: localErr.Error()}
	}
	// Keep the source's topics that exist here too, are not internal topics of the brokers or of tools, and are not copied yet.
	maps.DeleteFunc(metadata.Topics, func(name string, t source.Topic) bool {
		local, exists := localTopics[name]
		alreadyCopy := local.Settings[mirrorconfig.TopicMirror] == mirror && mirrorconfig.StateOf(local.Settings).IsCopy()
		isClustersOwn := mirrorconfig.IsSystemName(name) && local.ID != t.ID // each cluster has its own topic of that name
		return !exists || m.cfg.isReserved(name, t) || isClustersOwn || alreadyCopy
	})
	acls, err := client.ACLs(ctx)
	// The ACLs are needed only to see which topics are fenced. If the source has no authorizer, or refuses to show its ACLs, only
	// an operator can change that. The report then goes on, although acls is empty. A temporary error fails the report.
	isTemporary := err != nil && !source.StateOf(err).NeedsOperator()
	if isTemporary {
		return mirrorstatus.Candidates{Error: err.Error()}
	}
	all := map[string]mirrorstatus.Candidate{}
	starts := client.Starts(ctx, metadata) // the log start offsets
	for name, settings := range client.Settings(ctx, slices.Collect(maps.Keys(metadata.Topics))) {
		if acls.Fences(name) { // "mirror promote --fence" has closed the source's topic for producers with an ACL
			settings.State = mirrorconfig.Fenced
		}
		if !settings.Relay { // the source's relay topics are no candidates
			original := compare.Original{Topic: metadata.Topics[name], Settings: settings}
			all[name] = compare.Candidate(original, localTopics[name], starts[name])
		}
	}
	return mirrorstatus.Candidates{Topics: all}
}

// Forks reports on this broker's replicas of the partitions that the topic settings list as diverged. For a partition that this
// broker leads, it searches the fork. The log cleaner is paused for diverged partitions, so compaction does not change the
// result.
func (m *Manager) Forks(ctx context.Context, mirror string) []mirrorstatus.Fork {
	all := []mirrorstatus.Fork{}
	running := m.active(mirror)
	if running == nil {
		return all
	}
	var led []replica.Leadership
	for p := range m.cfg.Replicas.All() {
		tp := p.TopicPartition()
		log, err := p.Log()
		if err != nil { // the replica has no usable log to report on
			continue
		}
		diverged := log.Config().Mirror == mirror && log.Config().MirrorStopped[tp.Partition] == string(mirrorstatus.Diverged)
		if !diverged {
			continue
		}
		if l, leads := p.Leadership(); leads {
			led = append(led, l)
		} else {
			// Another broker leads the partition, and searches the fork. This replica reports only up to which offset its log may
			// have been compacted. The command does not truncate below that offset, because a key could lose its last remaining
			// record.
			all = append(all, copier.ReplicaFork(log))
		}
	}
	for _, fork := range copier.FindForks(ctx, m.cfg.source(mirror, running.clusterID), led) {
		if p, exists := m.cfg.View.Snapshot().Partition(protocol.TopicPartition{Topic: fork.Topic, Partition: fork.Partition}); exists {
			fork.Replicas = p.Replicas
			all = append(all, fork)
		}
	}
	return all
}
