package configs

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/replica"
)

// strays are topics that have logs here and are not in ZooKeeper, because they were created after a backup
// that was restored, or deleted by hand. gracchus restore --from-logs can bring them back, so they keep all
// of their records.
type strays struct {
	mu     sync.Mutex
	topics map[string]bool
}

func (s *strays) add(topic string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.topics == nil {
		s.topics = map[string]bool{}
	}
	s.topics[topic] = true
}

func (s *strays) has(topic string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.topics[topic]
}

func (s *strays) remove(topic string) (found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found = s.topics[topic]
	delete(s.topics, topic)
	return found
}

// warn names the stray topics in the log, because their records take disk space.
func (s *strays) warn(logger *slog.Logger) {
	const most = 10
	s.mu.Lock()
	defer s.mu.Unlock()
	if names := slices.Sorted(maps.Keys(s.topics)); len(names) > 0 {
		logger.Warn("the log directories have topics that ZooKeeper does not know; their records stay: "+
			"bring the topics back with gracchus restore --from-logs, or remove their directories while the broker is stopped",
			"count", len(names), "topics", strings.Join(names[:min(len(names), most)], ","))
	}
}

// strayConfig returns the configuration with which the logs of a stray topic are opened. Its own settings may be lost, so this one
// keeps all records. own is what ZooKeeper still has of the settings.
func (a *Applier) strayConfig(own dynconfig.Overrides) *config.Topic {
	cfg := a.cfg.Settings.Topic(KeepEverything())
	cfg.RemoteStorage = own.Tiered
	suspendRetention(cfg) // KeepEverything does not cover the local retention of a tiered topic
	return cfg
}

// KeepEverything returns the configuration for a topic whose own configuration is lost. With the defaults, retention would
// delete its records.
func KeepEverything() map[string]string {
	return map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
}

// RoleChanged is called when this broker's role in a partition changes, such as to leader or follower. Roles come from the
// controller, so the topic is in ZooKeeper now. If it was a stray, its logs get the topic's own configuration.
func (a *Applier) RoleChanged(e replica.RoleEvent) {
	if wasStray := a.strays.remove(e.Partition.Topic); wasStray {
		a.watcher.Reload(e.Partition.Topic)
	}
}
