package mirror

import (
	"context"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/mirror/internal/copier"
)

const upkeepInterval = 2 * time.Second

// upkeep runs three periodic jobs for the mirror's partitions that this broker leads, until ctx ends.
//
//   - It stores in a topic's settings which partitions are diverged or stale, so that the next leader knows it too.
//   - It reloads the settings of topics in a transitional state: stopping or discarding. The controller may have ended that
//     state, and died before it notified the brokers.
//   - It notes which partitions have copied their lost records again (lost_tails.go).
func (m *Manager) upkeep(ctx context.Context, mirror string, c *copier.Copier, logger *slog.Logger) {
	limit := loglimit.Limit{Max: 1}
	// A pass is skipped if no event has happened since the last pass that found no work.
	eventsAtIdlePass := int64(-1) // -1 until there was such a pass
	ticker := time.NewTicker(upkeepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-c.Urgent(): // a partition waits until its state is stored
		case <-ctx.Done():
			return
		}
		// An event is the manager's update of a partition, or a change of a partition's state in the copier. Both counters only grow,
		// so an unchanged sum means that nothing has happened to any partition.
		events := m.updates.Load() + c.Changes()
		if events == eventsAtIdlePass {
			continue
		}
		transitional, newStopReasons := m.upkeepWork(mirror)
		hasLostTails, err := m.removeLostTails(ctx, mirror)
		if err != nil && ctx.Err() == nil && limit.Allow() {
			logger.Warn("cannot store which partitions have their lost records again; it will be tried again", "err", err)
		}
		if len(transitional)+len(newStopReasons) == 0 && !hasLostTails {
			eventsAtIdlePass = events
		}
		for topic := range transitional {
			m.cfg.Reload(topic)
		}
		for topic, partitions := range newStopReasons {
			// ConfigureMirrored edits the settings only if the topic is still in the state Following, in which it is copied.
			err := m.cfg.Topics.ConfigureMirrored(ctx, topic, mirrorconfig.Following, func(values map[string]string) error {
				mirrorconfig.TopicOf(values).WithStopped(partitions).WriteTo(values)
				return nil
			})
			if err != nil && ctx.Err() == nil && limit.Allow() {
				logger.Warn("cannot store which partitions have stopped; it will be tried again", "topic", topic, "err", err)
			}
		}
	}
}

// upkeepWork returns the work for one pass. transitional has the topics that are stopping or discarding. newStopReasons has, by
// topic and partition, the reasons that differ from the stored ones: "diverged", "stale", or "" if the partition is copied again.
func (m *Manager) upkeepWork(mirror string) (transitional map[string]bool, newStopReasons map[string]map[int32]string) {
	transitional = map[string]bool{}
	newStopReasons = map[string]map[int32]string{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for topic, leaders := range m.leaders {
		for partition, l := range leaders {
			log, err := l.leadership.Log()
			if err != nil {
				continue // this broker no longer leads the partition
			}
			cfg := log.Config()
			state := log.MirrorState()
			switch {
			case cfg.Mirror != mirror: // skip it: m.leaders also has the partitions of other mirrors
			case state.IsStopping(), state.IsDiscarding():
				transitional[topic] = true
			case state == mirrorconfig.Following && l.stopReason(cfg) != cfg.MirrorStopped[partition]:
				if newStopReasons[topic] == nil {
					newStopReasons[topic] = map[int32]string{}
				}
				newStopReasons[topic][partition] = l.stopReason(cfg)
			}
		}
	}
	return transitional, newStopReasons
}
