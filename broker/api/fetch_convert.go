package api

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Clients before Fetch version 4 cannot read record batches. This file converts the stored batches to the older message formats 0 and 1
// for them, which Kafka calls down-conversion. A server.Range is a part of a file, which stays open until the range is released.

// firstBatchFetch is the first version of Fetch whose clients can read record batches. Earlier
// clients get messages in an older format.
const firstBatchFetch = 4

// messageFormat returns old = true if records must be converted for the clients of a Fetch version. In that case magic is the
// latest message format that those clients can read.
func messageFormat(version int16) (magic int8, old bool) {
	if version < 2 {
		return 0, true
	}
	return 1, version < firstBatchFetch
}

// firstZstdFetch is the first version of Fetch whose clients know zstd (KIP-110).
const firstZstdFetch = 10

// checkVersionCanRead returns an error if the topic's configuration does not allow this version of Fetch to read the records.
func (h *fetchEncoder) checkVersionCanRead(p *fetch.Result) error {
	if h.version >= firstZstdFetch { // these versions can read everything
		return nil
	}
	tp := protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}
	part, err := h.replicas.Partition(tp)
	if err != nil {
		return nil // the result has this error already
	}
	log, err := part.Log()
	if err != nil {
		return nil // without a log there is no configuration to check
	}
	cfg := log.Config()
	if cfg.CompressionType == record.Zstd.String() {
		return fmt.Errorf("%v has zstd for compression.type, Fetch version %d does not know it: %w",
			tp, h.version, kerr.UnsupportedCompressionType)
	}
	if h.version < firstBatchFetch && !h.follower && !cfg.DownConversion {
		return fmt.Errorf("%v is not converted for Fetch version %d, message.downconversion.enable is false: %w",
			tp, h.version, kerr.UnsupportedVersion)
	}
	return nil
}

// errorResult returns the result for a partition whose records this client cannot read. It releases the range of p.
func (h *fetchEncoder) errorResult(p *fetch.Result, err error) fetchResult {
	p.Range.Release()
	return fetchResult{
		topic:            p.Topic,
		topicID:          p.ID,
		partition:        p.Partition,
		code:             h.codes.of(err),
		highWatermark:    -1,
		lastStable:       -1,
		logStart:         -1,
		diverging:        replica.Divergence{Epoch: -1},
		aborted:          []commitlog.AbortedTxn{},
		preferredReplica: -1,
		currentLeader:    noHint,
		nullRecords:      true,
	}
}

// convert converts the records of p, which are in the range stored, to the format magic or an older one. It takes over the duty
// to release that range.
//
// Old clients cannot use markers, batches that compaction has emptied, and records before the requested offset. If the range has
// nothing else, convert reads further records, because the client would otherwise request the same offset for ever.
func (h *fetchEncoder) convert(p *fetch.Result, stored server.Range, magic int8) (server.Range, error) {
	var countRecords func(n int)
	if part, err := h.replicas.Partition(protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}); err == nil {
		countRecords = part.CountConverted
	}
	firstRangeBytes := int32(stored.Len)
	for {
		// If the client can use none of the batches, resumeOffset is the offset after them. Otherwise it is negative.
		converted, resumeOffset, err := convertRange(h.conversions, stored, magic, p.Offset, countRecords)
		if err != nil {
			return converted, err
		}
		hasOnlyUnusableBatches := resumeOffset >= 0
		if !hasOnlyUnusableBatches || resumeOffset >= p.End { // p.End is as far as the client is allowed to read
			return converted, nil
		}
		more, err := h.readFrom(p, resumeOffset, firstRangeBytes)
		if err == nil && more.Len == 0 { // there are no further records
			return converted, nil
		}
		converted.Owner.Release()
		if errors.Is(err, replica.ErrDownloading) {
			return server.Range{}, nil // the records must be downloaded from tiered storage first; the client asks again
		}
		if err != nil {
			return server.Range{}, err
		}
		stored = more
	}
}

// readFrom reads the records of a partition from offset on. firstRangeBytes is how much the fetch itself has read for it.
func (h *fetchEncoder) readFrom(p *fetch.Result, offset int64, firstRangeBytes int32) (server.Range, error) {
	part, err := h.replicas.Partition(protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition})
	if err != nil {
		return server.Range{}, err
	}
	request := replica.ReadRequest{
		Offset:             offset,
		MaxBytes:           p.MaxBytes,
		ReplicaID:          replica.Consumer,
		CurrentLeaderEpoch: replica.NoEpoch,
		LastFetchedEpoch:   replica.NoEpoch,
	}
	if h.version >= 3 {
		// These versions also limit the whole response, so keep to this partition's share of it. The first batch may exceed that.
		request.MaxBytes = firstRangeBytes
		request.MinOne = true
	}
	r, err := part.Read(request)
	if r.Pending != nil {
		if r.Pending.Err != nil {
			err = kerr.NotLeaderForPartition // old clients get this code if tiered storage fails; see fetchRecords.code
		} else {
			err = replica.ErrDownloading
		}
	}
	if err != nil {
		return server.Range{}, err
	}
	if r.Range.Len == 0 {
		return server.Range{}, nil
	}
	return server.Range{File: r.Range.File, Offset: r.Range.Pos, Len: r.Range.Len, Owner: &r.Range}, nil
}
