package main

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	cpuPer1000 = "cpu s/1,000 connections"
	slowest    = "slowest s"
	// handshakeRate is the number of new connections a second. Both brokers reach it. At lower rates, the
	// processors sleep in between, and wake up with cold caches.
	handshakeRate = 100
	// tlsSuite is the cipher suite of all measurements.
	tlsSuite = tls.TLS_AES_128_GCM_SHA256
)

// tlsKeys are the kinds of keys of the brokers' certificates. Each broker has a listener for each.
var tlsKeys = []string{keyRSA, keyECDSA}

const (
	keyRSA   = "RSA-2048"
	keyECDSA = "ECDSA P-256"
)

// tlsBroker is a broker with its TLS listeners.
type tlsBroker struct {
	*harness.Broker
	listeners map[string]string // address, by the kind of key
}

// tlsScenario measures records and new connections over TLS 1.3.
func tlsScenario(b *bench) error {
	certificates := newCertificates(b)
	f, err := startFloor(b.TempDir())
	if err != nil {
		return err
	}
	b.Cleanup(f.stop)
	brokers := map[string]tlsBroker{}
	for _, subject := range b.brokers {
		brokers[subject] = startWithTLS(b, subject, certificates)
	}
	records := []load{
		{record: 1 << 10, batch: smallBatch, codec: "none", acks: "all", bytes: b.scale.smallBatches},
		{record: 1 << 10, batch: 1 << 20, codec: "none", acks: "all", bytes: b.scale.largeBatches},
	}
	records = some(b.scale, records)
	for _, subject := range b.brokers {
		if err := heatRecords(b, subject, kgo.SeedBrokers(brokers[subject].listeners[tlsKeys[0]]), certificates.client()); err != nil {
			return err
		}
	}
	cells := 2*len(records) + 2*len(tlsKeys) + 1
	for i, l := range records {
		b.progress.at(2*i, cells, "produce over TLS, "+l.String())
		if err := tlsRecords(b, f, brokers, certificates, l); err != nil {
			return err
		}
	}
	if err := heatHandshakes(b, brokers, certificates); err != nil {
		return err
	}
	for i, key := range tlsKeys {
		b.progress.at(2*len(records)+2*i, cells, "connections, "+key)
		if err := tlsConnections(b, f, brokers, certificates, key); err != nil {
			return err
		}
	}
	for _, subject := range b.brokers {
		brokers[subject].StopCleanly(b)
	}
	b.progress.at(cells-1, cells, idleTLS)
	return tlsMemory(b, certificates)
}

