package main

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"
)

// firstLightID is the id of the first light broker. Real brokers have lower ones.
const firstLightID = 101

// lightSize is the size of a cluster whose replicas are all on light brokers.
type lightSize struct{ partitions, brokers int }

func (s lightSize) String() string {
	return fmt.Sprintf("%s partitions on %d light brokers", counted(s.partitions), s.brokers)
}

// lightPlan has the topics of such a cluster. It numbers the partitions of all topics in one row. It is immutable.
type lightPlan struct {
	each     int // partitions of a topic
	brokers  int
	topics   []string
	replicas [][3]int32 // by the partition's number
}

// newLightPlan spreads the replicas evenly, and gives the partitions of each leader different followers.
func newLightPlan(size lightSize, each int) *lightPlan {
	p := &lightPlan{each: each, brokers: size.brokers}
	for t := range size.partitions / each {
		p.topics = append(p.topics, fmt.Sprintf("one-of-the-many-topics-%07d", t))
	}
	n := size.brokers
	for i := range len(p.topics) * each {
		second, third := 1+i/n%(n-1), 1+(i/n+1)%(n-1)
		p.replicas = append(p.replicas, [3]int32{p.brokerID(i), p.brokerID(i + second), p.brokerID(i + third)})
	}
	return p
}

func (p *lightPlan) brokerID(i int) int32 { return int32(firstLightID + i%p.brokers) }

// topicID ends with the index of the topic.
func (p *lightPlan) topicID(topic int) [16]byte {
	id := [16]byte{'l', 'i', 'g', 'h', 't'}
	binary.BigEndian.PutUint32(id[12:], uint32(topic))
	return id
}

// topicOf returns the index of a topic, or false if the plan has none with this name and id.
func (p *lightPlan) topicOf(name []byte, id [16]byte) (int, bool) {
	topic := int(binary.BigEndian.Uint32(id[12:]))
	return topic, topic < len(p.topics) && id == p.topicID(topic) && string(name) == p.topics[topic]
}

// leaderEpoch differs among partitions, so that a mix-up shows.
func (p *lightPlan) leaderEpoch(number int) int32 { return int32(number % 7) }

func (p *lightPlan) hostedBy(broker int32) (numbers []int) {
	for number := range p.replicas {
		if slices.Contains(p.replicas[number][:], broker) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

func (p *lightPlan) partitionPath(number int) string {
	return fmt.Sprintf("/brokers/topics/%s/partitions/%d", p.topics[number/p.each], number%p.each)
}

func (p *lightPlan) stateZnode(number int) []byte {
	r := p.replicas[number]
	return fmt.Appendf(nil, `{"controller_epoch":1,"leader":%d,"version":1,"leader_epoch":%d,"isr":[%d,%d,%d]}`,
		r[0], p.leaderEpoch(number), r[0], r[1], r[2])
}

func (p *lightPlan) topicZnode(topic int) []byte {
	var partitions []string
	for i, r := range p.replicas[topic*p.each:][:p.each] {
		partitions = append(partitions, fmt.Sprintf(`"%d":[%d,%d,%d]`, i, r[0], r[1], r[2]))
	}
	id := p.topicID(topic)
	return fmt.Appendf(nil, `{"partitions":{%s},"topic_id":%q,"adding_replicas":{},"removing_replicas":{},"version":3}`,
		strings.Join(partitions, ","), base64.RawURLEncoding.EncodeToString(id[:]))
}

// write writes the znodes into an empty ZooKeeper, as Kafka 3.9.2 leaves them.
func (p *lightPlan) write(conn *zk.Conn) error {
	w := &znodeWriter{conn: conn}
	for _, path := range []string{"/cluster", "/brokers", "/brokers/ids", "/brokers/topics", "/config", "/config/topics"} {
		w.create(path, nil)
	}
	w.create("/cluster/id", []byte(`{"version":"1","id":"Z3JhY2NodXMtc2NhbGUtMQ"}`))
	w.create("/controller_epoch", []byte("1"))
	for i := range p.brokers {
		w.reserve(p.brokerID(i))
	}
	for topic, name := range p.topics {
		w.create("/config/topics/"+name, []byte(`{"version":1,"config":{}}`))
		w.create("/brokers/topics/"+name, p.topicZnode(topic))
		w.create("/brokers/topics/"+name+"/partitions", nil)
		for number := topic * p.each; number < (topic+1)*p.each; number++ {
			path := p.partitionPath(number)
			w.create(path, nil)
			w.create(path+"/state", p.stateZnode(number))
		}
	}
	return w.flush()
}

// undoCrash gives the partitions of a broker their first states again. No controller may run meanwhile.
func (p *lightPlan) undoCrash(conn *zk.Conn, broker int32) error {
	w := &znodeWriter{conn: conn}
	w.reserve(broker)
	for _, number := range p.hostedBy(broker) {
		w.add(&zk.SetDataRequest{Path: p.partitionPath(number) + "/state", Data: p.stateZnode(number), Version: -1})
	}
	return w.flush()
}

// znodeWriter collects writes in multi requests. It drops all writes after an error, which flush returns.
type znodeWriter struct {
	conn *zk.Conn
	ops  []any
	err  error
}

// opsInMulti keeps a multi of small znodes below ZooKeeper's default limit of 1 MiB.
const opsInMulti = 2000

var openZnode = zk.WorldACL(zk.PermAll)

func (w *znodeWriter) create(path string, data []byte) {
	w.add(&zk.CreateRequest{Path: path, Data: data, Acl: openZnode})
}

// reserve creates the registration of a light broker, without data. That must precede the states of its partitions.
// Otherwise the broker seems to have restarted, and a new controller writes them again.
func (w *znodeWriter) reserve(broker int32) {
	path := fmt.Sprint("/brokers/ids/", broker)
	w.add(&zk.CreateRequest{Path: path, Acl: openZnode, Flags: zk.FlagEphemeral})
	w.err = w.flush() // the transaction is the broker's epoch
}

func (w *znodeWriter) add(op any) {
	w.ops = append(w.ops, op)
	if len(w.ops) == opsInMulti {
		w.err = w.flush()
	}
}

func (w *znodeWriter) flush() error {
	ops := w.ops
	w.ops = nil
	if w.err != nil || len(ops) == 0 {
		return w.err
	}
	if _, err := w.conn.Multi(ops...); err != nil {
		return fmt.Errorf("write znodes: %w", err)
	}
	return nil
}
