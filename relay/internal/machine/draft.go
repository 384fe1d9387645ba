package machine

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file keeps track of open batches while they are encoded.
//
// Targets whose open batches have the same records share one built batch, and one Send.

// draft is the batch of one target while it is being built.
type draft struct {
	queue   *state.Queue
	lane    *lane // gets the batch
	builder *record.Builder
	merged  []draft // drafts with the same records for other targets
}

func (d *draft) records() []state.Queued { return d.queue.Records[:d.queue.Open.Count] }

// next returns the first record that is not in the builder yet.
func (d *draft) next() state.Queued { return d.queue.Records[d.builder.Count()] }

// drafts is a heap, ordered by the offset of the next original in the relay's log.
type drafts []draft

// distinct merges drafts that have the same records, so that their batch is built and compressed only once. It keeps the first
// such draft, and moves the others into its field merged. Merged drafts share one Send. So their lanes must also wait for the same
// high watermark of the relay's log, and must either all retry or all make a first attempt.
func (h *drafts) distinct() drafts {
	// A slice cannot be a map key. So a draftKey finds the candidate, and slices.Equal confirms it.
	type draftKey struct {
		first, last          state.Queued
		count                int
		awaitedHighWatermark int64
		retry                bool // the lane's last attempt has failed
	}
	result := (*h)[:0]
	seen := map[draftKey]int{} // indexes into result
	for _, d := range *h {
		records := d.records()
		key := draftKey{
			first:                records[0],
			last:                 records[len(records)-1],
			count:                len(records),
			awaitedHighWatermark: d.lane.awaitedHighWatermark,
			retry:                d.lane.err != nil,
		}
		if i, ok := seen[key]; ok && slices.Equal(result[i].records(), records) {
			result[i].merged = append(result[i].merged, d)
			continue
		}
		seen[key] = len(result)
		result = append(result, d)
	}
	return result
}

// builtBatch is what a lane keeps of its batch.
type builtBatch struct {
	batch  record.Batch     // nil if the target shares the Send of another lane
	also   []Recipient      // further targets of the same batch
	checks []checkedMessage // one entry for each check in the batch
}

// checkedMessage identifies the record that a check asks about. The wait for the answer begins once the check is written.
type checkedMessage struct {
	id           state.ID
	sourceOffset int64 // where the producer appended it to the relay's log
}

// finish gives the built batch to the draft's lane. The targets of the merged drafts become further
// recipients.
func (d *draft) finish() (err error) {
	built := &d.lane.built
	for _, other := range d.merged {
		open := other.queue.Open
		built.also = append(built.also, Recipient{
			Target:     other.queue.Target,
			ProducerID: open.ProducerID,
			Epoch:      open.Epoch,
			Sequence:   open.Sequence,
		})
		other.lane.built.checks = built.checks // the same records include the same checks
	}
	built.batch, err = d.builder.Take()
	if err != nil {
		return err
	}
	if b := built.batch; b.Codec() != record.None && cap(b) > 2*len(b) {
		// The buffer was sized for the uncompressed records. Exchange it for a smaller one.
		built.batch = append(newBuffer(len(b)), b...)
		Recycle(b)
	}
	return nil
}

func (h *drafts) Len() int { return len(*h) }

func (h *drafts) Less(i, j int) bool { return (*h)[i].next().Location < (*h)[j].next().Location }

func (h *drafts) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }

func (h *drafts) Push(x any) { *h = append(*h, x.(draft)) }

func (h *drafts) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
