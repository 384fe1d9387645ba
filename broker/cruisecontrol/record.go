package cruisecontrol

import (
	"encoding/binary"
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file encodes metrics as the records that Cruise Control reads from its metrics topic. The value of a record has these
// big-endian fields, with their sizes in bytes:
//
//	scope (1), version (1), metric id (1), time (8), broker (4), [topic length (4), topic, [partition (4)]], value (8)

// fixedFieldBytes is the size of all these fields but the topic.
const fixedFieldBytes = 31

// scope says to what a metric belongs. It is the first byte of a record.
type scope byte

const (
	ofBroker scope = iota
	ofTopic
	ofPartition
)

const recordVersion = 0

// records collects the records with the metrics that one broker reports at one time.
type records struct {
	broker int32
	now    time.Time
	all    []*kgo.Record
}

// addBroker adds a metric of the broker. id is Cruise Control's number for the metric. The record's key is the broker's id.
func (r *records) addBroker(id byte, value float64) {
	const noTopic = 0
	r.add(strconv.Itoa(int(r.broker)), r.head(ofBroker, id, noTopic), value)
}

// addTopic adds a metric of a topic. Its key is the topic, so that one reader gets all records about a topic.
func (r *records) addTopic(id byte, topic string, value float64) {
	topic = metricTopicName(topic)
	b := appendText(r.head(ofTopic, id, len(topic)), topic)
	r.add(topic, b, value)
}

// addPartition adds a metric of a partition. Its key is the broker's id.
func (r *records) addPartition(id byte, topic string, partition int32, value float64) {
	topic = metricTopicName(topic)
	b := appendText(r.head(ofPartition, id, len(topic)), topic)
	r.add(strconv.Itoa(int(r.broker)), binary.BigEndian.AppendUint32(b, uint32(partition)), value)
}

// head returns the beginning of a record: the scope, the version, the metric's id, the time and the broker. topicBytes is the
// length of the topic name that will follow. It is used only to allocate enough room for the whole record.
func (r *records) head(s scope, id byte, topicBytes int) []byte {
	b := append(make([]byte, 0, fixedFieldBytes+topicBytes), byte(s), recordVersion, id)
	b = binary.BigEndian.AppendUint64(b, uint64(r.now.UnixMilli()))
	return binary.BigEndian.AppendUint32(b, uint32(r.broker))
}

func appendText(b []byte, text string) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(text))), text...)
}

// add completes the fields in b with the value, and adds the record.
func (r *records) add(key string, b []byte, value float64) {
	b = binary.BigEndian.AppendUint64(b, math.Float64bits(value))
	r.all = append(r.all, &kgo.Record{Key: []byte(key), Value: b, Timestamp: r.now})
}
