package cluster

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// lastingProducer writes one record to the first partition of a topic.
type lastingProducer func(topic, value string)

func lastingFranz(s *site) lastingProducer {
	producer := s.newClient()
	return func(topic, value string) {
		require(s.t, value, producer.ProduceSync(within(s.t, mirrorPatience), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
}

func lastingLibrdkafka(s *site) lastingProducer {
	program := exec.Command(harness.Fetch(s.t, "python"), "../clients/lasting_producer.py", strings.Join(s.cluster.Addrs(), ","))
	input, err := program.StdinPipe()
	require(s.t, "the producer's input", err)
	p := harness.StartProcess(s.t, "librdkafka", program)
	return func(topic, value string) {
		_, err := fmt.Fprintln(input, topic, value)
		require(s.t, value, err)
		if result := p.WaitFor("result "+value+" (.*)", mirrorPatience)[1]; result != "None" {
			s.t.Fatalf("%s: %s", value, result)
		}
	}
}

// TestMirrorOwnProducers lets a producer from before the mirror write to a promoted topic. A producer of the source has had its id.
func TestMirrorOwnProducers(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*site) lastingProducer{"franz-go": lastingFranz, "librdkafka": lastingLibrdkafka} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const topic = "orders"
			o := harness.ClusterOptions{Brokers: 1}
			m := newMirror(startSite(t, o), startSite(t, o))
			m.source.createTopic(topic, 1)
			m.target.createTopic("own", 1)
			theirs, ours := start(m.source), start(m.target)
			ours("own", "first")
			var want []string
			write := func(producer lastingProducer, n int) {
				for range n {
					want = append(want, fmt.Sprint("value-", len(want)))
					producer(topic, want[len(want)-1])
				}
			}
			write(theirs, 8)
			m.run("create", "--topics", topic)
			m.run("promote", "--still", "1s")
			write(ours, 3)
			m.target.killAll()
			m.target.startAll()
			write(ours, 7)
			ours("own", "last")

			records := m.target.read(topic)[0].committed
			var got []string
			for _, r := range records {
				got = append(got, string(r.Value))
				if r.ProducerID != records[0].ProducerID {
					t.Errorf("%s has the producer id %d, want %d as all others", r.Value, r.ProducerID, records[0].ProducerID)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("the topic has %v, want %v", got, want)
			}
		})
	}
}
