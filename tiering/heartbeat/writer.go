package heartbeat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/url"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
)

const (
	// writeLimit is the timeout of a regular write.
	writeLimit = 15 * time.Second
	// stopLimit is how long the last heartbeat may delay the stop of a broker.
	stopLimit = time.Second
)

// The values of Beat.Stopped.
const brokerRuns, brokerHasStopped = false, true

// Config is what a Writer needs.
type Config struct {
	Bucket    bucket.Bucket
	KeyPrefix string
	Cluster   string
	Broker    int32
	Interval  time.Duration           // the Writer keeps it between 1 and 30 seconds
	Topics    func() map[string]int32 // returns the partition counts of this broker's tiered topics, by topic id
	Logger    *slog.Logger
}

// Writer refreshes the heartbeat of one broker.
//
// The Writer is the first user of the store, so its warning tells the operator early about a wrong address or wrong credentials.
type Writer struct {
	cfg     Config
	running async.Group
	failing bool // the last write has failed; the goroutine owns it until Stop
}

// NewWriter returns a writer that has not started.
func NewWriter(cfg Config) *Writer {
	cfg.Interval = min(max(cfg.Interval, minInterval), maxInterval)
	return &Writer{cfg: cfg}
}

// Start writes heartbeats in the background.
func (w *Writer) Start() {
	w.running.Go(func(ctx context.Context) {
		w.refresh(ctx)
		async.Every(ctx, w.cfg.Interval, func(time.Time) { w.refresh(ctx) })
	})
}

// Stop ends the heartbeats, and notes in the last one that the broker has stopped.
func (w *Writer) Stop(ctx context.Context) error {
	if err := w.running.StopWithin(ctx); err != nil {
		return fmt.Errorf("stop the heartbeat in the remote store: %w", err)
	}
	if !w.failing { // do not delay the stop for a store that does not work
		// A failure only delays a restore, which then has to watch the heartbeat for a while to see that it no longer changes.
		_ = w.write(ctx, brokerHasStopped, stopLimit)
	}
	return nil
}

// refresh writes a heartbeat. It logs only when writes begin to fail, and when they work again.
func (w *Writer) refresh(ctx context.Context) {
	err := w.write(ctx, brokerRuns, writeLimit)
	switch {
	case ctx.Err() != nil: // Stop has interrupted the write, so its result says nothing about the store
		return
	case err != nil && !w.failing:
		w.cfg.Logger.Warn("cannot write to the remote store; check its address, the credentials and their permissions",
			"store", w.cfg.Bucket.String(), "err", err)
	case err == nil && w.failing:
		w.cfg.Logger.Info("the remote store accepts writes again", "store", w.cfg.Bucket.String())
	}
	w.failing = err != nil
}

func (w *Writer) write(ctx context.Context, stopped bool, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	data, err := json.Marshal(Beat{
		Version:     version,
		Cluster:     w.cfg.Cluster,
		Broker:      w.cfg.Broker,
		IntervalMS:  w.cfg.Interval.Milliseconds(),
		TimestampMS: time.Now().UnixMilli(),
		Stopped:     stopped,
		Partitions:  w.cfg.Topics(),
	})
	if err != nil {
		return err
	}
	key := fmt.Sprintf("%s%s%s/%d%s", w.cfg.KeyPrefix, Folder, url.PathEscape(w.cfg.Cluster), w.cfg.Broker, suffix)
	return w.cfg.Bucket.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
}
