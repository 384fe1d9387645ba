package losses

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// countPause is the least time between two counts. After a power failure, all brokers change all pages at about the same time.
const countPause = 2 * time.Second

// Counter counts the reports for the metrics, so that a scrape does not wait for ZooKeeper. It is safe for concurrent use.
type Counter struct {
	store   *Store
	wake    chan struct{}
	running async.Group

	newPage  *session.Watch
	watches  [zkmeta.LossPages]*session.Watch
	outdated [zkmeta.LossPages]atomic.Bool // the pages that must be read again

	mu      sync.Mutex // guards the next two fields
	counts  [zkmeta.LossPages]count
	isKnown bool
}

// count counts reports, and the certain and possible losses in them. A merged report stands for several losses.
type count struct{ reports, certain, possible int }

// NewCounter returns a Counter that must get the events of the session (OnSession).
func NewCounter(store *Store) *Counter {
	c := &Counter{store: store, wake: make(chan struct{}, 1)}
	c.newPage = session.NewWatch(func(session.WatchEvent) { async.Signal(c.wake) })
	for number := range c.watches {
		c.watches[number] = session.NewWatch(func(session.WatchEvent) {
			c.outdated[number].Store(true)
			async.Signal(c.wake)
		})
	}
	return c
}

// Start begins to count in the background.
func (c *Counter) Start(context.Context) error {
	c.countAll()
	c.running.Go(c.run)
	return nil
}

// Stop ends the background work.
func (c *Counter) Stop(ctx context.Context) error { return c.running.StopWithin(ctx) }

// OnSession counts again when a session has ended, and its watches with it.
func (c *Counter) OnSession(e session.Event) {
	if e.Kind == session.Expired {
		c.countAll()
	}
}

func (c *Counter) countAll() {
	for number := range c.outdated {
		c.outdated[number].Store(true)
	}
	async.Signal(c.wake)
}

func (c *Counter) run(ctx context.Context) {
	for async.Wait(ctx, c.wake) == nil {
		if err := c.countOutdated(ctx); err != nil && ctx.Err() == nil {
			c.store.logger.Debug("cannot count the reports of losses; trying again", "err", err)
			c.countAll()
		}
		if async.Sleep(ctx, countPause) != nil {
			return
		}
	}
}

// countOutdated reads the pages that have changed. A page that does not exist has no watch, so it stays outdated.
func (c *Counter) countOutdated(ctx context.Context) error {
	numbers, err := c.store.zk.Existing(ctx, c.newPage)
	if err != nil {
		return err
	}
	c.mu.Lock()
	before := c.counts
	c.mu.Unlock()
	var counts [zkmeta.LossPages]count
	for _, number := range numbers {
		if !c.outdated[number].Swap(false) {
			counts[number] = before[number]
			continue
		}
		page, err := c.store.zk.Read(ctx, number, c.watches[number])
		if err != nil {
			return err
		}
		for _, l := range reportsOf(page) {
			all, certain := l.Count()
			counts[number].reports++
			counts[number].certain += certain
			counts[number].possible += all - certain
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts = counts
	c.isKnown = true
	return nil
}

func (c *Counter) total() (sum count, isKnown bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, page := range c.counts {
		sum.reports += page.reports
		sum.certain += page.certain
		sum.possible += page.possible
	}
	return sum, c.isKnown
}

// Reports returns about how long the result of Store.List is.
func (c *Counter) Reports() int {
	sum, _ := c.total()
	return sum.reports
}

// WriteMetrics writes nothing before the first count, because a 0 would end an alert.
func (c *Counter) WriteMetrics(w *metrics.Writer) {
	sum, isKnown := c.total()
	if !isKnown {
		return
	}
	w.Family("gracchus_unacknowledged_losses", metrics.GaugeKind,
		"Losses of records in the whole cluster that no operator has acknowledged. Each broker reports the same number.")
	w.Int(int64(sum.certain), "certainty", "certain")
	w.Int(int64(sum.possible), "certainty", "possible")
}
