// Package broker builds a broker from its components, starts them in a fixed order, and stops them in the opposite order.
//
// A single broker is a cluster of one. It registers in ZooKeeper, is elected controller, writes the states of partitions, and
// sends itself LeaderAndIsr and UpdateMetadata requests. Therefore a laptop and a large cluster run the same code. If no
// ZooKeeper is configured, the broker runs one in its own process, and uses it through the same client.
//
// Znodes, requests between brokers and log files are those of Kafka 3.9. A broker can therefore take over the log directories
// of a Kafka broker and hand them back, and Kafka's and ZooKeeper's tools work.
//
// Other programs can rely on the names that the example shows: [HostEnv], [New], [Broker.Start], [Broker.Stop], [Broker.Info] and
// the field Endpoints of [Info]. They can pass an [Env] on. Its fields and all other names may change in any release.
//
// The type parts holds the components. Its methods in the files start_*.go are the steps of the start, and parts.go has their
// order. The steps often use these fields:
//
//   - cfg is the configuration at the start, and settings the current one. configs applies its changes.
//   - sizes derives limits from the host's memory and processors. budgets monitors how much of each limit is in use.
//   - view is the cluster's metadata, as the controller has sent it. peers connects to the other brokers.
//   - failover probes the other brokers, and evicts a failed one.
//   - review protects records after a restore from a backup, whose metadata may be older than the logs, until the operator decides.
//
// Package replica defines the roles of a broker.
package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/lifecycle"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// init limits how many batches are decompressed at the same time, to the number of processors minus one (at least 1). The
// limit is global, because all brokers of a process share its processors.
func init() {
	const unknownHeapBytes = 0 // Run sets the limit again when it knows the heap
	record.SetDecompressors(sizing.Of(unknownHeapBytes, sysmon.Processors()).SpareCores())
}

// Broker is a broker. One goroutine calls Start and Stop, once each.
type Broker struct {
	lifecycle lifecycle.Runner
	parts     *parts
}

// New checks the settings and the environment. It starts and opens nothing.
func New(settings *config.Settings, env Env) (*Broker, error) {
	if err := env.Validate(); err != nil {
		return nil, err
	}
	b := &Broker{parts: newParts(settings, env)}
	b.lifecycle = lifecycle.Runner{
		Logger: b.parts.logger,
		Phases: b.parts.phases(),
		Health: b.parts.health,
		// Reports whether a disk hangs. store is nil until the log directories are open.
		Hangs: func() bool { return b.parts.store != nil && b.parts.store.Directories.Hangs() },
	}
	return b, nil
}

// Start starts the broker. It returns when the broker serves clients. If it fails or ctx ends,
// everything that was started has been stopped again.
func (b *Broker) Start(ctx context.Context) error {
	began := time.Now()
	if err := b.lifecycle.Start(ctx); err != nil {
		return fmt.Errorf("the broker cannot start: %w", err)
	}
	b.parts.logReady(time.Since(began))
	return nil
}

// Stop completes outstanding requests, then stops every component. When it returns without an error,
// all goroutines have ended.
func (b *Broker) Stop(ctx context.Context) error {
	if err := b.lifecycle.Stop(ctx); err != nil {
		return fmt.Errorf("the broker did not stop cleanly: %w", err)
	}
	return nil
}

// Failed returns a channel that receives an error if the broker cannot continue, for example when
// its last log directory has failed. The caller then stops the broker.
func (b *Broker) Failed() <-chan error { return b.parts.health.Failed() }
