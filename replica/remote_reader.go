package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// RemoteReader reads the records below a log's local start offset. It is a *reader.Reader of package tiering.
type RemoteReader interface {
	// Read returns whole batches of one segment, and never waits. If they are not in memory, it starts to load them, and
	// returns ErrDownloading or the error of the last attempt. After either error, it calls log.Wake when the caller should read again.
	Read(log RemoteLog, req RemoteRead) (RemoteResult, error)
	// ReadAndWait is Read, but waits for the load.
	ReadAndWait(ctx context.Context, log RemoteLog, req RemoteRead) (RemoteResult, error)
	// OffsetForTimestamp finds the first record at or after a timestamp. It searches the offsets in [from, log.LocalStart).
	OffsetForTimestamp(ctx context.Context, log RemoteLog, timestamp, from int64) (ListedOffset, error)
	// FetchWait returns remote.fetch.max.wait.ms.
	FetchWait() time.Duration
	// CountExpiredFetch counts a fetch that has waited in vain.
	CountExpiredFetch()
}

// RemoteLog is what a RemoteReader knows of a log, at one moment.
type RemoteLog struct {
	Partition  remote.Partition
	Lineage    remote.Lineage // the log's leader epochs and end offset, which show which remote segments belong to it
	LocalStart int64
	Wake       func() // lets the waiting fetches read again; it does not block
}

// RemoteRead asks for batches, as commitlog.Reader.ReadRecords does. TieredLog takes it for local records too.
type RemoteRead struct {
	Offset, UpTo  int64 // UpTo is the first offset that must not be returned
	MaxBytes      int32
	MinOne        bool // return the first batch even if it exceeds MaxBytes
	ReadCommitted bool
	WithoutGaps   bool // see ReadRequest
	// Partial means that the caller might use only the first batch, and ask for the others again.
	Partial bool
}

// RemoteResult is the result of a RemoteRead.
type RemoteResult struct {
	Range commitlog.Range // the caller releases it
	// Next is above every offset in the range. For a read from the local log, it is only an upper bound. If the range is empty,
	// the log has no records between the requested offset and Next.
	Next    int64
	Aborted []commitlog.AbortedTxn // with ReadCommitted
	// AbortedFrom, if not 0, means that Aborted may be incomplete. The local log must be searched from this offset on.
	AbortedFrom int64
	AtLastGap   bool // the range is empty, because no record lies between Offset and UpTo
}

var (
	// ErrNotLoaded is wrapped by every error that tiered storage causes. Clients retry when they get its error code.
	ErrNotLoaded = fmt.Errorf("the records are in tiered storage: %w", kerr.ReplicaNotAvailable)
	// ErrDownloading means that the records must first be downloaded from tiered storage. The download may be running or not yet
	// begun, but has not failed.
	ErrDownloading = fmt.Errorf("the download has not ended: %w", ErrNotLoaded)

	errTieringOff = fmt.Errorf("remote.log.storage.system.enable is false on this broker: %w", ErrNotLoaded)
)

// notLoaded makes an error of the RemoteReader wrap ErrNotLoaded. It keeps only the text of err (%v), because a Kafka
// error code inside err could make a client skip records.
func notLoaded(err error) error {
	if err == nil || errors.Is(err, ErrNotLoaded) {
		return err
	}
	return fmt.Errorf("%v: %w", err, ErrNotLoaded)
}
