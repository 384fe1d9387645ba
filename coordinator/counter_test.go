package coordinator

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file is a whole coordinator, as small as one can be: a counter for each key, which is
// deleted when nobody has added to it for an hour.

const counterTopic = "__counters"

// counter is the state machine. Its value is what the log says.
type counter struct {
	key     string
	value   int64
	base    int64 // of the batch that has the value; −1 if there is none
	addedAt time.Time
	pending []*addition // being written
	dead    bool
	room    Usage
}

// addition adds n to a counter. It is the request and the record.
type addition struct {
	key     string
	n       int64 // 0 deletes the counter
	value   int64 // the sum, which the record has
	now     time.Time
	kind    Kind
	respond func(value int64, err error)
	built   func() // called while the batch is built, for TestLeadershipIsLostBeforeTheAppend
}

func (a *addition) Size() int  { return 100 + len(a.key) }
func (a *addition) Kind() Kind { return a.kind }
func (a *addition) AppendTo(b *BatchBuilder) {
	if a.built != nil {
		a.built()
	}
	b.Key = append(b.Key[:0], a.key...)
	if a.n == 0 {
		b.AddTombstone(a.now.UnixMilli())
		return
	}
	b.Value = binary.BigEndian.AppendUint64(b.Value[:0], uint64(a.value))
	b.Add(a.now.UnixMilli())
}

const counterBytes = 200

func (c *counter) add(now time.Time, a *addition, fx *Effects[func()]) {
	if fx.NoRoom = c.room.Bytes < 0; c.dead || fx.NoRoom {
		fx.Do(func() { a.respond(0, kerr.CoordinatorNotAvailable) })
		return
	}
	a.key, a.now, a.value = c.key, now, c.value+a.n
	for _, p := range c.pending {
		a.value += p.n
	}
	c.pending = append(c.pending, a)
	fx.Write(a)
}

func (c *counter) Written(now time.Time, w Write, base int64, err error, fx *Effects[func()]) {
	a := w.(*addition)
	c.pending = slices.DeleteFunc(c.pending, func(p *addition) bool { return p == a })
	if err == nil && base >= c.base { // the result of a later batch can come first
		c.value, c.base, c.addedAt, c.dead = a.value, base, now, c.dead || a.n == 0
	}
	if a.respond != nil {
		fx.Do(func() { a.respond(a.value, err) })
	}
}

func (c *counter) expire(now time.Time, fx *Effects[func()]) int {
	if c.base < 0 { // a scan can find a new counter before its first addition
		return 0
	}
	if now.Sub(c.addedAt) < time.Hour || len(c.pending) > 0 {
		return 0
	}
	w := &addition{key: c.key, now: now}
	c.pending = append(c.pending, w)
	fx.Write(w)
	return 1
}

func (c *counter) Loaded(now time.Time, _ *Effects[func()]) { c.addedAt = now }
func (c *counter) Resign(time.Time, *Effects[func()])       { c.dead = true }
func (c *counter) Tick(now time.Time, fx *Effects[func()])  { c.expire(now, fx) }
func (c *counter) NextTick() time.Time                      { return time.Time{} }
func (c *counter) Dead() bool                               { return c.dead }
func (c *counter) Usage() Usage                             { return Usage{Bytes: counterBytes, Requests: len(c.pending)} }
func (c *counter) SetRoom(room Usage)                       { c.room = room }

type counterLoader map[string]*counter

func (l counterLoader) Add(r Record) error {
	switch {
	case r.Value == nil:
		delete(l, string(r.Key))
	case len(r.Value) != 8:
		return errors.New("not a counter")
	default:
		l[string(r.Key)] = &counter{key: string(r.Key), base: r.BatchOffset, value: int64(binary.BigEndian.Uint64(r.Value))}
	}
	return nil
}

func (l counterLoader) Finish(time.Time) map[string]*counter { return l }

type (
	counters      = Runtime[*counter, func()]
	counterConfig = Config[*counter, func()]
)

// newCounters returns the coordinator. Its topic has two partitions.
func newCounters(log Log, change ...func(*counterConfig)) *counters {
	cfg := counterConfig{
		Topic:     counterTopic,
		Keys:      "counters",
		New:       func(key string) *counter { return &counter{key: key, base: -1} },
		NewLoader: func() Loader[*counter] { return counterLoader{} },
		Do:        func(_ *Entry[*counter, func()], respond func()) { respond() },
		Scans: []Scan[*counter, func()]{{
			Interval: time.Minute, Step: (*counter).expire, Done: func(int) {},
		}},
		PartitionCount:  func(context.Context) (int32, error) { return 2, nil },
		Log:             log,
		Acks:            -1,
		AppendTimeout:   5 * time.Second,
		LoadBufferBytes: 1 << 20,
		Max:             Usage{Bytes: 1 << 20, Requests: 100},
		MaxBytesSetting: "counters.memory.bytes",
	}
	for _, f := range change {
		f(&cfg)
	}
	return New(cfg)
}

// addTo is the request of a client.
func addTo(r *counters, key string, n int64, respond func(value int64, err error)) {
	e, err := r.GetOrCreate(key)
	if err != nil {
		respond(0, err)
		return
	}
	var fx Effects[func()]
	c, now := e.Begin()
	c.add(now, &addition{n: n, respond: respond}, &fx)
	e.End(&fx)
}

// get returns the value of a counter that exists.
func get(r *counters, key string) (int64, error) {
	e, err := r.Get(key)
	if err != nil {
		return 0, err
	}
	if e == nil {
		return 0, errors.New("no such counter")
	}
	defer e.Unlock()
	return e.Lock().value, nil
}

const leader, notLeader = true, false

func role(n int32, leads bool, epoch int32) RoleChange {
	return RoleChange{Partition: protocol.TopicPartition{Topic: counterTopic, Partition: n}, Leader: leads, Epoch: epoch}
}

func lead(r *counters, log *coordinatortest.Log, n, epoch int32) {
	log.Lead(n, epoch)
	r.RoleChanged(role(n, leader, epoch))
}

func follow(r *counters, log *coordinatortest.Log, n, epoch int32) {
	log.Lead(n, -1)
	r.RoleChanged(role(n, notLeader, epoch))
}
