package mirror

import (
	"context"

	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
)

// These interfaces list what mirrors use of the largest parts of a broker. With the types themselves, this package would compile
// their generic code again.

// Controller is implemented by *controller.Controller.
type Controller interface {
	Active() (epoch int32, active bool)
	RaiseLeaderEpochs(ctx context.Context, epochs map[protocol.TopicPartition]int32) error
}

// Groups is implemented by *group.Coordinator.
type Groups interface {
	Copied(id string) (group.Copied, error)
	CopiedGroups() map[int32][]string
	FetchOffsets(dst []group.CommittedOffset, id string, partitions []protocol.TopicPartition) ([]group.CommittedOffset, error)
	FetchAllOffsets(dst []group.CommittedOffset, id string) ([]group.CommittedOffset, error)
	WriteCopies(ctx context.Context, id string, changes []group.CopyChange) error
	WriteCopiedSettings(ctx context.Context, id, mirror string, s *group.CopiedSettings) error
}

// Queues is implemented by *group.Shares.
type Queues interface {
	Partitions(id string) ([]group.ShareOffset, error)
	Summaries(ctx context.Context, id string, partitions []group.ShareOffset) ([]group.ShareSummary, error)
	AlterOffsets(ctx context.Context, id string, offsets []group.ShareOffset) error
}

// ShareState is implemented by *state.Coordinator.
type ShareState interface {
	DeleteOrphans(ctx context.Context)
	Topics() (loaded []int32, ids map[protocol.TopicID]bool)
}
