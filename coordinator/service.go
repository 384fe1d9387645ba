package coordinator

import (
	"context"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// Service is what a broker needs of every coordinator.
//
// Runtime implements Service, and each coordinator gets these methods by embedding its Runtime as a Service.
type Service interface {
	Start(ctx context.Context) error
	Stop()

	// RoleChanged is called when this broker's role in a partition changes, for example when it becomes the leader.
	RoleChanged(RoleChange)
	// MetadataChanged is called when topics or partitions were created or deleted.
	MetadataChanged(MetadataChange)
	// MarkerWritten is called when a transaction marker is in a partition of the internal topic, and cannot be lost.
	MarkerWritten(partition int32, m Marker)

	// PartitionFor returns the partition of the internal topic to which a key belongs, for FindCoordinator requests.
	PartitionFor(ctx context.Context, key string) (int32, error)
	// AwaitLoaded waits until the partitions that this broker leads now are loaded, or ctx ends.
	AwaitLoaded(ctx context.Context)

	// Budgets returns how much of its limits the coordinator uses. The limit on memory gets the name memoryName.
	Budgets(memoryName string) []budget.Usage
}
