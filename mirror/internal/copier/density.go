package copier

import "github.com/gracchus-mq/gracchus/protocol/record"

// A fetch begins at an offset, but its limit is in bytes. To read ahead (read_ahead.go), a fetcher must know at which offset a
// fetch will end before the response has come. This file estimates that from the last response.

const (
	// minSampleBytes is the least that a response must have for an estimate.
	minSampleBytes = 512 << 10
	// margin lets records be this much larger than estimated. A hole costs a round trip, and an overlap costs only its bytes.
	margin = 1 + 1.0/32
	// edgeBatches is how many batches of a range may be of no use: the first one is only compared, and the last one is cut off.
	edgeBatches = 2
	// minBatchesPerRange keeps those batches below a quarter of a range.
	minBatchesPerRange = 8
	// maxRangeOffsets keeps the offsets of a damaged batch from causing an overflow.
	maxRangeOffsets = 1 << 40
)

// density says how many bytes the offsets of a log take.
type density struct {
	bytesPerOffset float64
	largestBatch   int64
}

// densityOf measures the batches of a response. ok is false if they are too few for an estimate.
func densityOf(records []byte) (d density, ok bool) {
	// The measurement begins behind the first batch, because the formats 0 and 1 do not show where a batch begins.
	first, rest, err := record.NextEntry(records)
	if err != nil {
		return density{}, false
	}
	var bytes, offsets int64
	for {
		var b record.Batch
		b, rest, err = record.NextEntry(rest)
		if err != nil {
			break
		}
		if isGap(b) { // its offsets say nothing about the records after it
			return density{}, false
		}
		bytes += int64(len(b))
		offsets = record.EntryEnd(b) - record.EntryEnd(first)
		d.largestBatch = max(d.largestBatch, int64(len(b)))
	}
	if bytes < minSampleBytes || offsets <= 0 {
		return density{}, false
	}
	d.bytesPerOffset = margin * float64(bytes) / float64(offsets)
	return d, true
}

// offsetsIn returns how far a fetch of this size will get. It returns 0 if the batches are too large for such a range.
func (d density) offsetsIn(bytes int64) int64 {
	if bytes < minBatchesPerRange*d.largestBatch {
		return 0
	}
	usable := bytes - edgeBatches*d.largestBatch
	return int64(min(float64(usable)/d.bytesPerOffset, maxRangeOffsets))
}

// bytesFor returns the size of a fetch that gets this far, but at most limit.
func (d density) bytesFor(offsets, limit int64) int64 {
	needed := float64(offsets)*d.bytesPerOffset + float64(edgeBatches*d.largestBatch)
	return int64(min(needed, float64(limit)))
}
