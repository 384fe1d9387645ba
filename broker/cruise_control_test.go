package broker_test

import (
	"bytes"
	"encoding/binary"
	"maps"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// reported is a record for Cruise Control, as its own code reads it.
type reported struct {
	id, scope byte
	at        int64
	broker    int32
	topic     string
	partition int32
	value     float64
}

func readReported(t *testing.T, r *kgo.Record) (m reported) {
	t.Helper()
	from := bytes.NewReader(r.Value)
	read := func(to any) {
		if err := binary.Read(from, binary.BigEndian, to); err != nil {
			t.Fatalf("%x: %v", r.Value, err)
		}
	}
	var version byte
	for _, to := range []any{&m.scope, &version, &m.id, &m.at, &m.broker} {
		read(to)
	}
	key := strconv.Itoa(int(m.broker))
	if m.scope > 0 {
		var length int32
		read(&length)
		name := make([]byte, length)
		read(name)
		m.topic = string(name)
	}
	switch m.scope {
	case 1:
		key = m.topic
	case 2:
		read(&m.partition)
	}
	read(&m.value)
	if version != 0 || from.Len() > 0 || string(r.Key) != key || r.Timestamp.UnixMilli() != m.at {
		t.Errorf("version %d, %d bytes too many, key %q (want %q), timestamp %v: %+v", version, from.Len(), r.Key, key, r.Timestamp, m)
	}
	return m
}

// Each broker of a cluster reports all that Cruise Control needs, once in an interval.
func TestCruiseControlInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		var hosts []*simulator.Host
		for id := 1; id <= 2; id++ {
			properties := simulator.MemberProperties(id)
			maps.Copy(properties, map[string]string{
				"metric.reporters": "com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter",
				"cruise.control.metrics.reporter.metrics.reporting.interval.ms": "20000",
				"cruise.control.metrics.topic.auto.create":                      "true",
				"cruise.control.metrics.topic.num.partitions":                   "3",
				"cruise.control.metrics.topic.replication.factor":               "1",
				"cruise.control.metrics.topic.retention.ms":                     "3600000",
			})
			h := z.Host.Neighbour()
			b := h.Start(t, properties)
			defer simulator.Stop(t, b)
			hosts = append(hosts, h)
		}
		synctest.Wait() // the controller has heard of the second broker
		c := hosts[0].Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer c.Close()
		simulator.CreateTopicWithReplicas(t, c, 2, "a.b", 4, nil)
		begun := time.Now()
		simulator.Produce(t, c, "a.b", 4, "one", "two", "three")
		time.Sleep(time.Minute)

		const topic = "__CruiseControlMetrics"
		admin := kadm.NewClient(c)
		configs, err := admin.DescribeTopicConfigs(t.Context(), topic)
		if err != nil {
			t.Fatal(err)
		}
		for _, one := range configs[0].Configs {
			if one.Key == "retention.ms" && one.MaybeValue() != "3600000" {
				t.Errorf("the topic keeps records for %s ms", one.MaybeValue())
			}
		}
		reader := hosts[0].Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		defer reader.Close()
		ends, err := admin.ListEndOffsets(t.Context(), topic)
		if err != nil || len(ends[topic]) != 3 {
			t.Fatalf("the topic has the partitions %v, %v", ends, err)
		}
		left := int64(0)
		ends.Each(func(o kadm.ListedOffset) { left += o.Offset })

		ofBroker := map[int32]map[int64]map[byte]float64{1: {}, 2: {}} // by broker, time and id
		var records, replicated float64                                // in all reports of a topic
		sizes := map[int32]int{}
		for left > 0 {
			fetches := reader.PollFetches(t.Context())
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			fetches.EachRecord(func(r *kgo.Record) {
				left--
				switch m := readReported(t, r); {
				case m.scope == 0:
					if ofBroker[m.broker][m.at] == nil {
						ofBroker[m.broker][m.at] = map[byte]float64{}
					}
					ofBroker[m.broker][m.at][m.id] = m.value
					if m.id == 6 {
						replicated += m.value * 20
					}
				case m.topic != "a_b": // the metrics of Kafka have no dots in names of topics
				case m.id == 15:
					records += m.value * 20
				case m.id == 4 && m.value > 0 && m.at > begun.UnixMilli():
					sizes[m.partition]++
				}
			})
		}
		for broker, reports := range ofBroker {
			if len(reports) < 2 || len(reports) > 3 {
				t.Errorf("broker %d sent %d reports in a minute, want one in 20 s", broker, len(reports))
			}
			for at, values := range reports {
				if len(values) != 55 {
					t.Errorf("broker %d sent %d metrics at %d: %v", broker, len(values), at, values)
				}
			}
		}
		if records < 11.99 || records > 12.01 || replicated < 100 || len(sizes) != 4 {
			t.Errorf("%v records were reported, want 12; %v bytes were replicated; sizes of the partitions %v", records, replicated, sizes)
		}
	})
}
