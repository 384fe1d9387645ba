package light

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
)

// firstLightID is the id of the first light broker. Real brokers have lower ones.
const firstLightID = 101

// Size is the size of a cluster whose replicas are all on light brokers.
type Size struct{ Partitions, Brokers int }

func (s Size) String() string {
	return fmt.Sprintf("%s partitions on %d light brokers", format.Counted(s.Partitions), s.Brokers)
}

// Plan has the topics of such a cluster. It numbers the partitions of all topics in one row. It is immutable.
type Plan struct {
	Each     int // partitions of a topic
	Brokers  int
	Topics   []string
	Replicas [][3]int32 // by the partition's number
}

// NewPlan spreads the replicas evenly, and gives the partitions of each leader different followers.
func NewPlan(size Size, each int) *Plan {
	p := &Plan{Each: each, Brokers: size.Brokers}
	for t := range size.Partitions / each {
		p.Topics = append(p.Topics, fmt.Sprintf("one-of-the-many-topics-%07d", t))
	}
	n := size.Brokers
	for i := range len(p.Topics) * each {
		second, third := 1+i/n%(n-1), 1+(i/n+1)%(n-1)
		p.Replicas = append(p.Replicas, [3]int32{p.BrokerID(i), p.BrokerID(i + second), p.BrokerID(i + third)})
	}
	return p
}

func (p *Plan) BrokerID(i int) int32 { return int32(firstLightID + i%p.Brokers) }

// topicID ends with the index of the topic.
func (p *Plan) topicID(topic int) [16]byte {
	id := [16]byte{'l', 'i', 'g', 'h', 't'}
	binary.BigEndian.PutUint32(id[12:], uint32(topic))
	return id
}

// TopicOf returns the index of a topic, or false if the plan has none with this name and id.
func (p *Plan) TopicOf(name []byte, id [16]byte) (int, bool) {
	topic := int(binary.BigEndian.Uint32(id[12:]))
	return topic, topic < len(p.Topics) && id == p.topicID(topic) && string(name) == p.Topics[topic]
}

// leaderEpoch differs among partitions, so that a mix-up shows.
func (p *Plan) leaderEpoch(number int) int32 { return int32(number % 7) }

func (p *Plan) HostedBy(broker int32) (numbers []int) {
	for number := range p.Replicas {
		if slices.Contains(p.Replicas[number][:], broker) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

func (p *Plan) partitionPath(number int) string {
	return fmt.Sprintf("/brokers/topics/%s/partitions/%d", p.Topics[number/p.Each], number%p.Each)
}

func (p *Plan) stateZnode(number int) []byte {
	r := p.Replicas[number]
	return fmt.Appendf(nil, `{"controller_epoch":1,"leader":%d,"version":1,"leader_epoch":%d,"isr":[%d,%d,%d]}`,
		r[0], p.leaderEpoch(number), r[0], r[1], r[2])
}

func (p *Plan) TopicZnode(topic int) []byte {
	var partitions []string
	for i, r := range p.Replicas[topic*p.Each:][:p.Each] {
		partitions = append(partitions, fmt.Sprintf(`"%d":[%d,%d,%d]`, i, r[0], r[1], r[2]))
	}
	id := p.topicID(topic)
	return fmt.Appendf(nil, `{"partitions":{%s},"topic_id":%q,"adding_replicas":{},"removing_replicas":{},"version":3}`,
		strings.Join(partitions, ","), base64.RawURLEncoding.EncodeToString(id[:]))
}

// Write writes the znodes into an empty ZooKeeper, as Kafka 3.9.2 leaves them.
func (p *Plan) Write(conn *zk.Conn) error {
	w := &ZnodeWriter{Conn: conn}
	for _, path := range []string{"/cluster", "/brokers", "/brokers/ids", "/brokers/topics", "/config", "/config/topics"} {
		w.Create(path, nil)
	}
	w.Create("/cluster/id", []byte(`{"version":"1","id":"Z3JhY2NodXMtc2NhbGUtMQ"}`))
	w.Create("/controller_epoch", []byte("1"))
	for i := range p.Brokers {
		w.reserve(p.BrokerID(i))
	}
	for topic, name := range p.Topics {
		w.Create("/config/topics/"+name, []byte(`{"version":1,"config":{}}`))
		w.Create("/brokers/topics/"+name, p.TopicZnode(topic))
		w.Create("/brokers/topics/"+name+"/partitions", nil)
		for number := topic * p.Each; number < (topic+1)*p.Each; number++ {
			path := p.partitionPath(number)
			w.Create(path, nil)
			w.Create(path+"/state", p.stateZnode(number))
		}
	}
	return w.Flush()
}

// UndoCrash gives the partitions of a broker their first states again. No controller may run meanwhile.
func (p *Plan) UndoCrash(conn *zk.Conn, broker int32) error {
	w := &ZnodeWriter{Conn: conn}
	w.reserve(broker)
	for _, number := range p.HostedBy(broker) {
		w.add(&zk.SetDataRequest{Path: p.partitionPath(number) + "/state", Data: p.stateZnode(number), Version: -1})
	}
	return w.Flush()
}

// ZnodeWriter collects writes in multi requests. It drops all writes after an error, which flush returns.
type ZnodeWriter struct {
	Conn *zk.Conn
	ops  []any
	err  error
}

// opsInMulti keeps a multi of small znodes below ZooKeeper's default limit of 1 MiB.
const opsInMulti = 2000

var openZnode = zk.WorldACL(zk.PermAll)

func (w *ZnodeWriter) Create(path string, data []byte) {
	w.add(&zk.CreateRequest{Path: path, Data: data, Acl: openZnode})
}

// reserve creates the registration of a light broker, without data. That must precede the states of its partitions.
// Otherwise the broker seems to have restarted, and a new controller writes them again.
func (w *ZnodeWriter) reserve(broker int32) {
	path := fmt.Sprint("/brokers/ids/", broker)
	w.add(&zk.CreateRequest{Path: path, Acl: openZnode, Flags: zk.FlagEphemeral})
	w.err = w.Flush() // the transaction is the broker's epoch
}

func (w *ZnodeWriter) add(op any) {
	w.ops = append(w.ops, op)
	if len(w.ops) == opsInMulti {
		w.err = w.Flush()
	}
}

func (w *ZnodeWriter) Flush() error {
	ops := w.ops
	w.ops = nil
	if w.err != nil || len(ops) == 0 {
		return w.err
	}
	if _, err := w.Conn.Multi(ops...); err != nil {
		return fmt.Errorf("write znodes: %w", err)
	}
	return nil
}
