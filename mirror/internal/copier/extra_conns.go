package copier

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
)

// This file has the connections over which a fetcher reads ahead (read_ahead.go). They connect and fetch in goroutines of their
// own, which touch no partition. The fetcher's goroutine calls all methods.

const extraConnections = 4

// extraConns are a fetcher's further connections to its broker of the source.
type extraConns struct {
	rangeMemory int64 // the memory of each connection, and so the largest range
	usedAt      time.Time

	opening chan struct{} // closed when the attempt to connect has ended
	openErr error
	all     [extraConnections]*source.Conn
	busy    map[*source.Conn]bool // the connections with a range that is not yet appended

	ctx        context.Context // ends with close
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
}

// openExtraConns begins to connect, and returns at once. topic is any topic of the mirror.
func (c *Copier) openExtraConns(ctx context.Context, address, topic string, rangeMemory int64) *extraConns {
	e := &extraConns{rangeMemory: rangeMemory, usedAt: time.Now(), opening: make(chan struct{}), busy: map[*source.Conn]bool{}}
	e.ctx, e.cancel = context.WithCancel(ctx)
	var attempts errgroup.Group
	for i := range e.all {
		attempts.Go(func() error {
			var pacer pacing.Pacer
			conn, err := c.source.Connect(e.ctx, address, func(bytes int) { c.giveWay(e.ctx, &pacer, bytes) })
			if err != nil {
				return err
			}
			e.all[i] = conn
			_, err = conn.Metadata(e.ctx, []string{topic}) // fails if the address now belongs to another cluster
			return err
		})
	}
	e.goroutines.Go(func() {
		e.openErr = attempts.Wait()
		close(e.opening)
	})
	return e
}

// state reports whether all connections are open, or why they never will be.
func (e *extraConns) state() (isOpen bool, _ error) {
	if !async.IsClosed(e.opening) {
		return false, nil
	}
	return e.openErr == nil, e.openErr
}

func (e *extraConns) close() {
	e.cancel()
	e.goroutines.Wait()
	for _, conn := range e.all {
		if conn != nil {
			conn.Close()
		}
	}
}

// free returns a connection without a range, or nil. It chooses the preferred one if that is free.
func (e *extraConns) free(preferred *source.Conn) *source.Conn {
	if preferred != nil && !e.busy[preferred] {
		return preferred
	}
	for _, conn := range e.all {
		if !e.busy[conn] {
			return conn
		}
	}
	return nil
}

// rangeFetch is the fetch of one range.
type rangeFetch struct {
	conn   *source.Conn
	offset int64
	bytes  int64         // the size that the request asks for
	done   chan struct{} // closed when the fields below are set

	part     *kmsg.FetchResponseTopicPartition // the response; its records are valid until extraConns.release
	throttle time.Duration
	took     time.Duration
	err      error
}

// fetch begins to fetch a range over a free connection, and returns at once.
func (e *extraConns) fetch(conn *source.Conn, p *Partition, offset, bytes int64) *rangeFetch {
	e.busy[conn] = true
	r := &rangeFetch{conn: conn, offset: offset, bytes: bytes, done: make(chan struct{})}
	req := rangeRequest(p, offset, int32(bytes))
	e.goroutines.Go(func() {
		defer close(r.done)
		began := time.Now()
		resp, err := conn.Fetch(e.ctx, req)
		if err != nil {
			r.err = err
			return
		}
		r.took = time.Since(began)
		r.throttle = throttleOf(resp)
		r.part, r.err = onlyPart(req, resp)
	})
	return r
}

// release frees the connection of a range that is done.
func (e *extraConns) release(r *rangeFetch) {
	delete(e.busy, r.conn)
	e.usedAt = time.Now()
}

func rangeRequest(p *Partition, offset int64, bytes int32) *kmsg.FetchRequest {
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition = p.name.Partition
	q.CurrentLeaderEpoch = p.sourceEpoch
	q.FetchOffset = offset
	q.PartitionMaxBytes = bytes
	req := kmsg.NewPtrFetchRequest()
	req.SessionEpoch = -1 // no fetch session
	req.MinBytes = 1
	req.MaxBytes = bytes
	req.MaxWaitMillis = int32(maxWait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: p.name.Topic, TopicID: p.id, Partitions: []kmsg.FetchRequestTopicPartition{q}}}
	return req
}

var errEmptyRange = errors.New("the source has sent no records")

// onlyPart returns the partition that a range's request has asked for. The response must name the topic by its id.
func onlyPart(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) (*kmsg.FetchResponseTopicPartition, error) {
	if err := source.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return nil, errEmptyRange
	}
	asked := req.Topics[0]
	part := &resp.Topics[0].Partitions[0]
	if resp.Topics[0].TopicID != asked.TopicID || part.Partition != asked.Partitions[0].Partition {
		return nil, errors.New("the source's response does not name the partition and the id of its topic")
	}
	if err := source.ErrorForCode(part.ErrorCode); err != nil {
		return nil, err
	}
	if len(part.RecordBatches) == 0 {
		return nil, errEmptyRange
	}
	return part, nil
}
