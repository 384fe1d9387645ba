package share

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/status"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// maxHops is how often a dead letter can be made from a dead letter. That ends a loop of groups.
const maxHops = 8

// letter is a dead letter before it is written.
type letter struct {
	queue.Letter
	hops    int      // 0 unless the record is a dead letter itself
	content *content // nil if the record is not copied
	note    string   // why the content is missing
}

// content is the copy of a record.
type content struct {
	key, value []byte
	headers    []record.Header
}

var letterHeaders = []string{
	status.HeaderTopic, status.HeaderPartition, status.HeaderOffset, status.HeaderGroup,
	status.HeaderDeliveryCount, status.HeaderMessage, status.HeaderHops,
}

// appendTo adds the letter to a batch.
func (l *letter) appendTo(b *record.Builder, group string, source protocol.TopicPartition) {
	message := "The record has reached the delivery limit."
	if l.Rejected {
		message = "A consumer has rejected the record."
	}
	if l.note != "" {
		message += " " + l.note
	}
	var c content
	if l.content != nil {
		c = *l.content
	}
	headers := slices.Clip(c.headers)
	add := func(name, value string) {
		headers = append(headers, record.Header{Key: []byte(name), Value: []byte(value)})
	}
	add(status.HeaderTopic, source.Topic)
	add(status.HeaderPartition, strconv.Itoa(int(source.Partition)))
	add(status.HeaderOffset, strconv.FormatInt(l.Offset, 10))
	add(status.HeaderGroup, group)
	add(status.HeaderDeliveryCount, strconv.Itoa(int(l.Count)))
	add(status.HeaderMessage, message)
	if l.hops > 0 {
		add(status.HeaderHops, strconv.Itoa(l.hops))
	}
	b.Append(time.Now().UnixMilli(), c.key, c.value, headers...)
}

// fill takes what the letter needs from its record. It returns the bytes that it keeps.
func (l *letter) fill(key, value []byte, headers []record.Header, copyRecord bool) (size int) {
	l.note = ""
	if copyRecord {
		l.content = &content{key: bytes.Clone(key), value: bytes.Clone(value)}
		size = len(key) + len(value)
	}
	for _, h := range headers {
		switch name := string(h.Key); {
		case name == status.HeaderHops:
			hops, _ := strconv.Atoi(string(h.Value))
			l.hops = max(l.hops, min(hops, maxHops)+1)
		case name == status.HeaderTopic:
			l.hops = max(l.hops, 1)
		case copyRecord && !slices.Contains(letterHeaders, name):
			l.content.headers = append(l.content.headers, record.Header{Key: bytes.Clone(h.Key), Value: bytes.Clone(h.Value)})
			size += len(h.Key) + len(h.Value) + 48
		}
	}
	return size
}

// readLetters reads the records of the first letters that are due, about roundBytes of them. A record
// that is gone or cannot be decoded still gets a letter, which says so.
func readLetters(log *commitlog.Log, due []queue.Letter, copyRecord bool) ([]letter, error) {
	letters := make([]letter, len(due))
	for i, l := range due {
		letters[i] = letter{Letter: l, note: "The log no longer has it."}
	}
	var buf []byte
	size, done := 0, 0
	for done < len(letters) && size < roundBytes {
		offset := letters[done].Offset
		r, err := log.Reader.Read(offset, 1, log.HighWatermark(), true) // one batch
		if err == nil {
			buf, err = r.AppendTo(buf[:0])
			r.Release()
		}
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange) && offset < log.StartOffset():
			done++
			continue
		case err != nil:
			return nil, err
		case len(buf) == 0 && offset >= log.HighWatermark():
			return nil, errors.New("the new leader does not know yet that the record is committed")
		case len(buf) == 0:
			done++
			continue
		}
		entry, _, err := record.NextEntry(buf)
		if err != nil {
			return nil, err
		}
		err = eachRecord(entry, record.MaxDecompressed(log.Config().MaxMessageBytes), func(offset int64, key, value []byte, headers []record.Header) bool {
			for done < len(letters) && letters[done].Offset < offset {
				done++
			}
			if done < len(letters) && letters[done].Offset == offset {
				size += letters[done].fill(key, value, headers, copyRecord)
				done++
			}
			return done < len(letters) && size < roundBytes
		})
		for ; size < roundBytes && done < len(letters) && letters[done].Offset < record.EntryEnd(entry); done++ {
			if err != nil {
				letters[done].note = "Its batch cannot be decoded."
			}
		}
	}
	return letters[:done], nil
}

// eachRecord calls visit for the records of a batch or an old message, until it returns false. The
// arguments are valid during the call.
func eachRecord(entry record.Batch, maxDecompressed int, visit func(offset int64, key, value []byte, headers []record.Header) bool) error {
	if entry.Magic() < 2 {
		for r, err := range record.Message(entry).Records(maxDecompressed) {
			if err != nil || !visit(r.Offset, r.Key, r.Value, nil) {
				return err
			}
		}
		return nil
	}
	var headers []record.Header
	for r, err := range entry.Records(maxDecompressed) {
		if err != nil {
			return err
		}
		headers = slices.AppendSeq(headers[:0], r.Headers())
		if !visit(entry.Offset(r), r.Key, r.Value, headers) {
			break
		}
	}
	return nil
}
