package copier

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/replica"
)

const (
	// refreshInterval is the time between two metadata requests for the source's leaders of all partitions.
	refreshInterval = 10 * time.Second
	// gatherTime lets partitions that arrive one by one share their requests.
	gatherTime = 20 * time.Millisecond
)

// Copier copies the partitions of one mirror from the source cluster. It hands each partition to the fetcher for its leader there.
// After any error the fetcher gives the partition back, and the Copier assigns it again after a pause. It is safe for concurrent use.
type Copier struct {
	*Limits
	source   source.Config
	logger   *slog.Logger
	logLimit loglimit.Limit
	wake     chan struct{} // tells Run that c.waiting has new partitions
	changes  atomic.Int64  // see Changes

	ownRetention atomic.Bool   // see SetOwnRetention
	wakeVerifier chan struct{} // signalled when a partition may have missed a tombstone or a marker
	urgent       chan struct{} // see Urgent

	mu       sync.Mutex
	all      []*Partition
	waiting  []*Partition // those without a fetcher
	fetchers map[route]*fetcher
}

// New returns a copier without partitions.
func New(from source.Config, limits *Limits, logger *slog.Logger) *Copier {
	return &Copier{
		Limits:       limits,
		source:       from,
		logger:       logger,
		wake:         make(chan struct{}, 1),
		fetchers:     map[route]*fetcher{},
		wakeVerifier: make(chan struct{}, 1),
		urgent:       make(chan struct{}, 1),
	}
}

// Add begins to copy a partition. It returns at once.
func (c *Copier) Add(l replica.Leadership) *Partition {
	p := &Partition{
		name:       l.Partition().TopicPartition(),
		id:         l.Partition().TopicID(),
		leadership: l,
		copier:     c,
		progress:   progress{state: mirrorstatus.Starting, sourceEnd: -1, firstEnd: -1, beganAt: time.Now()},
	}
	if log, err := l.Log(); err == nil {
		// The log was empty when the mirror created the topic, so it needs no tombstone that was written before that time.
		p.upToDateAt = time.UnixMilli(log.Config().MirrorCreatedMS)
		// Take over the stop mark that an earlier leader has stored in the topic's settings.
		switch mirrorstatus.State(log.Config().MirrorStopped[p.name.Partition]) {
		case mirrorstatus.Diverged:
			p.divergedErr = divergedAt("an earlier leader has found that the logs differ")
		case mirrorstatus.Stale: // the log may lack a tombstone or a marker, so verify it again
			p.doubt.inherit(time.Now())
			defer async.Signal(c.wakeVerifier) // deferred, so that the verifier finds p in c.all
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, p)
	c.waiting = append(c.waiting, p)
	async.Signal(c.wake)
	return p
}

// SetOwnRetention sets whether the partitions keep the records that the source deletes.
func (c *Copier) SetOwnRetention(own bool) { c.ownRetention.Store(own) }

// Changes returns a number that grows whenever a partition has changed its state.
func (c *Copier) Changes() int64 { return c.changes.Load() }

// Urgent returns a channel that is signalled when the result of [Partition.StopMark] must be stored in a topic's settings at once.
// A partition that may have missed a tombstone appends nothing until its stop mark is stored.
func (c *Copier) Urgent() <-chan struct{} { return c.urgent }

func (c *Copier) signalUrgent() {
	c.changes.Add(1)
	async.Signal(c.urgent)
}

// Run assigns the waiting partitions to fetchers until ctx ends. Then it waits for the goroutines that it has started.
func (c *Copier) Run(ctx context.Context) {
	var goroutines sync.WaitGroup
	defer goroutines.Wait()
	goroutines.Go(func() { async.Every(ctx, watchInterval, c.watch) })
	client := &source.Client{Config: c.source}
	defer client.Close()
	goroutines.Go(func() { c.verifyAll(ctx) })
	refresh := time.NewTicker(refreshInterval)
	defer refresh.Stop()
	for async.Sleep(ctx, gatherTime) == nil {
		due, next := c.takeDue()
		for _, f := range c.assign(ctx, client, due) {
			goroutines.Go(func() { f.run(ctx) })
		}
		select {
		case <-refresh.C:
			c.refresh(ctx, client)
		case <-time.After(time.Until(next)):
		case <-c.wake:
		case <-ctx.Done():
		}
	}
}

// refresh reads the source's metadata. It stores in each partition the source's leader epoch, and whether the source has
// replaced the topic by a new one of the same name. Fetch responses do not always show these changes, so a fetcher checks the
// stored values. refresh also logs how many messages logLimit has suppressed.
func (c *Copier) refresh(ctx context.Context, client *source.Client) {
	if n := c.logLimit.Suppressed(); n > 0 {
		c.logger.Info("more partitions have changed their state; see gracchus mirror describe", "changes", n)
	}
	all := c.partitions()
	c.mu.Lock()
	fetching := len(c.fetchers) > 0
	c.mu.Unlock()
	if !fetching || len(all) == 0 { // only fetchers check the stored values
		return
	}
	metadata, err := client.Metadata(ctx, topicsOf(all))
	if err != nil {
		return // the fetchers report their own errors
	}
	for _, p := range all {
		leader, err := metadata.Leader(p.name, p.id)
		if err == nil {
			p.newestEpoch.Store(leader.Epoch)
		}
		p.replaced.Store(source.StateOf(err) == mirrorstatus.SourceReplaced)
	}
}

// partitions returns the partitions that are not closed, and forgets the others.
func (c *Copier) partitions() []*Partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = slices.DeleteFunc(c.all, func(p *Partition) bool { return p.closed.Load() })
	return slices.Clone(c.all)
}

func topicsOf(partitions []*Partition) (names []string) {
	for _, p := range partitions {
		names = append(names, p.name.Topic)
	}
	return names
}
