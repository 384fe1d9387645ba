package topics

import (
	"maps"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/config/internaltopic"
)

// Internal says how an internal topic, such as __consumer_offsets, is created.
type Internal struct {
	Partitions        int32
	ReplicationFactor int16
	// Configs are stored as overrides of the topic, so later changes of the broker's settings do not
	// affect existing data.
	Configs map[string]string
}

// autoCreateRequest returns the request for a topic that is created automatically.
func (m *Manager) autoCreateRequest(name string) CreateRequest {
	cfg := m.settings.Broker()
	req := CreateRequest{Name: name, Partitions: cfg.Topics.NumPartitions, ReplicationFactor: cfg.Topics.DefaultReplicationFactor}
	if m.cfg.Internal == nil {
		return req
	}
	if internal, ok := m.cfg.Internal(cfg, name); ok {
		internal = m.fitToCluster(name, internal)
		req.Partitions = internal.Partitions
		req.ReplicationFactor = internal.ReplicationFactor
		for _, setting := range slices.Sorted(maps.Keys(internal.Configs)) {
			req.Configs = append(req.Configs, ConfigOp{Name: setting, Value: new(internal.Configs[setting])})
		}
	}
	return req
}

// fitToCluster raises the replicas of an internal topic, and its min.insync.replicas, to what the running brokers allow. The
// defaults of this broker may be those for a single one. A value that the operator has set stays.
func (m *Manager) fitToCluster(name string, t Internal) Internal {
	choices := internaltopic.Choices{}
	for _, property := range m.settings.DescribeBroker() {
		if !property.IsDefault {
			choices.Add(property.Name, property.Value)
		}
	}
	replicas, _ := choices.Replicas(name, len(liveBrokers(m.view.Snapshot())))
	t.ReplicationFactor = max(t.ReplicationFactor, int16(replicas))
	// After an error, the topic has no value of its own, and inherits the setting.
	configured, err := strconv.Atoi(t.Configs[internaltopic.MinInSyncSetting])
	if err != nil {
		return t
	}
	minInSync, _ := choices.MinInSync(name, int(t.ReplicationFactor))
	t.Configs = maps.Clone(t.Configs)
	t.Configs[internaltopic.MinInSyncSetting] = strconv.Itoa(max(configured, minInSync))
	return t
}
