package single

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	CPUPer1000 = "cpu s/1,000 connections"
	slowest    = "slowest s"
	// handshakeRate is the number of new connections a second. Both brokers reach it. At lower rates, the
	// processors sleep in between, and wake up with cold caches.
	handshakeRate = 100
)

// tlsKeys are the kinds of keys of the brokers' certificates. Each broker has a listener for each.
var tlsKeys = []string{workload.KeyRSA, workload.KeyECDSA}

// tlsBroker is a broker with its TLS listeners.
type tlsBroker struct {
	*harness.Broker
	listeners map[string]string // address, by the kind of key
}

// TLSScenario measures records and new connections over TLS 1.3.
func TLSScenario(b *runner.Bench) error {
	certificates := workload.NewCertificates(b)
	f, err := floor.Start(b.TempDir())
	if err != nil {
		return err
	}
	b.Cleanup(f.Stop)
	brokers := map[string]tlsBroker{}
	for _, subject := range b.Brokers {
		brokers[subject] = startWithTLS(b, subject, certificates)
	}
	records := []workload.Records{
		{Record: 1 << 10, Batch: workload.SmallBatch, Codec: "none", Acks: "all", Bytes: b.Scale.SmallBatches},
		{Record: 1 << 10, Batch: 1 << 20, Codec: "none", Acks: "all", Bytes: b.Scale.LargeBatches},
	}
	records = runner.Some(b.Scale, records)
	for _, subject := range b.Brokers {
		if err := workload.HeatRecords(b, subject, kgo.SeedBrokers(brokers[subject].listeners[tlsKeys[0]]), certificates.Client()); err != nil {
			return err
		}
	}
	cells := 2*len(records) + 2*len(tlsKeys) + 1
	for i, l := range records {
		b.Progress.At(2*i, cells, "produce over TLS, "+l.String())
		if err := tlsRecords(b, f, brokers, certificates, l); err != nil {
			return err
		}
	}
	if err := heatHandshakes(b, brokers, certificates); err != nil {
		return err
	}
	for i, key := range tlsKeys {
		b.Progress.At(2*len(records)+2*i, cells, "connections, "+key)
		if err := tlsConnections(b, f, brokers, certificates, key); err != nil {
			return err
		}
	}
	for _, subject := range b.Brokers {
		brokers[subject].StopCleanly(b)
	}
	b.Progress.At(cells-1, cells, idleTLS)
	return tlsMemory(b, certificates)
}

