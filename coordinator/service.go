package coordinator

import (
	"context"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// Service is what a broker needs of every coordinator, whatever its keys and requests are. Runtime
// implements it, and a coordinator embeds its runtime as a Service.
type Service interface {
	Start(ctx context.Context) error
	Stop()

	// The broker calls these when something has happened.
	RoleChanged(RoleChange)
	MetadataChanged(MetadataChange)
	MarkerWritten(partition int32, m Marker)

	// FindCoordinator needs these.
	PartitionFor(ctx context.Context, key string) (int32, error)
	AwaitLoaded(ctx context.Context)

	Budgets(memoryName string) []budget.Usage
}
