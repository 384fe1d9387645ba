package machine

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

const beginMS = 1_700_000_000_000

// world is a relay partition with its leader, its targets and a clock.
type world struct {
	testing.TB
	now         int64
	log         *memLog
	topics      topics
	values      map[string]string
	settings    *relayconfig.Settings // the parsed values
	limits      Limits
	pressure    Pressure
	machine     *Machine
	sends       []Send // under way
	wakeMS      int64
	producer    int64
	keepMS      int64
	inspections []Inspection // under way
	losses      []Loss
	resent      int
	view        string // of the targets, as the leader last saw it
	trimHangs   bool
}

// newWorld has the topics out, checks and failed, and a route for all records to out. settings are
// NAME=VALUE without the prefix.
func newWorld(t testing.TB, settings ...string) *world {
	w := &world{
		TB: t, now: beginMS, log: &memLog{openSince: -1, segmentBytes: 1 << 20}, limits: DefaultLimits(),
		topics: topics{"out": {partitions: 1}, "checks": {partitions: 1}, "failed": {partitions: 1}},
		values: map[string]string{},
	}
	w.limits.TickMS = 1 // so that tests can name exact times
	w.set(append([]string{"enable=true", "route.out=#", "failed.topic=failed", "check.topic=checks", "check.backoff.ms=1000,2000", "check.max=3"}, settings...)...)
	w.load()
	return w
}

// set changes settings. An empty value removes one.
func (w *world) set(settings ...string) {
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		w.values[relayconfig.Prefix+name] = value
	}
	maps.DeleteFunc(w.values, func(_, value string) bool { return value == "" })
	parsed, err := relayconfig.Parse(w.values)
	w.must(err)
	w.settings = parsed
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) config() Config {
	return Config{
		Partition: protocol.TopicPartition{Topic: "in", Partition: 7}, Log: w.log,
		Settings:   func() (*relayconfig.Settings, error) { return w.settings, nil },
		Partitions: func(topic string) int32 { return w.topics.partitions(topic) }, Limits: w.limits,
		Leadership: func(tp protocol.TopicPartition) (Leadership, bool) { return w.topics.leadership(tp) },
		KeepMS:     func() int64 { return w.keepMS },
		Pressure:   func(int64) Pressure { return w.pressure }, Reserve: func(int) error { return nil },
	}
}

// load gives the partition a new leader.
func (w *world) load() {
	w.Helper()
	m, err := Load(w.Context(), w.config(), w.now)
	w.must(err)
	w.machine, w.sends, w.inspections = m, nil, nil
}

// msg is a record: its key ("" for none), its value, and headers as NAME=VALUE.
type msg struct {
	key, value string
	headers    []string
}

func plain(key, value string, headers ...string) msg { return msg{key, value, headers} }

func half(id string, headers ...string) msg {
	return msg{id, id, append([]string{"relay.action=half", "relay.id=" + id}, headers...)}
}

func timer(id string, delayMS int64) msg {
	return msg{id, id, []string{"relay.id=" + id, fmt.Sprint("relay.delay.ms=", delayMS)}}
}

func decision(verb, id string) msg {
	return msg{id, verb + " " + id, []string{"relay.action=" + verb, "relay.id=" + id}}
}

func (w *world) batch(b *record.Builder, messages ...msg) record.Batch {
	b.SetLogAppendTime(w.now)
	for _, m := range messages {
		var headers []record.Header
		for _, h := range m.headers {
			name, value, _ := strings.Cut(h, "=")
			headers = append(headers, record.Header{Key: []byte(name), Value: []byte(value)})
		}
		var key []byte
		if m.key != "" {
			key = []byte(m.key)
		}
		b.Append(1, key, []byte(m.value), headers...)
	}
	batch, err := b.Build()
	w.must(err)
	return batch
}

// append appends a batch, which is not committed yet, and returns its offset.
func (w *world) append(b record.Batch) int64 {
	offset, err := w.log.appendBatch(b)
	w.must(err)
	return offset
}

// produce appends and commits a batch. The leader does not run.
func (w *world) produce(messages ...msg) {
	w.append(w.batch(record.NewBuilder(), messages...))
	w.log.committed = w.log.end
}

func (w *world) step() {
	w.Helper()
	if view := w.topics.view(); view != w.view {
		w.view = view
		w.machine.TargetsChanged()
	}
	e, err := w.machine.Step(w.now)
	w.must(err)
	w.inspections = append(w.inspections, e.Inspections...)
	for _, repair := range e.Repairs {
		w.resent += repair.Resent
	}
	for _, s := range e.Sends {
		also := s.Also
		s.Also = nil
		w.sends = append(w.sends, s)
		for _, to := range also {
			w.sends = append(w.sends, s.Apart(to))
		}
	}
	w.wakeMS = e.WakeMS
	for _, loss := range e.Losses {
		w.losses = append(w.losses, loss)
		w.machine.LossRecorded(loss)
		w.wakeMS = w.now
	}
	if e.NeedProducerID {
		w.producer++
		w.machine.SetProducerID(w.producer)
		w.wakeMS = w.now
	}
	if e.Trim > 0 && !w.trimHangs {
		if e.Trim > w.log.committed {
			w.Fatalf("the new log start %d is above the high watermark %d", e.Trim, w.log.committed)
		}
		w.log.moveStart(e.Trim)
		w.machine.Trimmed(true, w.now)
		w.wakeMS = w.now
	}
}

// inspect completes an inspection.
func (w *world) inspect(i int) {
	in := w.inspections[i]
	w.inspections = slices.Delete(w.inspections, i, i+1)
	w.machine.Inspected(w.topics.inspect(in), w.now)
}

// settle commits, steps and delivers until the leader waits for the clock.
func (w *world) settle() {
	w.Helper()
	for range 1_000_000 {
		w.log.committed = w.log.end
		w.step()
		if len(w.sends)+len(w.inspections) == 0 && w.log.committed == w.log.end && (w.wakeMS == 0 || w.wakeMS > w.now) {
			return
		}
		for len(w.inspections) > 0 {
			w.inspect(0)
		}
		sends := w.sends
		w.sends = nil
		for _, s := range sends {
			w.must(w.machine.Sent(w.topics.send(s, w.now), w.now))
		}
	}
	w.Fatal("the leader does not come to rest")
}

// pass lets time pass. The leader runs only at the times that it has asked for.
func (w *world) pass(ms int64) {
	w.Helper()
	end := w.now + ms
	for w.settle(); w.wakeMS != 0 && w.wakeMS <= end; w.settle() {
		w.now = w.wakeMS
	}
	w.now = end
}

// want checks the forwarded records in a topic. Each is its value, and then its error, target or check number.
func (w *world) want(topic string, want ...string) {
	w.Helper()
	var got []string
	for _, c := range w.topics[topic].forwarded {
		parts := []string{c.value, c.header("relay.error"), c.header("relay.target"), c.header("relay.check")}
		got = append(got, strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), " "))
	}
	if !slices.Equal(got, want) {
		w.Errorf("%s has %.40q, want %.40q", topic, got, want)
	}
}

func (w *world) wantPending(want int64) {
	w.Helper()
	if c := w.machine.Counts(); c.Pending() != want {
		w.Errorf("the counts are %+v, want %d pending", c, want)
	}
}
