// Package catalog reads and writes the topic __remote_log_metadata, which lists the segments in tiered storage.
//
// The catalog is a client of that topic, so the topic's leaders may be Kafka brokers. All records about one tiered partition are in
// one partition of the topic, its "metadata partition". The catalog begins to fetch a metadata partition when a caller first needs
// it. From the records it builds one table of segments for each tiered partition. Write does not change a table directly. It
// produces records, and waits until the catalog has read them back. That way all brokers apply the records in the same order.
// Package cluster defines the view.
package catalog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

const (
	// MaxRecords is the number of records that one Write may have.
	MaxRecords = 200

	writeTimeout = 10 * time.Second
	minBackoff   = 20 * time.Millisecond
	maxBackoff   = time.Second
)

// ErrUnavailable is wrapped by every error of Table, Sync and Write.
var ErrUnavailable = errors.New(remoteconfig.MetadataTopicName + " is not available")

// Config holds the dependencies and settings of a Catalog.
type Config struct {
	View  *cluster.View
	Peers peer.Sender
	// Topic returns the topic's id and its number of partitions, as ZooKeeper has them. It creates the topic if it
	// is missing. tiered is the tiered partition that needs the topic.
	Topic func(ctx context.Context, tiered protocol.TopicPartition) (id protocol.TopicID, partitions int32, err error)
	// Produce makes one attempt to write a batch, and waits for the in-sync replicas.
	Produce func(ctx context.Context, to protocol.TopicPartition, batch []byte) error
	// ReadTimeout is how long Write waits until the catalog has read the records.
	ReadTimeout time.Duration
	Logger      *slog.Logger
}

// Catalog has the tables of remote segments. It is safe for concurrent use.
//
// A partition gets a new table if the topic loses records or is created again. So callers ask for the table each time they
// need it, and do not store it.
type Catalog struct {
	cfg      Config
	topics   *topicFinder
	consumer *consumer
}

// New returns a Catalog. It needs no start, and sends nothing until somebody asks for a table.
func New(cfg Config) *Catalog {
	topics := newTopicFinder(cfg)
	return &Catalog{cfg: cfg, topics: topics, consumer: newConsumer(cfg, topics)}
}

// Stop ends the fetches.
func (c *Catalog) Stop(ctx context.Context) error { return c.consumer.tasks.StopWithin(ctx) }

// Loaded returns a tiered partition's table without waiting. It returns nil if the catalog has not yet read the metadata
// partition to its end even once.
func (c *Catalog) Loaded(p remote.Partition) *remote.Table {
	topic := c.topics.current()
	if topic == nil {
		return nil
	}
	m := topic.partitions[topic.indexOf(p)].Load() // nil if nobody has needed this metadata partition yet
	if m == nil || !m.loaded.Load() {
		return nil
	}
	return m.table(p)
}

// Table is like Loaded, but loads the table if necessary. It returns a loaded table even if the context has ended.
func (c *Catalog) Table(ctx context.Context, p remote.Partition) (*remote.Table, error) {
	if table := c.Loaded(p); table != nil {
		return table, nil
	}
	return c.Sync(ctx, p)
}

// Sync waits until a partition's table has all records that are committed now, and returns the table. It tries until ctx ends.
func (c *Catalog) Sync(ctx context.Context, p remote.Partition) (table *remote.Table, err error) {
	err = c.retry(ctx, p, func(m *metadataPartition) error {
		end, err := c.consumer.listOffset(ctx, m, latest)
		if err != nil {
			return err
		}
		if err := m.await(ctx, end); err != nil {
			return err
		}
		m.loaded.Store(true)
		table = m.table(p)
		return nil
	})
	return table, err
}

// Write writes records that are all about the same tiered partition, and returns when that partition's table has them. After an
// error, the records may have been written all the same.
func (c *Catalog) Write(ctx context.Context, records ...remote.Record) error {
	if len(records) == 0 {
		return nil
	}
	p := *records[0].Partition
	if err := c.produce(ctx, p, records); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.ReadTimeout)
	defer cancel()
	_, err := c.Sync(ctx, p)
	return err
}

// produce appends records to the topic, with retries. It needs no producer id, because a table ignores a repeated record.
func (c *Catalog) produce(ctx context.Context, p remote.Partition, records []remote.Record) error {
	builder := record.NewBuilder()
	now := time.Now().UnixMilli()
	for _, r := range records {
		builder.Append(now, nil, r.Encode()) // without a key
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return c.retry(ctx, p, func(m *metadataPartition) error {
		batch, err := builder.Build() // each attempt gets new bytes, because a connection may still read those of the last one
		if err != nil {
			return err
		}
		return c.cfg.Produce(ctx, m.tp, batch)
	})
}

// retry calls attempt with the metadata partition of p, until it succeeds or ctx ends.
func (c *Catalog) retry(ctx context.Context, p remote.Partition, attempt func(*metadataPartition) error) error {
	var cause error
	for failures := 1; ctx.Err() == nil; failures++ {
		err := c.try(ctx, p, attempt)
		if err == nil {
			return nil
		}
		if cause == nil || ctx.Err() == nil { // an earlier error says more than the end of ctx
			cause = err
		}
		_ = async.Sleep(ctx, backoff.Policy{First: minBackoff, Max: maxBackoff}.After(failures)) // the loop checks ctx
	}
	if cause == nil {
		cause = ctx.Err()
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, cause)
}

// try finds the metadata partition of p, makes sure that it is being fetched, and calls attempt once.
func (c *Catalog) try(ctx context.Context, p remote.Partition, attempt func(*metadataPartition) error) error {
	t, err := c.topics.find(ctx, p.TopicPartition)
	if err != nil {
		return err
	}
	m := c.consumer.follow(t, t.indexOf(p))
	if err := attempt(m); err != nil {
		return fmt.Errorf("partition %d: %w", m.tp.Partition, err)
	}
	return nil
}
