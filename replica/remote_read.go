package replica

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// TieredLog reads a log, wherever its records are. Those between the log start offset and the local start offset are only in
// tiered storage.
type TieredLog struct {
	partition *Partition
	log       *commitlog.Log
}

// Tiered returns a reader for the partition's log, which the caller has from Partition.Log.
func (p *Partition) Tiered(log *commitlog.Log) TieredLog { return TieredLog{p, log} }

// Read reads batches, and never waits for tiered storage. Errors are those of commitlog.Reader.Read, but wrap
// ErrNotLoaded instead of commitlog.ErrRemote. The partition's watchers are then notified when to read again.
func (t TieredLog) Read(req RemoteRead) (RemoteResult, error) { return t.read(req, RemoteReader.Read) }

// ReadAndWait is Read, but waits for tiered storage.
func (t TieredLog) ReadAndWait(ctx context.Context, req RemoteRead) (RemoteResult, error) {
	return t.read(req, func(r RemoteReader, log RemoteLog, req RemoteRead) (RemoteResult, error) {
		return r.ReadAndWait(ctx, log, req)
	})
}

type remoteReadFunc func(RemoteReader, RemoteLog, RemoteRead) (RemoteResult, error)

// read does the work of Read and ReadAndWait. callReader calls the matching method of the RemoteReader.
func (t TieredLog) read(req RemoteRead, callReader remoteReadFunc) (result RemoteResult, err error) {
	for {
		// An offset below the log start offset goes to the local log too, which reports that it is out of range.
		if req.Offset >= t.log.LocalStartOffset() || req.Offset < t.log.StartOffset() {
			result, err = t.readLocal(req)
		} else {
			result, err = t.readRemote(req, callReader)
		}
		if err != nil {
			result.Range.Release()
		}
		switch {
		case errors.Is(err, commitlog.ErrRemote): // local retention has just deleted the segment; try again
		case errors.Is(err, ErrNotLoaded) && req.Offset < t.log.StartOffset():
			// Retention has just deleted the remote segment. The next attempt reports that the offset is out of range.
		case err == nil && result.Range.Len == 0 && result.Next > req.Offset: // skip a gap without records
			if result.Next >= req.UpTo {
				return RemoteResult{AtLastGap: true}, nil
			}
			req.Offset = result.Next
		default:
			return result, err
		}
	}
}

func (t TieredLog) readLocal(req RemoteRead) (result RemoteResult, err error) {
	rd := &t.log.Reader
	if req.WithoutGaps {
		result.Range, result.AtLastGap, err = rd.ReadWithoutGaps(req.Offset, req.MaxBytes, req.UpTo, req.MinOne)
	} else {
		result.Range, err = rd.ReadRecords(req.Offset, req.MaxBytes, req.UpTo, req.MinOne)
	}
	if result.Range.Len == 0 {
		return result, err
	}
	result.Next = rd.UpperBound(result.Range) // no record of the range has this offset or a higher one
	if req.ReadCommitted {
		result.Aborted, err = rd.AbortedTransactions(req.Offset, result.Next)
	}
	return result, err
}

func (t TieredLog) readRemote(req RemoteRead, callReader remoteReadFunc) (result RemoteResult, err error) {
	reader := t.partition.shared.remoteReader
	switch {
	case req.Offset >= req.UpTo:
		return result, nil
	case reader == nil:
		return result, errTieringOff
	}
	result, err = callReader(reader, t.remoteLog(), req)
	if err != nil {
		return result, notLoaded(err)
	}
	if result.AbortedFrom == 0 { // result.Aborted is complete
		return result, nil
	}
	// A transaction with remote records may have been aborted by a marker that is in a local segment.
	local, err := t.log.Reader.AbortedTransactions(result.AbortedFrom, result.Next)
	result.Aborted = append(result.Aborted, local...)
	result.AbortedFrom = 0
	return result, err
}

func (t TieredLog) remoteLog() RemoteLog {
	p := t.partition
	return RemoteLog{
		Partition:  remote.Partition{TopicPartition: p.tp, TopicID: t.log.Metadata.TopicID()},
		LocalStart: t.log.LocalStartOffset(), // read before Lineage, so that it is not beyond the lineage's end offset
		Lineage:    t.log.Tier.Lineage(),
		Wake:       func() { p.watchers.notify(Commits, nil) },
	}
}
