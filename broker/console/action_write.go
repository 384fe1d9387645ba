package console

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// writeTime is how long the console tries to write a message.
const writeTime = 10 * time.Second

// writeForm is the page that writes a message.
type writeForm struct {
	Form                           actionForm
	Topic                          string
	Partitions                     int
	Partition, Key, Value, Headers string
	KeyForm, ValueForm             string // "" for text, "hex", or "null"
	// Question says what the message destroys. The user agrees by sending Agreement.
	Question, Agreement string
}

func (a *actions) showWrite(r *request) error {
	f, err := newWriteForm(r)
	if err != nil {
		return err
	}
	return a.writePage(r, f, nil)
}

func (a *actions) writePage(r *request, f writeForm, failure error) error {
	f.Form = a.newForm(r, failure)
	return r.showForm(f.Form, page{title: "Write a message to " + f.Topic, content: f.html()})
}

// newWriteForm returns the form with the fields of a request.
func newWriteForm(r *request) (writeForm, error) {
	f := writeForm{
		Topic: r.URL.Query().Get("topic"), Partition: r.field("partition"), Headers: r.textArea("headers"),
		Key: r.PostForm.Get("key"), KeyForm: r.field("key-form"), Value: r.textArea("value"), ValueForm: r.field("value-form"),
	}
	topic, err := r.topic(f.Topic)
	if err == nil && topic.IsInternal {
		err = errForm("Only brokers write to the internal topic %s.", quote(f.Topic))
	}
	f.Partitions = len(topic.Partitions)
	return f, err
}

func (a *actions) postWrite(r *request) error {
	f, err := newWriteForm(r)
	if err != nil {
		return err
	}
	record, err := f.record()
	if err != nil {
		return a.writePage(r, f, err)
	}
	// An agreement is for one key. If the user changes the key afterwards, the console asks again.
	f.Agreement = digest(f.Partition, string(record.Key), f.ValueForm)
	if r.field("agreement") != f.Agreement {
		f.Question = destroys(r, record)
	}
	if f.Question != "" {
		return a.writePage(r, f, nil)
	}
	ch := &change{action: "write-message", needs: "WRITE on the topic"}
	ch.details = []any{"topic", f.Topic, "bytes", len(record.Key) + len(record.Value), "tombstone", record.Value == nil}
	ch.do = func(r *request) (outcome, error) {
		ctx := r.Context()
		if err := a.produce(ctx, r, record); err != nil {
			return outcome{}, err
		}
		ch.details = append(ch.details, "partition", record.Partition, "offset", record.Offset)
		return outcome{
			Title: "The message is written", section: topicsSection,
			Text: fmt.Sprintf("It has offset %s in partition %d of the topic %s.", formatCount(record.Offset), record.Partition, quote(f.Topic)),
			Links: []view{
				{Title: "Show it", Address: messageAddress(f.Topic, record.Partition, record.Offset)},
				{Title: "Write another", Address: address(writePath, nil, "topic", f.Topic)},
				{Title: "All messages", Address: address("/messages", nil, "topic", f.Topic)},
			},
		}, nil
	}
	if err := a.perform(r, ch); err != nil {
		return a.writePage(r, f, err)
	}
	return nil
}

// record returns what the form describes. Its partition is negative if the form names none.
func (f writeForm) record() (*kgo.Record, error) {
	record := &kgo.Record{Topic: f.Topic, Partition: -1}
	if f.Partition != "" {
		n, err := strconv.ParseUint(f.Partition, 10, 31)
		if err != nil || int(n) >= f.Partitions {
			return nil, errForm("%s is not a partition. This topic has the partitions 0 to %d.", quote(f.Partition), f.Partitions-1)
		}
		record.Partition = int32(n)
	}
	var err error
	if f.Key != "" {
		record.Key, err = bytesOf("key", f.Key, f.KeyForm)
		if err != nil {
			return nil, err
		}
	}
	switch {
	case f.ValueForm != "null":
		record.Value, err = bytesOf("value", f.Value, f.ValueForm)
		if err != nil {
			return nil, err
		}
	case f.Value != "" || f.Key == "":
		return nil, errForm("A tombstone needs a key, and has no value.")
	}
	headers, err := pairs(f.Headers, "a header")
	for _, h := range headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}
	return record, err
}

// bytesOf reads a key or a value. The result is not nil.
func bytesOf(what, text, form string) ([]byte, error) {
	if form != "hex" {
		return []byte(text), nil
	}
	b, err := hex.AppendDecode([]byte{}, []byte(strings.Join(strings.Fields(text), "")))
	if err != nil {
		return nil, errForm("The %s is not hexadecimal. Write two digits for each byte, such as 00 2a ff.", what)
	}
	return b, nil
}

// destroys says what is lost by a record, or returns "".
func destroys(r *request, record *kgo.Record) string {
	switch {
	case record.Key == nil:
		return ""
	case record.Value == nil:
		return "A tombstone deletes its key: compaction removes all earlier messages with this key, and consumers forget it."
	}
	described, _ := r.admin.DescribeTopicConfigs(r.Context(), record.Topic) // after an error, the policy is unknown
	topic, _ := described.On(record.Topic, nil)
	switch i := slices.IndexFunc(topic.Configs, func(c kadm.Config) bool { return c.Key == "cleanup.policy" }); {
	case i < 0:
		return "This user cannot see whether the topic is compacted. If it is, this message replaces all earlier messages with its key."
	case strings.Contains(topic.Configs[i].MaybeValue(), "compact"):
		return "This topic is compacted, so this message replaces all earlier messages with its key."
	}
	return ""
}

// produce writes a record as the user, and sets its partition and offset.
func (a *actions) produce(ctx context.Context, r *request, record *kgo.Record) error {
	options := []kgo.Opt{kgo.RecordDeliveryTimeout(writeTime), kgo.MetadataMinAge(100 * time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression())}
	if record.Partition >= 0 {
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	producer, release, err := a.connectWith(ctx, r, options...)
	if err != nil {
		return err
	}
	defer release()
	err = producer.ProduceSync(ctx, record).FirstErr()
	if errors.Is(err, kerr.InvalidRecord) {
		return errForm("The topic has refused the message. A compacted topic needs a key, and a relay topic needs valid relay headers.")
	}
	return err
}
