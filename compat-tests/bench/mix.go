package main

import (
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	mixCell     = "5,000 records a second"
	rollingCell = "rolling restart"
)

const (
	longest     = "longest ms"
	restartTook = "s until a broker is back"
)

// mixProperties are those of a cluster in production. The cleaner looks for work often, so that each turn has its share.
var mixProperties = []string{
	"default.replication.factor=3", "offsets.topic.replication.factor=3", "min.insync.replicas=2", "log.cleaner.backoff.ms=500",
	"inter.broker.listener.name=SSL", "ssl.enabled.protocols=TLSv1.3", "ssl.cipher.suites=" + tls.CipherSuiteName(tlsSuite),
}

// mixScenario measures three brokers with the clients of mixLoad. Clients and followers use TLS.
func mixScenario(b *bench) error {
	b.inMemory = b.scale.diskless
	subjects := b.brokers
	if b.withPeers() {
		subjects = []string{ours, oursFull, kafka}
	}
	certificates := newCertificates(b)
	var steady, rolling []turn
	for _, subject := range subjects {
		seeds, err := startMixCluster(b, subject, certificates)
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		l, err := openMixLoad(b, b.running[subject], kgo.SeedBrokers(seeds...), certificates.client())
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		defer l.close()
		calm := turn{subject, func() (Values, error) {
			return mixTurn(b.running[subject], l, b.scale.latency, func() error { time.Sleep(b.scale.latency); return nil })
		}}
		steady = append(steady, calm)
		rolling = append(rolling, turn{subject, func() (Values, error) {
			if err := b.warmUp(mixCell, cpuUsRecord, calm); err != nil {
				return nil, err
			}
			return rollingTurn(b, subject, l)
		}})
	}
	if b.wants(mixCell) {
		b.progress.at(0, 2, mixCell)
		if err := b.measureLoad(mixCell, cpuUsRecord, b.scale.rounds, steady); err != nil {
			return err
		}
	}
	if !b.wants(rollingCell) {
		return nil
	}
	b.progress.at(1, 2, rollingCell)
	return b.measure(rollingCell, rareEvent, b.scale.long, rolling)
}

// startMixCluster returns the TLS addresses of the brokers. They stay the same after a restart.
func startMixCluster(b *bench, subject string, certificates *certificates) (seeds []string, err error) {
	zookeeper := harness.ZooKeeper(b)
	for id := 1; id <= clusterSize; id++ {
		b.progress.say(fmt.Sprintf("starting %s, broker %d", subject, id))
		addr := fmt.Sprint("127.0.0.1:", harness.FreePort(b))
		own := []string{fmt.Sprint("broker.id=", id), "listeners=PLAINTEXT://127.0.0.1:0,SSL://" + addr}
		o := b.options(slices.Concat(own, mixProperties, certificates.authority.Properties(certificates.stores[keyECDSA]))...)
		o.ZooKeeper = zookeeper
		seeds, b.running[subject] = append(seeds, addr), append(b.running[subject], b.launch(subject, o))
	}
	return seeds, b.running[subject].untilComplete()
}

// mixTurn measures the load while a function runs, which takes about the expected time. The function may replace brokers of c.
func mixTurn(c cluster, l *mixLoad, expected time.Duration, meanwhile func() error) (Values, error) {
	release, err := backFreeMemory(int64(expected.Seconds() * mixRate * mixValue * clusterSize))
	if err != nil {
		return nil, err
	}
	defer release()
	begin := time.Now()
	before, err := cpuTimesAndEnded(c.pids())
	if err != nil {
		return nil, err
	}
	latencies, err := l.run(meanwhile)
	if err != nil {
		return nil, err
	}
	after, err := cpuTimesAndEnded(c.pids())
	if err != nil {
		return nil, err
	}
	v, err := memoryNow(c)
	v[cpuUsRecord] = float64((after - before).Microseconds()) / float64(len(latencies)/mixGroups)
	v[coresBusy] = float64(after-before) / float64(time.Since(begin))
	v[p50], v[p99], v[p999], v[longest] = percentile(latencies, 0.5), percentile(latencies, 0.99), percentile(latencies, 0.999), slices.Max(latencies)
	return v, err
}

// rollingTurn restarts one broker after the other, as an operator does. Each is in sync and leads its partitions again
// before the next one stops. A fast broker then waits, so that the clients recover between two restarts.
func rollingTurn(b *bench, subject string, l *mixLoad) (Values, error) {
	c := b.running[subject]
	var took []float64
	v, err := mixTurn(c, l, clusterSize*b.scale.restartEvery, func() error {
		for i := range c {
			begin := time.Now()
			c[i].StopCleanly(b)
			if _, err := settleCluster(b, subject, []string{l.events, l.states, "__consumer_offsets"}); err != nil {
				return err
			}
			took = append(took, time.Since(begin).Seconds())
			time.Sleep(time.Until(begin.Add(b.scale.restartEvery)))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	v[restartTook] = median(took)
	return v, l.storedOnce(c)
}