// heatHandshakes opens and closes many connections before they are measured. Kafka's handshakes get
// cheaper for thousands of connections, and a warm-up at handshakeRate would take minutes.
func heatHandshakes(b *runner.Bench, brokers map[string]tlsBroker, certificates *workload.Certificates) error {
	for _, subject := range b.Brokers {
		b.Progress.Say("warming up the handshakes of " + subject)
		err := parallel.Run(len(tlsKeys), func(i int) error {
			for range b.Scale.HandshakeHeat / len(tlsKeys) {
				w, err := wire.DialTLS(brokers[subject].listeners[tlsKeys[i]], certificates.Config)
				if err != nil {
					return err
				}
				_ = w.Close() // only frees it
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// idleTLS is the cell with the memory of idle connections.
const idleTLS = "idle connections"

// tlsMemory measures the memory of idle connections. Each round starts a new broker, because memory
// grows only once.
func tlsMemory(b *runner.Bench, certificates *workload.Certificates) error {
	key := tlsKeys[len(tlsKeys)-1] // its handshakes are the fastest
	var turns []runner.Turn
	for _, subject := range b.Brokers {
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			broker := startWithTLS(b, subject, certificates)
			defer broker.StopCleanly(b)
			var open []*wire.Conn
			defer func() { wire.HangUp(open) }()
			connect := func(n int) (process.Memory, error) {
				for range n {
					w, err := wire.DialTLS(broker.listeners[key], certificates.Config)
					if err != nil {
						return process.Memory{}, err
					}
					open = append(open, w)
				}
				time.Sleep(b.Scale.Idle / 2)
				return process.MemoryOf(broker.Pid())
			}
			before, err := connect(20) // a broker allocates some things for its first connections only
			if err != nil {
				return nil, err
			}
			n := b.Scale.Connections / 5
			after, err := connect(n)
			return results.Values{results.GrownPerConnection: float64(after.Resident-before.Resident) / 1e3 / float64(n)}, err
		}})
	}
	return b.Measure(idleTLS, results.NewProcess, b.Scale.LongRounds, turns)
}

func startWithTLS(b *runner.Bench, subject string, certificates *workload.Certificates) tlsBroker {
	started := tlsBroker{listeners: map[string]string{}}
	listeners, protocols := "listeners=PLAINTEXT://127.0.0.1:0", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT"
	var own []string
	for i, key := range tlsKeys {
		name := fmt.Sprintf("TLS%d", i)
		started.listeners[key] = fmt.Sprintf("127.0.0.1:%d", harness.FreePort(b))
		listeners += "," + name + "://" + started.listeners[key]
		protocols += "," + name + ":SSL"
		prefix := "listener.name." + strings.ToLower(name) + ".ssl."
		own = append(own, prefix+"keystore.type=PEM", prefix+"keystore.location="+certificates.Stores[key],
			prefix+"enabled.protocols=TLSv1.3", prefix+"cipher.suites="+tls.CipherSuiteName(workload.TLSSuite))
	}
	started.Broker = b.Start(subject, append(own, listeners, protocols)...)
	return started
}

// tlsRecords measures producing and consuming the same records.
func tlsRecords(b *runner.Bench, f *floor.Process, brokers map[string]tlsBroker, certificates *workload.Certificates, l workload.Records) error {
	key := tlsKeys[0] // the records are encrypted in the same way with each
	floorAddr, err := f.Decrypt(certificates.Stores[key])
	if err != nil {
		return err
	}
	var last workload.Traffic // the floor must handle the same traffic
	var producing, consuming []runner.Turn
	topic := b.Topic()
	for _, subject := range b.Brokers {
		broker, c := brokers[subject], b.Running[subject]
		producing = append(producing, runner.Turn{Subject: subject, Measure: func() (values results.Values, err error) {
			values, last, err = workload.ProduceOnce(b, c, l, kgo.SeedBrokers(broker.listeners[key]), certificates.Client())
			return values, err
		}})
		if err := setup.CreateTopics(c.Addr(), 1, topic); err != nil {
			return err
		}
		if _, err := workload.Produce(c.Addr(), topic, l, b.Payload.Values(l.Record)); err != nil {
			return err
		}
		consuming = append(consuming, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			return consumeTurn(broker.listeners[key], c.Spent, topic, Reading{l, workload.DefaultFetch}, certificates.Client())
		}})
	}
	producing = append(producing, runner.Turn{Subject: results.Floor, Measure: func() (results.Values, error) {
		return workload.WriteAtFloor(f, last, func(n, size int64) error {
			conn, err := tls.Dial("tcp", floorAddr, certificates.Config)
			if err != nil {
				return err
			}
			return floor.SendFrames(conn, n, size)
		})
	}})
	for _, m := range []struct {
		what  string
		turns []runner.Turn
	}{{"produce", producing}, {"consume", consuming}} {
		name := m.what + ", " + workload.SizeName(l.Batch) + " batches"
		if err := workload.MeasureBytes(b, name, l.Bytes, m.turns); err != nil {
			return err
		}
	}
	for _, subject := range b.Brokers {
		if err := b.Drop(b.Running[subject], topic); err != nil {
			return err
		}
	}
	return nil
}

func tlsConnections(b *runner.Bench, f *floor.Process, brokers map[string]tlsBroker, certificates *workload.Certificates, key string) error {
	floorAddr, err := f.Greet(certificates.Stores[key])
	if err != nil {
		return err
	}
	connect := func(addr string, spent func(do func() error) (time.Duration, error)) func() (results.Values, error) {
		return func() (results.Values, error) {
			var open []*wire.Conn
			var longest time.Duration
			cpu, err := spent(func() (err error) {
				open, longest, err = connectAtRate(addr, certificates, b.Scale.Handshakes)
				return err
			})
			defer wire.HangUp(open)
			if err != nil {
				return nil, err
			}
			return results.Values{slowest: longest.Seconds(), CPUPer1000: cpu.Seconds() / float64(len(open)) * 1000}, nil
		}
	}
	turns := []runner.Turn{{Subject: results.Floor, Measure: connect(floorAddr, f.Spent)}}
	for _, subject := range b.Brokers {
		turns = append(turns, runner.Turn{Subject: subject, Measure: connect(brokers[subject].listeners[key], b.Running[subject].Spent)})
	}
	name := "connections, " + key
	rounds, err := b.WarmRounds(name, CPUPer1000, b.Scale.Rounds, turns)
	if err != nil {
		return err
	}
	cell := results.Cell{Name: name, Rounds: rounds}
	for _, subject := range b.Brokers {
		if took := cell.Median(subject, slowest); took > 1 {
			return fmt.Errorf("%s does not reach %d new connections a second: one took %.1f s", subject, handshakeRate, took)
		}
	}
	b.Add(cell)
	return nil
}

// connectAtRate opens n connections, handshakeRate a second. It also returns how long after its time
// the slowest one was open.
func connectAtRate(addr string, certificates *workload.Certificates, n int) ([]*wire.Conn, time.Duration, error) {
	open, took := make([]*wire.Conn, n), make([]time.Duration, n)
	begin := time.Now()
	err := parallel.Run(n, func(i int) error {
		due := begin.Add(time.Duration(i) * time.Second / handshakeRate)
		time.Sleep(time.Until(due))
		w, err := wire.DialTLS(addr, certificates.Config)
		if err != nil {
			return err
		}
		open[i], took[i] = w, time.Since(due)
		return nil
	})
	return open, slices.Max(took), err
}
