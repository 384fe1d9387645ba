package console

import (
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

const writeTime = 10 * time.Second // how long the console tries to write a message

// The values of the form's fields key-form and value-form, which say how to read the input. The value "" means plain text.
const (
	inHex     = "hex"
	tombstone = "null"
)

func writeMessage(r *request) (*dialog, error) {
	name := r.URL.Query().Get("topic")
	topic, err := r.topic(name)
	if err != nil {
		return nil, err
	}
	if topic.IsInternal {
		return nil, errForm("Only brokers write to the internal topic %s.", quote(name))
	}
	forms := map[string]string{"": "Text", inHex: "Hex", tombstone: "None: a tombstone"}
	d := &dialog{
		Title:             "Write a message to " + name,
		SkipPreviewButton: "Write the message",
		Back:              link("All messages", "/messages", "topic", name),
		subject:           []any{"topic", name},
		Fields: []field{
			{Name: "key", Label: "Key", Example: "None"},
			{Name: "key-form", Label: "The key is", Options: []string{"", inHex}, Titles: forms},
			{Name: "partition", Label: "Partition", Type: "number", Example: "By key"},
			{Name: "value", Label: "Value, up to 30 KB", Rows: 8},
			{Name: "value-form", Label: "The value is", Options: []string{"", inHex, tombstone}, Titles: forms},
			{Name: "headers", Label: "Headers, one in each line", Rows: 2, Example: "name=value"},
		},
	}
	d.plan = func() (*plan, error) {
		record, err := parseRecord(r, name, len(topic.Partitions))
		if err != nil {
			return nil, err
		}
		return planWrite(r, record, d.Back), nil
	}
	return d, nil
}

func planWrite(r *request, record *kgo.Record, back linkView) *plan {
	p := &plan{Text: "This writes one message.", Sheet: newSheet("Key", "Value"), Button: "Write it anyway", Danger: true}
	value := formatBytes(int64(len(record.Value)))
	if record.Value == nil {
		value = "A tombstone"
	}
	p.Sheet.add(r.PostForm.Get("key"), value)
	if loss := describeLoss(r, record); loss != "" {
		p.warn("%s That cannot be undone.", loss)
	}
	p.details = []any{"bytes", len(record.Key) + len(record.Value), "tombstone", record.Value == nil}
	p.do = func(r *request) error {
		if err := produce(r, record); err != nil {
			return err
		}
		p.details = append(p.details, "partition", record.Partition, "offset", record.Offset)
		p.done = outcome{
			Title: "The message is written",
			Text: fmt.Sprintf("It has offset %s in partition %d of the topic %s.",
				formatCount(record.Offset), record.Partition, quote(record.Topic)),
			Links: []linkView{
				{Title: "Show it", Address: messageAddress(record.Topic, record.Partition, record.Offset)},
				link("Write another", writePath, "topic", record.Topic),
				back,
			},
		}
		return nil
	}
	return p
}

// parseRecord returns what the form describes. Its partition is negative if the form names none.
func parseRecord(r *request, topic string, partitions int) (*kgo.Record, error) {
	record := &kgo.Record{Topic: topic, Partition: -1}
	if given := r.field("partition"); given != "" {
		n, err := strconv.ParseUint(given, 10, 31)
		if err != nil || int(n) >= partitions {
			return nil, errForm("%s is not a partition. This topic has the partitions 0 to %d.", quote(given), partitions-1)
		}
		record.Partition = int32(n)
	}
	key := r.PostForm.Get("key") // r.field would trim spaces, which can be part of a key
	value := r.textArea("value")
	var err error
	if key != "" {
		record.Key, err = bytesOf("key", key, r.field("key-form"))
		if err != nil {
			return nil, err
		}
	}
	if r.field("value-form") == tombstone { // record.Value stays nil
		if value != "" || key == "" {
			return nil, errForm("A tombstone needs a key, and has no value.")
		}
	} else {
		record.Value, err = bytesOf("value", value, r.field("value-form"))
		if err != nil {
			return nil, err
		}
	}
	headers, err := pairs(r.textArea("headers"), "a header")
	for _, h := range headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}
	return record, err
}

// bytesOf reads a key or a value in the chosen form. An empty text gives an empty slice and not nil, which would mean null.
func bytesOf(what, text, form string) ([]byte, error) {
	if form != inHex {
		return []byte(text), nil
	}
	digits := strings.Join(strings.Fields(text), "")
	b, err := hex.AppendDecode([]byte{}, []byte(digits))
	if err != nil {
		return nil, errForm("The %s is not hexadecimal. Write two digits for each byte, such as 00 2a ff.", what)
	}
	return b, nil
}

// describeLoss says which earlier messages a record would delete by compaction, or returns "".
func describeLoss(r *request, record *kgo.Record) string {
	switch {
	case record.Key == nil: // compaction works by key
		return ""
	case record.Value == nil:
		return "A tombstone deletes its key: compaction removes all earlier messages with this key, and consumers forget it."
	}
	described, _ := r.admin.DescribeTopicConfigs(r.Context(), record.Topic) // after an error, the policy is unknown
	topic, _ := described.On(record.Topic, nil)
	i := slices.IndexFunc(topic.Configs, func(c kadm.Config) bool { return c.Key == "cleanup.policy" })
	switch {
	case i < 0:
		return "This user cannot see whether the topic is compacted. If it is, this message replaces all earlier messages with its key."
	case strings.Contains(topic.Configs[i].MaybeValue(), "compact"):
		return "This topic is compacted, so this message replaces all earlier messages with its key."
	}
	return ""
}

// produce writes a record as the user, and sets its partition and offset.
func produce(r *request, record *kgo.Record) error {
	options := []kgo.Opt{
		kgo.RecordDeliveryTimeout(writeTime),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if record.Partition >= 0 {
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	producer, release, err := r.connectWith(options...)
	if err != nil {
		return err
	}
	defer release()
	err = producer.ProduceSync(r.Context(), record).FirstErr()
	if errors.Is(err, kerr.InvalidRecord) {
		return errForm("The topic has refused the message. A compacted topic needs a key, and a relay topic needs valid relay headers.")
	}
	return err
}