// heatHandshakes opens and closes many connections before they are measured. Kafka's handshakes get
// cheaper for thousands of connections, and a warm-up at handshakeRate would take minutes.
func heatHandshakes(b *bench, brokers map[string]tlsBroker, certificates *certificates) error {
	for _, subject := range b.brokers {
		b.progress.say("warming up the handshakes of " + subject)
		err := together(len(tlsKeys), func(i int) error {
			for range b.scale.handshakeHeat / len(tlsKeys) {
				w, err := dialTLS(brokers[subject].listeners[tlsKeys[i]], certificates.config)
				if err != nil {
					return err
				}
				_ = w.close() // only frees it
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
func tlsMemory(b *bench, certificates *certificates) error {
	key := tlsKeys[len(tlsKeys)-1] // its handshakes are the fastest
	var turns []turn
	for _, subject := range b.brokers {
		turns = append(turns, turn{subject, func() (Values, error) {
			broker := startWithTLS(b, subject, certificates)
			defer broker.StopCleanly(b)
			var open []*wire
			defer func() { hangUp(open) }()
			connect := func(n int) (memory, error) {
				for range n {
					w, err := dialTLS(broker.listeners[key], certificates.config)
					if err != nil {
						return memory{}, err
					}
					open = append(open, w)
				}
				time.Sleep(b.scale.idle / 2)
				return memoryOf(broker.Pid())
			}
			before, err := connect(20) // a broker allocates some things for its first connections only
			if err != nil {
				return nil, err
			}
			n := b.scale.connections / 5
			after, err := connect(n)
			return Values{grownPerConnection: float64(after.resident-before.resident) / 1e3 / float64(n)}, err
		}})
	}
	return b.measure(idleTLS, newProcess, b.scale.long, turns)
}

func startWithTLS(b *bench, subject string, certificates *certificates) tlsBroker {
	started := tlsBroker{listeners: map[string]string{}}
	listeners, protocols := "listeners=PLAINTEXT://127.0.0.1:0", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT"
	var own []string
	for i, key := range tlsKeys {
		name := fmt.Sprintf("TLS%d", i)
		started.listeners[key] = fmt.Sprintf("127.0.0.1:%d", harness.FreePort(b))
		listeners += "," + name + "://" + started.listeners[key]
		protocols += "," + name + ":SSL"
		prefix := "listener.name." + strings.ToLower(name) + ".ssl."
		own = append(own, prefix+"keystore.type=PEM", prefix+"keystore.location="+certificates.stores[key],
			prefix+"enabled.protocols=TLSv1.3", prefix+"cipher.suites="+tls.CipherSuiteName(tlsSuite))
	}
	started.Broker = b.start(subject, append(own, listeners, protocols)...)
	return started
}

// tlsRecords measures producing and consuming the same records.
func tlsRecords(b *bench, f *floor, brokers map[string]tlsBroker, certificates *certificates, l load) error {
	key := tlsKeys[0] // the records are encrypted in the same way with each
	floorAddr, err := f.decrypt(certificates.stores[key])
	if err != nil {
		return err
	}
	var last traffic // the floor must handle the same traffic
	var producing, consuming []turn
	topic := b.topic()
	for _, subject := range b.brokers {
		broker, c := brokers[subject], b.running[subject]
		producing = append(producing, turn{subject, func() (values Values, err error) {
			values, last, err = produceOnce(b, c, l, kgo.SeedBrokers(broker.listeners[key]), certificates.client())
			return values, err
		}})
		if err := createTopics(c.addr(), 1, topic); err != nil {
			return err
		}
		if _, err := produce(c.addr(), topic, l, b.payload.values(l.record)); err != nil {
			return err
		}
		consuming = append(consuming, turn{subject, func() (Values, error) {
			return consumeTurn(broker.listeners[key], c.spent, topic, reading{l, defaultFetch}, certificates.client())
		}})
	}
	producing = append(producing, turn{theFloor, func() (Values, error) {
		return f.writeOnce(last, func(n, size int64) error {
			conn, err := tls.Dial("tcp", floorAddr, certificates.config)
			if err != nil {
				return err
			}
			return sendFrames(conn, n, size)
		})
	}})
	for _, m := range []struct {
		what  string
		turns []turn
	}{{"produce", producing}, {"consume", consuming}} {
		name := m.what + ", " + sizeName(l.batch) + " batches"
		if err := measureBytes(b, name, l.bytes, m.turns); err != nil {
			return err
		}
	}
	for _, subject := range b.brokers {
		if err := b.drop(b.running[subject], topic); err != nil {
			return err
		}
	}
	return nil
}

func tlsConnections(b *bench, f *floor, brokers map[string]tlsBroker, certificates *certificates, key string) error {
	floorAddr, err := f.greet(certificates.stores[key])
	if err != nil {
		return err
	}
	connect := func(addr string, spent func(do func() error) (time.Duration, error)) func() (Values, error) {
		return func() (Values, error) {
			var open []*wire
			var longest time.Duration
			cpu, err := spent(func() (err error) {
				open, longest, err = connectAtRate(addr, certificates, b.scale.handshakes)
				return err
			})
			defer hangUp(open)
			if err != nil {
				return nil, err
			}
			return Values{slowest: longest.Seconds(), cpuPer1000: cpu.Seconds() / float64(len(open)) * 1000}, nil
		}
	}
	turns := []turn{{theFloor, connect(floorAddr, f.spent)}}
	for _, subject := range b.brokers {
		turns = append(turns, turn{subject, connect(brokers[subject].listeners[key], b.running[subject].spent)})
	}
	name := "connections, " + key
	rounds, err := b.warmRounds(name, cpuPer1000, b.scale.rounds, turns)
	if err != nil {
		return err
	}
	cell := Cell{Name: name, Rounds: rounds}
	for _, subject := range b.brokers {
		if took := cell.median(subject, slowest); took > 1 {
			return fmt.Errorf("%s does not reach %d new connections a second: one took %.1f s", subject, handshakeRate, took)
		}
	}
	b.add(cell)
	return nil
}

// connectAtRate opens n connections, handshakeRate a second. It also returns how long after its time
// the slowest one was open.
func connectAtRate(addr string, certificates *certificates, n int) ([]*wire, time.Duration, error) {
	open, took := make([]*wire, n), make([]time.Duration, n)
	begin := time.Now()
	err := together(n, func(i int) error {
		due := begin.Add(time.Duration(i) * time.Second / handshakeRate)
		time.Sleep(time.Until(due))
		w, err := dialTLS(addr, certificates.config)
		if err != nil {
			return err
		}
		open[i], took[i] = w, time.Since(due)
		return nil
	})
	return open, slices.Max(took), err
}

func hangUp(open []*wire) {
	for _, w := range open {
		if w != nil {
			_ = w.close() // only frees it
		}
	}
}
