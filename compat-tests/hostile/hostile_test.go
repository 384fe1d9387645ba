// Package hostile attacks a running broker over its sockets. It checks the broker's memory, its
// log, and the effect on a well-behaved client.
package hostile

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// patience is the time limit for anything that must happen.
const patience = 30 * time.Second

// Limits of the broker's memory growth in bytes.
const (
	oneFrame    = 64 << 20  // growth by one frame
	manyClients = 256 << 20 // growth by ten thousand connections
)

// A target is a broker as an attacker sees it.
type target struct {
	t     tb
	addr  string
	pid   int
	quiet int // resident memory before the attack in bytes
}

// tb has the methods that a target needs. *testing.T and attacker implement it.
type tb interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

// A victim is a broker under attack.
type victim struct {
	*harness.Broker
	target
	t *testing.T
}

// start starts a broker with a topic "t" of one partition. properties are added to the default
// ones.
func start(t *testing.T, properties ...string) *victim {
	t.Helper()
	o := harness.Options{Dirs: []string{filepath.Join(t.TempDir(), "data")}, Properties: append([]string{"auto.create.topics.enable=false"}, properties...)}
	var securedAddress string
	if secured {
		var more []string
		securedAddress, more = securedListener(t)
		o.Properties = append(o.Properties, more...)
	}
	broker := harness.StartGracchus(t, o)
	v := &victim{Broker: broker, t: t, target: target{t: t, addr: cmp.Or(securedAddress, broker.Addr), pid: broker.Pid()}}
	v.create("t", "retention.ms=-1") // the records have old timestamps
	c := v.dial()
	defer c.Close()
	for range 50 { // fill pools and caches before the measurement
		v.produce(c, "t", batch(0, []byte("warm")))
	}
	v.quiet = v.OwnMemory("VmRSS")
	return v
}

// startSmall is start for tests that fill the budgets of requests and responses. These follow the heap, and the limits of
// growth are those of a broker with 1 GiB of memory.
func startSmall(t *testing.T, properties ...string) *victim {
	t.Helper()
	t.Setenv("AUTOMEMLIMIT", harness.HeapShare(t, 1<<30))
	return start(t, properties...)
}

// grown returns the difference between the broker's peak memory and its memory before the
// attack.
func (v *target) grown() int {
	v.t.Helper()
	most, err := harness.OwnMemoryOf(v.pid, "VmHWM")
	if err != nil {
		v.t.Fatal(err)
	}
	return most - v.quiet
}

// expectGrowth fails if the broker's peak memory exceeds its initial memory by more than most
// bytes.
func (v *victim) expectGrowth(most int) {
	v.t.Helper()
	grown := v.grown()
	v.t.Logf("memory: %d MiB at first, %d MiB more at most", v.quiet>>20, grown>>20)
	if grown > most {
		v.t.Errorf("the memory grew by %d MiB, want at most %d", grown>>20, most>>20)
	}
}

func (v *target) dial() net.Conn {
	v.t.Helper()
	return v.dialWith(nil)
}

// dialWith is like dial. control sets options of the socket before it connects, and may be nil.
func (v *target) dialWith(control func(network, address string, c syscall.RawConn) error) net.Conn {
	v.t.Helper()
	c, err := (&net.Dialer{Timeout: patience, Control: control}).Dial("tcp", v.addr)
	if err != nil {
		v.t.Fatal(err)
	}
	c = v.enter(c)
	c.SetDeadline(time.Now().Add(5 * patience))
	return c
}

// dialFrom is like dial, for many connections. It distributes them over several local
// addresses, because each address has a limited number of ports.
func (v *target) dialFrom(i int) net.Conn {
	v.t.Helper()
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(2+i%8))}, Timeout: patience}
	c, err := from.Dial("tcp", v.addr)
	if err != nil {
		v.t.Fatalf("connection %d: %v", i, err)
	}
	return v.enter(c)
}

// ask sends a frame and returns the response, without its size and correlation id.
func ask(c net.Conn, frame []byte) ([]byte, error) {
	sent := make(chan error, 1)
	go func() {
		_, err := c.Write(frame)
		sent <- err
	}()
	response, err := receive(c)
	return response, errors.Join(err, <-sent)
}

func receive(c net.Conn) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil, err
	}
	response := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c, response); err != nil {
		return nil, err
	}
	return response[4:], nil
}

// request sends a request and decodes the response.
func (v *target) request(c net.Conn, req kmsg.Request, version int16) kmsg.Response {
	v.t.Helper()
	req.SetVersion(version)
	response, err := ask(c, frame(req))
	if err != nil {
		v.t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	if req.IsFlexible() && req.Key() != 18 {
		response = response[1:]
	}
	resp := req.ResponseKind()
	resp.SetVersion(version)
	if err := resp.ReadFrom(response); err != nil {
		v.t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return resp
}

func (v *target) create(topic string, configs ...string) {
	v.t.Helper()
	v.createPartitioned(topic, 1, configs...)
}

func (v *target) createPartitioned(topic string, partitions int32, configs ...string) {
	v.t.Helper()
	c := v.dial()
	defer c.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 15000
	one := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: partitions, ReplicationFactor: 1}
	for _, nameValue := range configs {
		name, value, _ := strings.Cut(nameValue, "=")
		one.Configs = append(one.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req.Topics = append(req.Topics, one)
	if made := v.request(c, req, 7).(*kmsg.CreateTopicsResponse).Topics[0]; made.ErrorCode != 0 {
		v.t.Fatalf("creation of %s: error code %d", topic, made.ErrorCode)
	}
}

// produce sends a batch and returns the error code.
func (v *target) produce(c net.Conn, topic string, records []byte) int16 {
	v.t.Helper()
	return v.request(c, produceTo(topic, records), 9).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
}

func produceTo(topic string, records []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 10000
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = records
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{p}}}
	return req
}

// expectStop stops the broker. Open connections of attackers must not delay the stop.
func (v *victim) expectStop() {
	v.t.Helper()
	begin := time.Now()
	v.StopCleanly(v.t)
	if took := time.Since(begin); took > 20*time.Second {
		v.t.Errorf("the stop took %v, want at most 20s", took)
	}
}

// lines returns the number of lines in the broker's log that contain all the words.
func (v *victim) lines(words ...string) (n int) {
	for l := range strings.Lines(v.Output()) {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(l, w) }) {
			n++
		}
	}
	return n
}

// waitLines waits until exactly n lines match.
func (v *victim) waitLines(want int, words ...string) {
	v.t.Helper()
	poll.Within(patience).Reaches(func() bool { return v.lines(words...) >= want })
	if got := v.lines(words...); got != want {
		v.t.Errorf("%d lines with %q, want %d:\n%s", got, words, want, v.Tail(10))
	}
}
