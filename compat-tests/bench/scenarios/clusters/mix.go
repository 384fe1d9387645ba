package clusters

import (
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	MixCell     = "5,000 records a second"
	RollingCell = "rolling restart"
)

const (
	longest     = "longest ms"
	restartTook = "s until a broker is back"
)

// mixProperties are those of a cluster in production. The cleaner looks for work often, so that each turn has its share.
var mixProperties = []string{
	"default.replication.factor=3", "offsets.topic.replication.factor=3", "min.insync.replicas=2", "log.cleaner.backoff.ms=500",
	"inter.broker.listener.name=SSL", "ssl.enabled.protocols=TLSv1.3", "ssl.cipher.suites=" + tls.CipherSuiteName(workload.TLSSuite),
}

// MixScenario measures three brokers with the clients of mixLoad. Clients and followers use TLS.
func MixScenario(b *runner.Bench) error {
	b.InMemory = b.Scale.Diskless
	subjects := b.Brokers
	if b.WithPeers() {
		subjects = []string{results.Ours, results.OursFull, results.Kafka}
	}
	certificates := workload.NewCertificates(b)
	var steady, rolling []runner.Turn
	for _, subject := range subjects {
		seeds, err := startMixCluster(b, subject, certificates)
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		l, err := openMixLoad(b, b.Running[subject], kgo.SeedBrokers(seeds...), certificates.Client())
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		defer l.close()
		calm := runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			return mixTurn(b.Running[subject], l, b.Scale.Latency, func() error { time.Sleep(b.Scale.Latency); return nil })
		}}
		steady = append(steady, calm)
		rolling = append(rolling, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			if err := b.WarmUp(MixCell, results.CPUPerRecord, calm); err != nil {
				return nil, err
			}
			return rollingTurn(b, subject, l)
		}})
	}
	if b.Wants(MixCell) {
		b.Progress.At(0, 2, MixCell)
		if err := b.MeasureLoad(MixCell, results.CPUPerRecord, b.Scale.Rounds, steady); err != nil {
			return err
		}
	}
	if !b.Wants(RollingCell) {
		return nil
	}
	b.Progress.At(1, 2, RollingCell)
	return b.Measure(RollingCell, results.RareEvent, b.Scale.LongRounds, rolling)
}

// startMixCluster returns the TLS addresses of the brokers. They stay the same after a restart.
func startMixCluster(b *runner.Bench, subject string, certificates *workload.Certificates) (seeds []string, err error) {
	zookeeper := harness.ZooKeeper(b)
	for id := 1; id <= runner.ClusterSize; id++ {
		b.Progress.Say(fmt.Sprintf("starting %s, broker %d", subject, id))
		addr := fmt.Sprint("127.0.0.1:", harness.FreePort(b))
		own := []string{fmt.Sprint("broker.id=", id), "listeners=PLAINTEXT://127.0.0.1:0,SSL://" + addr}
		o := b.Options(slices.Concat(own, mixProperties, certificates.Authority.Properties(certificates.Stores[workload.KeyECDSA]))...)
		o.ZooKeeper = zookeeper
		seeds, b.Running[subject] = append(seeds, addr), append(b.Running[subject], b.Launch(subject, o))
	}
	return seeds, b.Running[subject].UntilComplete()
}

// mixTurn measures the load while a function runs, which takes about the expected time. The function may replace brokers of c.
func mixTurn(c runner.Cluster, l *mixLoad, expected time.Duration, meanwhile func() error) (results.Values, error) {
	release, err := noise.BackFreeMemory(int64(expected.Seconds() * mixRate * mixValue * runner.ClusterSize))
	if err != nil {
		return nil, err
	}
	defer release()
	begin := time.Now()
	before, err := process.CPUTimesAndEnded(c.Pids())
	if err != nil {
		return nil, err
	}
	latencies, err := l.run(meanwhile)
	if err != nil {
		return nil, err
	}
	after, err := process.CPUTimesAndEnded(c.Pids())
	if err != nil {
		return nil, err
	}
	v, err := runner.MemoryNow(c)
	v[results.CPUPerRecord] = float64((after - before).Microseconds()) / float64(len(latencies)/mixGroups)
	v[results.CoresBusy] = float64(after-before) / float64(time.Since(begin))
	v[results.P50], v[results.P99], v[results.P999], v[longest] = results.Percentile(latencies, 0.5), results.Percentile(latencies,
		0.99), results.Percentile(latencies, 0.999), slices.Max(latencies)
	return v, err
}

// rollingTurn restarts one broker after the other, as an operator does. Each is in sync and leads its partitions again
// before the next one stops. A fast broker then waits, so that the clients recover between two restarts.
func rollingTurn(b *runner.Bench, subject string, l *mixLoad) (results.Values, error) {
	c := b.Running[subject]
	var took []float64
	v, err := mixTurn(c, l, runner.ClusterSize*b.Scale.RestartEvery, func() error {
		for i := range c {
			begin := time.Now()
			c[i].StopCleanly(b)
			if _, err := runner.SettleCluster(b, subject, []string{l.events, l.states, "__consumer_offsets"}); err != nil {
				return err
			}
			took = append(took, time.Since(begin).Seconds())
			time.Sleep(time.Until(begin.Add(b.Scale.RestartEvery)))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	v[restartTook] = results.Median(took)
	return v, l.storedOnce(c)
}
