package share

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file reads records in order to build their dead letters. It reads them in rounds, which limits the memory.

// readDeadLetters builds one round of dead letters. It reads the records that the list due names, in order, and stops
// early at about roundBytes. A record that is gone or cannot be decoded still gets a dead letter, which says so.
func readDeadLetters(
	ctx context.Context, p *replica.Partition, log *commitlog.Log, due []queue.DeadLetter, o origin,
) ([]deadLetter, error) {
	ctx, cancel := context.WithTimeout(ctx, deadLetterTimeout)
	defer cancel()
	round := deadLetterRead{origin: o, letters: make([]deadLetter, len(due))}
	for i, l := range due {
		round.letters[i] = deadLetter{DeadLetter: l, note: "The log no longer has it."} // fill clears the note if the record is found
	}
	var buf []byte
	for round.wantsMore() {
		offset := round.next().Offset
		// Read just the batch at offset: MaxBytes is 0, and MinOne allows one batch. Partial tells tiered storage that later reads may
		// want the following batches.
		oneBatch := replica.RemoteRead{Offset: offset, UpTo: log.HighWatermark(), MinOne: true, Partial: true}
		r, err := p.Tiered(log).ReadAndWait(ctx, oneBatch) // reads from the local log or from tiered storage
		if err == nil {
			buf, err = r.Range.AppendTo(buf[:0])
			r.Range.Release()
		}
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange) && offset < log.StartOffset(): // retention has deleted the record
			round.done++
		case errors.Is(err, replica.ErrNotLoaded) && round.done > 0: // tiered storage is slow or has failed; return what is ready
			return round.letters[:round.done], nil
		case err != nil:
			return nil, err
		case len(buf) == 0 && offset >= log.HighWatermark(): // just after an election, the high watermark can lag behind
			return nil, errors.New("the new leader does not know yet that the record is committed")
		case len(buf) == 0: // the log has no batch there
			round.done++
		default:
			if err := round.fillFrom(buf, log.Config().MaxMessageBytes); err != nil {
				return nil, err
			}
		}
	}
	return round.letters[:round.done], nil
}

// deadLetterRead is the progress of readDeadLetters.
type deadLetterRead struct {
	origin  origin
	letters []deadLetter // sorted by offset
	done    int          // the number of dead letters that are complete
	size    int          // the bytes of their records
}

func (d *deadLetterRead) wantsMore() bool { return d.done < len(d.letters) && d.size < roundBytes }

func (d *deadLetterRead) next() *deadLetter { return &d.letters[d.done] }

// fillFrom completes the dead letters whose offsets are in the first batch of data.
func (d *deadLetterRead) fillFrom(data []byte, maxMessageBytes int32) error {
	entry, _, err := record.NextEntry(data)
	if err != nil {
		return err
	}
	// The batch may exceed maxMessageBytes, if that setting was lowered after the batch was written.
	limit := record.MaxDecompressed(max(maxMessageBytes, int32(len(entry))))
	var fillErr error
	decodeErr := eachRecord(entry, limit, func(offset int64, r *record.Record, codec record.Codec) bool {
		fillErr = d.fillRecord(offset, r, codec)
		return fillErr == nil && d.wantsMore()
	})
	if fillErr != nil {
		return fillErr
	}
	// The remaining offsets of the batch have no record, or the batch could not be decoded.
	for d.wantsMore() && d.next().Offset < record.EntryEnd(entry) {
		l := d.next()
		l.undecodable = decodeErr
		if errors.Is(decodeErr, record.ErrTooLarge) {
			l.note = fmt.Sprintf("Its batch decompresses to more than %d MiB.", limit>>20)
		} else if decodeErr != nil {
			l.note = "Its batch cannot be decoded."
		}
		d.done++
	}
	return nil
}

// fillRecord completes the dead letter of a record, if it needs one. Records come in order. So if dead letters with lower
// offsets are still incomplete, the log lacks their records. They stay as they are, with the note that says so.
func (d *deadLetterRead) fillRecord(offset int64, r *record.Record, codec record.Codec) error {
	for d.done < len(d.letters) && d.next().Offset < offset {
		d.done++
	}
	if d.done == len(d.letters) || d.next().Offset != offset {
		return nil
	}
	size, err := d.next().fill(r, codec, d.origin)
	d.size += size
	d.done++
	return err
}

// eachRecord calls visit for the records of a batch or an old message, until it returns false. The
// arguments are valid during the call.
func eachRecord(entry record.Batch, maxDecompressed int, visit func(offset int64, r *record.Record, codec record.Codec) bool) error {
	var one record.Record
	if entry.Magic() < 2 {
		m := record.Message(entry)
		for r, err := range m.Records(maxDecompressed) {
			one.Key = r.Key
			one.Value = r.Value
			if err != nil {
				return err
			}
			if more := visit(r.Offset, &one, m.Codec()); !more {
				return nil
			}
		}
		return nil
	}
	for r, err := range entry.Records(maxDecompressed) {
		one = r
		if err != nil {
			return err
		}
		if more := visit(entry.Offset(r), &one, entry.Codec()); !more {
			return nil
		}
	}
	return nil
}
