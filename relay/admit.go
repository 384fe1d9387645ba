package relay

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// This file checks the batches that producers append to a relay topic.

const (
	// maxNamedRecords is how many invalid records a response names at most.
	maxNamedRecords = 100
	// forwardingRoom is an upper bound of the bytes that forwarding adds to a record: the broker's headers, and the header of a
	// batch. Without that room, a record could not reach a target that has the same max.message.bytes.
	forwardingRoom = 700
	// maxDedupIDs limits the ids that a partition remembers for deduplication. Even when all
	// pending records add their ids, the total stays below 2³¹, the most that state.Window can hold.
	maxDedupIDs = 1_000_000_000
)

// admit is a replica.AppendCheck. It refuses a batch that has an invalid record. It also refuses
// new records while a limit of pending records, memory or ids is reached.
func (r *Relay) admit(p *replica.Partition, cfg *config.Topic, b record.Batch) error {
	if cfg.Relay == nil {
		return nil
	}
	w := r.worker(p.TopicPartition())
	settings, err := settingsOf(w, cfg)
	if err != nil && relayconfig.IsHeld(cfg.Relay) {
		// The topic is held, because it was restored without its relay settings. Accept the records, which wait for the
		// settings.
		return nil
	}
	if err != nil {
		return apierror.New(kerr.PolicyViolation, "%v", err)
	}
	newCount, err := checkRecords(b, settings, cfg.MaxMessageBytes)
	switch {
	case err != nil:
		return err
	case newCount == 0: // the batch has only decisions; they pass every limit, so that pending records can always be ended
		return nil
	case w == nil: // without a worker, there are no counts to compare with the limits
		return nil
	}
	return r.checkLimits(p, w, settings, b, newCount)
}

// checkLimits refuses a batch with newCount new records if the partition or the broker has no room for them.
func (r *Relay) checkLimits(p *replica.Partition, w *worker, settings *relayconfig.Settings, b record.Batch, newCount int64) error {
	log, err := p.Log()
	if err != nil {
		return err
	}
	pendingCount, unreadCount := w.gauge.countPending(log.EndOffset())
	// r.memory includes only the records that the worker has read. The unread ones still need room, as the new ones do.
	neededBytes := (unreadCount + newCount) * state.RecordBytes
	memoryFull := false
	switch {
	case pendingCount+newCount > settings.MaxPending:
		err = apierror.New(kerr.PolicyViolation, "The partition has %d pending records, and %s is %d. Wait, or raise the limit.",
			pendingCount, relayconfig.MaxPending, settings.MaxPending)
	case neededBytes > r.memory.pending.Left():
		err = apierror.New(kerr.PolicyViolation, "The pending records and the remembered ids of this broker have reached gracchus.relay.memory.bytes, "+
			"which is %d. Wait, or raise the limit.", r.cfg.MemoryBytes)
		memoryFull = true
	case settings.DedupWindowMS > 0 && w.gauge.dedupIDs() >= maxDedupIDs:
		err = apierror.New(kerr.PolicyViolation,
			"The partition remembers %d ids, which is the limit. Wait, or lower %s.", maxDedupIDs, relayconfig.DedupWindowMS)
	}
	if err == nil {
		return nil
	}
	if isRepeated(log, b) {
		return nil // the log has the batch already, so it adds nothing
	}
	if !memoryFull {
		return err // only a lack of memory is counted and logged
	}
	r.memory.pending.CountRefusal()
	if shouldLog := r.refusals.note(nowMS()); shouldLog {
		w.logger.Warn("relay topics refuse records, because pending records and remembered ids have reached gracchus.relay.memory.bytes; "+
			"raise it, or lower "+relayconfig.DedupWindowMS, "limit", r.cfg.MemoryBytes, "used", r.memory.pending.Used())
	}
	return err
}

// settingsOf returns the relay settings of a topic. w is nil for a moment before the partition gets
// its worker; the settings are then parsed without the worker's cache.
func settingsOf(w *worker, cfg *config.Topic) (*relayconfig.Settings, error) {
	if w != nil {
		return w.settingsOf(cfg)
	}
	parsed := parseSettings(cfg)
	return parsed.settings, parsed.err
}

// checkRecords checks the size and the headers of all records. It returns the number of records
// that are not decisions.
func checkRecords(b record.Batch, settings *relayconfig.Settings, maxMessageBytes int32) (nonDecisions int64, err error) {
	invalid := record.InvalidRecordError{Err: kerr.InvalidRecord}
	index := int32(0)
	limit := int(maxMessageBytes) - forwardingRoom
	for r, err := range b.Records(record.MaxDecompressed(maxMessageBytes)) {
		if errors.Is(err, record.ErrTooLarge) {
			return 0, fmt.Errorf("%w: %w", kerr.MessageTooLarge, err)
		}
		if err != nil {
			return 0, err
		}
		// The forwarded record must fit into max.message.bytes, with forwardingRoom added. Either of two sizes can show that it fits:
		// that of the uncompressed record, or that of the whole batch, which may be smaller because it is compressed.
		if len(b) > limit && size(r) > limit {
			return 0, fmt.Errorf("record %d leaves less than %d bytes of max.message.bytes for the headers of its copies: %w",
				index, forwardingRoom, kerr.MessageTooLarge)
		}
		h, err := header.Parse(r)
		if err == nil {
			err = h.Allowed(b.MaxTimestamp(), settings)
		}
		if err != nil {
			invalid.Total++
			if invalid.Total <= maxNamedRecords {
				invalid.RecordErrors = append(invalid.RecordErrors, record.RecordError{BatchIndex: index, Message: err.Error()})
			}
		}
		if !h.Action.IsDecision() {
			nonDecisions++
		}
		index++
	}
	if invalid.Total > 0 {
		return 0, &invalid
	}
	return nonDecisions, nil
}

// size estimates the bytes that a record takes in a batch.
func size(r record.Record) int {
	const lengths = 4 // the bytes for the lengths of a header's key and value
	n := len(r.Key) + len(r.Value)
	for h := range r.Headers() {
		n += len(h.Key) + len(h.Value) + lengths
	}
	return n
}

// isRepeated reports whether the log already has the batch, which the producer sends again because
// it missed the response. Such a batch must not be refused: the producer would wrongly conclude
// that its records are not passed on.
func isRepeated(log *commitlog.Log, b record.Batch) bool {
	return b.HasProducerID() && slices.ContainsFunc(log.Producers.All(), func(p producerstate.Producer) bool {
		return p.ID == b.ProducerID() && p.Epoch == b.ProducerEpoch() && p.LastSequence() >= b.LastSequence()
	})
}
