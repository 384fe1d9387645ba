package mirror

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// upkeepInterval is how soon a topic's settings show that a partition has diverged.
const upkeepInterval = 2 * time.Second

// upkeep keeps the settings of a mirror's topics in step with the partitions that this broker leads, until ctx ends.
func (m *Manager) upkeep(ctx context.Context, mirror string, logger *slog.Logger) {
	limit := loglimit.Limit{Max: 1}
	async.Every(ctx, upkeepInterval, func(time.Time) {
		stopping, diverged := m.unsettled(mirror)
		for topic := range stopping {
			m.cfg.Reload(topic) // a controller may have died after it promoted the topic, and before it notified the brokers
		}
		for topic, partitions := range diverged {
			err := m.cfg.Topics.ConfigureMirrored(ctx, topic, mirrorconfig.Following, func(values map[string]string) { mirrorconfig.SetDiverged(values, partitions) })
			if err != nil && ctx.Err() == nil && limit.Allow() {
				logger.Warn("cannot store which partitions have diverged; it will be tried again", "topic", topic, "err", err)
			}
		}
	})
}

// unsettled returns the topics that are stopping, and the partitions whose divergence differs from the stored one.
func (m *Manager) unsettled(mirror string) (stopping map[string]bool, diverged map[string]map[int32]bool) {
	stopping, diverged = map[string]bool{}, map[string]map[int32]bool{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for topic, leaders := range m.leaders {
		for partition, l := range leaders {
			log, err := l.leadership.Log()
			if err != nil {
				continue
			}
			switch cfg := log.Config(); {
			case cfg.Mirror != mirror:
			case cfg.MirrorState == mirrorconfig.Stopping:
				stopping[topic] = true
			case cfg.MirrorState == mirrorconfig.Following && l.copy != nil:
				state, stored := l.copy.State(), slices.Contains(cfg.MirrorDiverged, partition)
				if state == mirrorstatus.Diverged && !stored || state == mirrorstatus.Following && stored {
					if diverged[topic] == nil {
						diverged[topic] = map[int32]bool{}
					}
					diverged[topic][partition] = !stored
				}
			}
		}
	}
	return stopping, diverged
}
