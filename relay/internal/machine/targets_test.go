package machine

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// topic is a target with the rules of a Kafka leader for idempotent producers.
type topic struct {
	partitions int32
	maxBytes   int  // 0: no limit
	compacted  bool // it refuses records without a key
	nameless   bool // its refusals name no records
	down       bool
	hidden     bool // the view does not have it yet
	forwarded  []written
	id         protocol.TopicID
	epoch      int32 // the leader epoch of all partitions
	viewLag    int32 // the view has an epoch that is lower by this
	logs       map[int32]*targetLog
}

// written is a forwarded record in a target.
type written struct {
	partition  int32
	offset     int64
	key, value string
	headers    []string // NAME=VALUE
	timestamp  int64
	atMS       int64
	codec      record.Codec
}

func (c written) header(name string) string {
	for _, h := range c.headers {
		if value, ok := strings.CutPrefix(h, name+"="); ok {
			return value
		}
	}
	return ""
}

type topics map[string]*topic

func (ts topics) partitions(name string) int32 {
	if t := ts[name]; t != nil && !t.hidden {
		return t.partitions
	}
	return 0
}

// view changes whenever a leadership does.
func (ts topics) view() string {
	var sum int32
	for _, t := range ts {
		sum += t.epoch - t.viewLag
	}
	return fmt.Sprint(len(ts), sum)
}

func (ts topics) leadership(tp protocol.TopicPartition) (Leadership, bool) {
	if tp.Partition < 0 || tp.Partition >= ts.partitions(tp.Topic) {
		return Leadership{}, false
	}
	t := ts[tp.Topic]
	return Leadership{TopicID: t.id, Epoch: t.epoch - t.viewLag}, true
}

func (ts topics) send(s Send, nowMS int64) Result {
	r := Result{Target: s.Target, Outcome: Retry, Err: errors.New("not now")}
	switch t := ts[s.Target.Topic]; {
	case s.Batch == nil && t == nil:
		r.Outcome = NoTopic
	case s.Batch == nil && s.Target.Partition >= t.partitions:
		r.Outcome = NoPartition
	case s.Batch == nil || t == nil || t.down:
	default:
		r.Outcome, r.Offset, r.Invalid = t.append(s.Target, s.Batch, nowMS)
	}
	return r
}

// inspect does what package relay does for an Inspection.
func (ts topics) inspect(in Inspection) *Finding {
	f := &Finding{Inspection: in}
	t := ts[in.Target.Topic]
	switch {
	case !in.IsKnown && (t == nil || in.Target.Partition >= t.partitions):
		f.Impossible = true
		return f
	case !in.IsKnown || t == nil || t.down || in.Leadership.Epoch != t.epoch:
		f.Err = errors.New("not now")
		return f
	}
	log := t.log(in.Target.Partition)
	from := int64(math.MaxInt64)
	if in.End > 0 {
		f.EpochEnd = log.epochEnd(in.Epoch)
	}
	if f.EpochEnd < in.End {
		from = f.EpochEnd
	}
	for _, b := range log.batches {
		if in.SinceMS > 0 && b.MaxTimestamp() >= in.SinceMS {
			from = min(from, b.BaseOffset())
		}
		if b.NextOffset() > from {
			f.Read(b)
		}
	}
	return f
}

// targetLog is a partition of a target.
type targetLog struct {
	batches     []record.Batch
	end         int64
	epochStarts []int64 // of the epochs from 1 on
}

func (t *topic) log(partition int32) *targetLog {
	if t.logs == nil {
		t.logs = map[int32]*targetLog{}
	}
	if t.logs[partition] == nil {
		t.logs[partition] = &targetLog{}
	}
	return t.logs[partition]
}

func (l *targetLog) epochEnd(epoch int32) int64 {
	if int(epoch) < len(l.epochStarts) {
		return l.epochStarts[epoch]
	}
	return l.end
}

// elect begins a new epoch, in which each partition has lost the batches for which isLost is first true, and those after them.
// gap is the number of offsets that a partition with a loss skips. Kafka skips none.
func (t *topic) elect(gap int64, isLost func(record.Batch) bool) {
	t.epoch++
	for p := range t.partitions {
		log := t.log(p)
		oldEnd := log.end
		if i := slices.IndexFunc(log.batches, isLost); i >= 0 {
			log.end = log.batches[i].BaseOffset()
			log.batches = log.batches[:i]
		}
		for i := range log.epochStarts {
			log.epochStarts[i] = min(log.epochStarts[i], log.end)
		}
		log.epochStarts = append(log.epochStarts, log.end)
		t.forwarded = slices.DeleteFunc(t.forwarded, func(c written) bool { return c.partition == p && c.offset >= log.end })
		if log.end < oldEnd && gap > 0 {
			b := record.Gap(int32(oldEnd - log.end + gap))
			b.SetBaseOffset(log.end)
			log.batches = append(log.batches, b)
			log.end = b.NextOffset()
		}
	}
}

// checkSequence returns the outcome of a batch, and the offset at which the log has it already, or else −1.
func (l *targetLog) checkSequence(b record.Batch) (_ Outcome, offset int64) {
	var last []record.Batch // up to five batches of the producer's epoch, newest first
	for _, known := range slices.Backward(l.batches) {
		if len(last) == 5 {
			break
		}
		if known.ProducerID() == b.ProducerID() && (last == nil || known.ProducerEpoch() == last[0].ProducerEpoch()) {
			last = append(last, known)
		}
	}
	if last == nil || b.ProducerEpoch() > last[0].ProducerEpoch() && b.BaseSequence() == 0 {
		return Written, -1
	}
	if b.ProducerEpoch() != last[0].ProducerEpoch() {
		return OutOfOrder, -1
	}
	for _, known := range last {
		if known.BaseSequence() == b.BaseSequence() && known.LastSequence() == b.LastSequence() {
			return Written, known.BaseOffset()
		}
	}
	if b.BaseSequence() != last[0].LastSequence()+1 {
		return OutOfOrder, -1
	}
	return Written, -1
}

func (t *topic) append(tp protocol.TopicPartition, b record.Batch, nowMS int64) (_ Outcome, offset int64, invalid []int32) {
	if t.maxBytes > 0 && len(b) > t.maxBytes {
		return TooLarge, -1, nil
	}
	log := t.log(tp.Partition)
	var forwarded []written
	for r, err := range b.Records(1 << 30) {
		if err != nil {
			panic(err)
		}
		c := written{partition: tp.Partition, key: string(r.Key), value: string(r.Value), timestamp: b.Timestamp(r), atMS: nowMS, codec: b.Codec()}
		c.offset = log.end + int64(r.OffsetDelta)
		for h := range r.Headers() {
			c.headers = append(c.headers, string(h.Key)+"="+string(h.Value))
		}
		if forwarded = append(forwarded, c); t.compacted && r.Key == nil {
			invalid = append(invalid, r.OffsetDelta)
		}
	}
	if len(invalid) > 0 && t.nameless {
		return Refused, -1, nil
	} else if len(invalid) > 0 {
		return Refused, -1, invalid
	}
	if outcome, offset := log.checkSequence(b); outcome != Written || offset >= 0 {
		return outcome, offset, nil
	}
	b = slices.Clone(b)
	b.SetBaseOffset(log.end)
	log.batches = append(log.batches, b)
	log.end = b.NextOffset()
	t.forwarded = append(t.forwarded, forwarded...)
	return Written, b.BaseOffset(), nil
}
