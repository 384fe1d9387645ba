package cleaner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/yield"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// alwaysAllowedDecompressed is a size to which every batch may decompress, even if the topic's own limit is lower. The
// broker that accepted the batch may have had no limit.
const alwaysAllowedDecompressed = 128 << 20

// errPolicyChanged means that cleanup.policy no longer includes compact. The pass ends, so that
// no more records are removed.
var errPolicyChanged = errors.New("the topic is no longer compacted")

// minChunk is the smallest number of bytes that is read at once.
const minChunk = 4096

// pass is one compaction of one log.
//
// First the pass reads the dirty part, [firstDirty, limit), and finds the newest offset of each key, until the memory for keys
// is full. Then it copies all segments from the beginning of the log to the offset that it has reached. It leaves out each
// record whose key has a newer record. The new segments replace the old ones.
type pass struct {
	candidate
	cfg    *config.Topic
	limits config.Cleaner
	rate   *budget.Rate
	work   yield.Work
	now    time.Time

	// keys has the newest offset of each key. It covers the dirty part up to the offset keys.last, which keys.extendTo raises.
	keys        *keyMap
	batchFilter record.Compactor // decodes batches, and encodes them again without some records
	out         []byte           // batches that wait to be written
	unthrottled int              // bytes since the last call of the throttle

	stats Stats
}

// Stats describes one compaction of a log.
type Stats struct {
	From, To                 int64 // offsets of the part that was dirty
	BytesRead, BytesRetained int64 // without indexes
	RecordsRead              int64
	RecordsRetained          int64
	Segments, Replaced       int  // number of segments read, and of segments replaced
	KeysFull                 bool // it has ended early, because the memory for keys was full
	Took                     time.Duration
}

func (s Stats) attrs() []any {
	return []any{
		slog.Int64("from", s.From), slog.Int64("to", s.To),
		slog.Int64("bytes", s.BytesRead), slog.Int64("bytes left", s.BytesRetained),
		slog.Int64("records", s.RecordsRead), slog.Int64("records left", s.RecordsRetained),
		slog.Int("segments", s.Segments), slog.Int("replaced", s.Replaced), slog.Duration("took", s.Took.Round(time.Millisecond)),
	}
}

func newPass(c candidate, limits config.Cleaner, rate *budget.Rate, now time.Time) *pass {
	return &pass{candidate: c, cfg: c.log.Config(), limits: limits, rate: rate, now: now}
}

// run compacts the log. The optional callback beforeReplace is called once the log is durable, and before any segment is replaced.
// If ctx ends, run returns early, and the segments that it has finished stay.
//
// Four errors may go away: errPolicyChanged, commitlog.ErrCompactionObsolete, commitlog.ErrDamaged and kerr.KafkaStorageError.
// Any other error means that the log's content cannot be compacted.
func (p *pass) run(ctx context.Context, beforeReplace func(*commitlog.Log) error) (Stats, error) {
	startedAt := time.Now()
	compaction, err := p.log.Compactor.Begin()
	if err != nil {
		return p.stats, err
	}
	if beforeReplace != nil {
		if err := beforeReplace(p.log); err != nil {
			return p.stats, err
		}
	}
	if err := p.buildKeyMap(ctx); err != nil {
		return p.stats, err
	}
	end := p.keys.last + 1
	sealed := p.log.Sealed()
	groups, err := group(sealed, end, p.cfg)
	if err != nil {
		return p.stats, err
	}
	legacyHorizon, err := p.legacyHorizon(sealed)
	if err != nil {
		return p.stats, err
	}
	txns := newTransactions()
	producers := lastBatches(compaction.Producers) // these batches must stay: a restart rebuilds the producers' states from them
	for _, g := range groups {
		c := copier{pass: p, txns: txns, producers: producers, legacyHorizon: legacyHorizon}
		if err := c.run(ctx, compaction, g); err != nil {
			return p.stats, err
		}
	}
	if err := compaction.Done(end); err != nil {
		return p.stats, err
	}
	p.stats.From = p.firstDirty
	p.stats.To = end
	p.stats.Took = time.Since(startedAt)
	return p.stats, nil
}

// maxDecompressedSize returns the size to which a batch may decompress. The batch's own size counts too, because the
// topic's max.message.bytes may have been higher when the batch was written.
func (p *pass) maxDecompressedSize(b record.Batch) int {
	return max(record.MaxDecompressed(p.cfg.MaxMessageBytes), record.MaxDecompressed(int32(len(b))), alwaysAllowedDecompressed)
}

// eachBatch calls visit for each batch of a segment, with the batch's last offset, until visit returns false or an error.
// It begins at the first batch that ends at or after offset.
func (p *pass) eachBatch(
	ctx context.Context, s commitlog.Sealed, offset int64, visit func(b record.Batch, last int64) (more bool, err error),
) error {
	r, err := s.Open(offset, p.chunkBytes())
	if err != nil {
		return err
	}
	defer r.Close()
	for {
		b, last, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("segment %d: %w", s.BaseOffset, err)
		}
		if err := p.account(ctx, len(b)); err != nil {
			return err
		}
		if more, err := visit(b, last); err != nil || !more {
			return err
		}
	}
}

// chunkBytes returns how many bytes are read or written at once. Each thread gets an equal share of IOBytes, and divides it
// between its two buffers, for reading and for writing.
func (p *pass) chunkBytes() int {
	return max(p.limits.IOBytes/max(p.limits.Threads, 1)/2, minChunk)
}

// account tells the throttle how many bytes were read or written, and yields the processor to requests. After
// each chunk it checks whether the topic is still compacted.
func (p *pass) account(ctx context.Context, bytes int) error {
	p.work.Yield()
	p.unthrottled += bytes
	if p.unthrottled >= p.chunkBytes() {
		throttle(ctx, p.rate, p.unthrottled, p.limits.BytesPerSecond)
		p.unthrottled = 0
		if !p.log.Config().Compact {
			return errPolicyChanged
		}
	}
	return ctx.Err()
}

// legacyHorizon is for tombstones of the old message formats, which have no field for a delete horizon. Such a tombstone can be
// removed if its segment was last written before the returned time. That time is the modification time of the newest clean
// segment, minus delete.retention.ms. Without a clean segment it is zero, so all tombstones stay.
func (p *pass) legacyHorizon(sealed []commitlog.Sealed) (time.Time, error) {
	cleanSegments := slices.IndexFunc(sealed, func(s commitlog.Sealed) bool { return s.BaseOffset >= p.firstDirty })
	if cleanSegments < 0 {
		cleanSegments = len(sealed)
	}
	if cleanSegments == 0 {
		return time.Time{}, nil
	}
	modified, err := sealed[cleanSegments-1].Modified()
	return modified.Add(-config.Milliseconds(p.cfg.DeleteRetentionMS)), err
}
