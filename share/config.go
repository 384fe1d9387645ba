package share

import (
	"context"
	"log/slog"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/state"
)

// Config has the settings and dependencies of a Manager.
type Config struct {
	BrokerID      int32
	MaxSessions   int
	MemoryBytes   int64 // limits the memory of sessions and share-partitions
	MaxClaims     int   // how many members other brokers can claim here at a time; see SendClaim
	Decoders      int   // how many batches are read and decoded at a time
	LetterWriters int   // how many share-partitions hold dead letters in memory at a time
	Settings      groupconfig.Lookup
	View          *cluster.View
	Replicas      *replica.Replicas
	Store         Store
	// GroupsWith returns the groups whose own settings meet a condition.
	GroupsWith func(func(*groupconfig.Queue) bool) []string
	// DescribeGroups asks the coordinators of groups: [GroupClient.Describe].
	DescribeGroups func(ctx context.Context, groups []string) (map[string]sharestatus.Group, error)
	// SendClaim sends a claim to brokers, and returns the result of each: [GroupClient.Claim].
	SendClaim func(ctx context.Context, brokers []int32, group string, c sharestatus.Claim) map[int32]report.Result[sharestatus.Claimed]
	// CheckHold returns an error if no group may get the records of a topic yet, after a restore from a backup. Optional.
	CheckHold func(ctx context.Context, topic string) error
	// PrepareLetters checks, or creates, the dead letter topic for records that come from the topic named source.
	PrepareLetters func(ctx context.Context, topic, source string) error
	// Produce writes a batch to a partition and its in-sync replicas. retry says that the last attempt has failed.
	Produce func(ctx context.Context, to protocol.TopicPartition, batch []byte, retry bool) error
	Logger  *slog.Logger
}

// Store keeps the state of share-partitions at the share coordinators. *state.Client implements it. Check is a Write that writes
// nothing, and only tests the epochs. If either reports full, the stored state should not grow, so the leader must deliver no
// new records.
type Store interface {
	Read(key state.Key, leaderEpoch int32, done func(state.State, error))
	Write(key state.Key, u state.Update, done func(full bool, err error))
	Check(key state.Key, stateEpoch, leaderEpoch int32, done func(full bool, err error))
	ReadSummary(key state.Key, done func(state.Summary, error))
	Replace(key state.Key, stateEpoch int32, startOffset int64, done func(error))
}

// isComplete reports whether all required fields are set.
func (cfg *Config) isComplete() bool {
	hasParts := cfg.View != nil && cfg.Replicas != nil && cfg.Store != nil && cfg.Logger != nil
	hasGroups := cfg.Settings != nil && cfg.GroupsWith != nil && cfg.DescribeGroups != nil && cfg.SendClaim != nil
	hasDeadLetters := cfg.PrepareLetters != nil && cfg.Produce != nil
	hasLimits := cfg.MemoryBytes > 0 && cfg.Decoders > 0 && cfg.LetterWriters > 0
	return hasParts && hasGroups && hasDeadLetters && hasLimits
}
