package floor_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func TestMain(m *testing.M) { benchtest.Main(m) }

// A client reads from the floor what a broker has written, and notices no difference.
func TestFloorServesConsumers(t *testing.T) {
	f, err := floor.Start(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Stop()
	broker := harness.StartGracchus(t, harness.Options{})
	for topic, l := range map[string]workload.Records{
		"small": {Record: 100, Batch: 16 << 10, Codec: "none", Acks: "all", Bytes: 3 << 20},
		"large": {Record: 1 << 10, Batch: 1 << 20, Codec: "zstd", Acks: "all", Bytes: 8 << 20},
	} {
		if err := setup.CreateTopics(broker.Addr, 1, topic); err != nil {
			t.Fatal(err)
		}
		if _, err := workload.Produce(broker.Addr, topic, l, payload.Make(l.Record, 1000)); err != nil {
			t.Fatal(err)
		}
		if err := f.Serve(topic, filepath.Join(broker.Options.Dirs[0], topic+"-0")); err != nil {
			t.Fatal(err)
		}
		of := map[string]workload.Traffic{}
		for name, addr := range map[string]string{"broker": broker.Addr, "floor": f.KafkaAddr} {
			if of[name], err = workload.Consume(addr, topic, l); err != nil {
				t.Fatalf("%s, %v: %v", name, l, err)
			}
		}
		if b, f := of["broker"], of["floor"]; f.Values != b.Values || f.Batches < b.Batches || f.Wire > b.Wire+b.Wire/50 {
			t.Errorf("%v: the floor sent %+v, but the broker %+v", l, f, b)
		}
	}
}

// Records produced to the floor reach a waiting consumer and a later one.
func TestFloorRelays(t *testing.T) {
	f, err := floor.Start(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Stop()
	for range 2 { // the second round begins with an empty partition
		if err := f.Relay("waiting"); err != nil {
			t.Fatal(err)
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(f.KafkaAddr), kgo.DefaultProduceTopic("waiting"), kgo.ProducerLinger(0),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"waiting": {0: kgo.NewOffset().At(0)}}))
		if err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			want := fmt.Sprint(i)
			if err := client.ProduceSync(t.Context(), kgo.StringRecord(want)).FirstErr(); err != nil {
				t.Fatal(err)
			}
			got := client.PollFetches(t.Context()).Records()
			if len(got) != 1 || got[0].Offset != int64(i) || string(got[0].Value) != want {
				t.Errorf("record %d was read as %v, want %q", i, got, want)
			}
		}
		client.Close()
	}
	if err := f.Relay("later"); err != nil {
		t.Fatal(err)
	}
	l := workload.Records{Record: 1 << 10, Batch: 16 << 10, Codec: "none", Acks: "all", Bytes: 1 << 20}
	sent, err := workload.Produce(f.KafkaAddr, "later", l, payload.Make(l.Record, 1000))
	if err != nil {
		t.Fatal(err)
	}
	got, err := workload.Consume(f.KafkaAddr, "later", l)
	if err != nil || got.Values != sent.Values || got.Wire < sent.Wire*9/10 {
		t.Errorf("sent %+v, but read %+v, error %v", sent, got, err)
	}
}

func TestProcessorTimeAndMemory(t *testing.T) {
	f, err := floor.Start(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Stop()
	const n, size = 200, 100000
	wrote, err := f.Spent(func() error { return f.Write(n, size) })
	if err != nil || wrote <= 0 || wrote > 10*time.Second {
		t.Errorf("writing took %v, error %v; want up to 10s", wrote, err)
	}
	if info, err := os.Stat(f.File); err != nil || info.Size() != n*size {
		t.Errorf("the floor's file %v, error %v; want %d bytes", info, err, n*size)
	}
	const fewer = 10
	if _, err := workload.WriteAtFloor(f, workload.Traffic{Values: fewer * size, Requests: fewer, Wire: fewer * size}, f.Write); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(f.File); err != nil || info.Size() != fewer*size {
		t.Errorf("the floor's file in the next turn %v, error %v; want %d bytes", info, err, fewer*size)
	}
	m, err := process.MemoryOf(os.Getpid())
	if err != nil || m.Resident < 1<<20 || m.Peak < m.Resident || m.Peak > 1<<36 {
		t.Errorf("memory %+v, error %v; want plausible numbers", m, err)
	}
	if _, err := process.CPUTime(1 << 22); err == nil {
		t.Error("a process that does not exist has processor time")
	}
}
