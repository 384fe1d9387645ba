// Package mirrors has the scenarios of mirrors. Their peer is MirrorMaker 2.
package mirrors

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/background"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const CopyName = "mirror-copy"

const (
	BacklogCell   = "a backlog with lz4"
	SlowLinkCell  = "50 ms between the sites"
	FirstCopyCell = "producers during a first copy"
)

// The topics of the source. Each of the first three also names its flow.
const liveTopic, bulkTopic, farTopic, firstTopic = "live", "bulk", "far", "bulk-first"

// CopyScenario measures all cells with the same processes, so that the JVMs warm up only once.
func CopyScenario(b *runner.Bench) error {
	if network.InOwnNamespace() {
		network.StartSlowLink(b)
	}
	var all []*sites
	for _, subject := range copiers(b, BacklogCell) {
		s, err := startCopying(b, subject)
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		if err := runner.HeatJVM(b, subject, func(runner.Cluster) error { _, err := s.copyLive(b); return err }); err != nil {
			return err
		}
		all = append(all, s)
	}
	cells := []struct {
		name, cost string
		rounds     int
		measure    func(*sites) (results.Values, error)
	}{
		{BacklogCell, results.CPUPerGB, b.Scale.Rounds, func(s *sites) (results.Values, error) { return s.copyBacklog(b, bulkTopic, "lz4") }},
		{workload.LatencyCell, results.CPUPerRecord, b.Scale.Rounds, func(s *sites) (results.Values, error) { return s.copyLive(b) }},
		{SlowLinkCell, results.Rate, b.Scale.LongRounds, func(s *sites) (results.Values, error) { return s.copyBacklog(b, farTopic, "none") }},
		{FirstCopyCell, results.WorkRate, b.Scale.LongRounds, func(s *sites) (results.Values, error) { return s.copyBesideProducers(b) }},
	}
	for i, cell := range cells {
		if !b.Wants(cell.name) {
			continue
		}
		if cell.name == SlowLinkCell && !network.InOwnNamespace() {
			b.Logf("NOT MEASURED: %s; run the benchmark as root", cell.name)
			continue
		}
		if last := len(all) - 1; !slices.Contains(copiers(b, cell.name), all[last].subject) {
			all[last].destroy()
			all = all[:last]
		}
		b.Progress.At(i, len(cells), cell.name)
		if err := measureSites(b, cell.name, cell.cost, cell.rounds, all, cell.measure); err != nil {
			return err
		}
	}
	return nil
}

// measureSites adds a cell. Without MirrorMaker, it saves the time of a warm-up.
func measureSites(b *runner.Bench, name, cost string, rounds int, all []*sites, measure func(*sites) (results.Values, error)) error {
	var turns []runner.Turn
	for _, s := range all {
		turns = append(turns, runner.Turn{Subject: s.subject, Measure: func() (results.Values, error) { return measure(s) }})
	}
	if slices.Contains(copiers(b, name), results.MirrorMaker) {
		return b.MeasureLoad(name, cost, rounds, turns)
	}
	return b.Measure(name, results.SteadyLoad, rounds, turns)
}

// startCopying starts both sites, and waits until the target follows each topic.
func startCopying(b *runner.Bench, subject string) (*sites, error) {
	var settings []string
	if results.IsJVM(subject) {
		settings = []string{
			"socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1",
			fmt.Sprint("log.retention.bytes=", b.Scale.Backlog), "log.retention.check.interval.ms=10000", // a warm-up could fill the disk
		}
	}
	const linger = 20 * time.Millisecond
	near, port := fmt.Sprint("127.0.0.1:", harness.FreePort(b)), harness.FreePort(b)
	flows, topics := []flow{{liveTopic, near, 0}, {bulkTopic, near, linger}}, []string{liveTopic, bulkTopic, firstTopic}
	listeners := []string{"listeners=PLAINTEXT://" + near}
	if network.InOwnNamespace() {
		flows, topics = append(flows, flow{farTopic, fmt.Sprint(network.FarAddr, ":", port), linger}), append(topics, farTopic)
		listeners = []string{
			fmt.Sprintf("listeners=PLAINTEXT://%s,FAR://%s:%d", near, network.NearAddr, port),
			fmt.Sprintf("advertised.listeners=PLAINTEXT://%s,FAR://%s:%d", near, network.FarAddr, port),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT",
		}
	}
	s := &sites{subject: subject, source: b.Launch(results.Ours, b.Options(slices.Concat(settings, listeners)...))}
	if err := setup.CreateTopics(near, 1, topics...); err != nil {
		return nil, err
	}
	s.startTarget(b, flows, settings...)
	if err := s.copyOneEach(setup.ManyPartitions{Topics: topics, Each: 1}); err != nil {
		return nil, err
	}
	return s, setup.CreateTopics(s.target.Addr(), background.Foreground.Partitions, background.Foreground.Name)
}

// copyLive measures the time from a producer at the source to a consumer at the target.
func (s *sites) copyLive(b *runner.Bench) (results.Values, error) {
	end, err := s.untilCopied(liveTopic)
	if err != nil {
		return nil, err
	}
	values, err := workload.LatencyTurn(b, workload.LatencyPath{From: s.source.Addr, To: s.target.Addr(), Topic: liveTopic, End: end},
		s.target.Spent, workload.LatencyRate)
	if err != nil {
		return nil, err
	}
	_, err = s.untilCopied(liveTopic)
	return values, err
}

// fallBehind pauses the copier, and produces a backlog at the source.
func (s *sites) fallBehind(b *runner.Bench, topic, codec string) error {
	s.copier().Pause()
	l := workload.Records{Record: 1 << 10, Batch: 256 << 10, Codec: codec, Acks: "all", Bytes: b.Scale.Backlog}
	_, err := workload.Produce(s.source.Addr, topic, l, b.Payload.Values(l.Record))
	return err
}

// catchUp resumes the copier, and waits until the target has the backlog.
func (s *sites) catchUp(topic string) error {
	s.copier().Resume()
	_, err := s.untilCopied(topic)
	return err
}

// copyBacklog measures the processor time and the speed of the target site.
func (s *sites) copyBacklog(b *runner.Bench, topic, codec string) (results.Values, error) {
	if err := s.fallBehind(b, topic, codec); err != nil {
		return nil, err
	}
	bytes := b.Scale.Backlog
	release, err := noise.BackFreeMemory(bytes)
	if err != nil {
		return nil, err
	}
	defer release()
	begin := time.Now()
	cpu, err := s.target.Spent(func() error { return s.catchUp(topic) })
	return results.Values{results.CPUPerGB: cpu.Seconds() / (float64(bytes) / results.GB),
		results.Rate: float64(bytes) / 1e6 / time.Since(begin).Seconds()}, err
}

// copyBesideProducers measures the target's own producers, first when it is quiet and then during a first copy.
func (s *sites) copyBesideProducers(b *runner.Bench) (results.Values, error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU() + 1)) // the crowd keeps one while it waits
	c, check, err := crowd.Connect(s.target.Addr(), background.Foreground.Name, background.Foreground)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	producers := background.Foregrounds{c}
	var quiet, busy [2][]float64
	if err := producers.MeasureQuiet(b, &quiet); err != nil {
		return nil, err
	}
	var took time.Duration
	next := func() (background.Episode, error) {
		return background.Episode{
			Begin: func() { s.copyAgain(b) },
			Work: func() error {
				begin := time.Now()
				err := s.catchUp(firstTopic)
				took += time.Since(begin)
				return err
			},
			CleanUp: func() error { return nil },
		}, s.prepareFirstCopy(b)
	}
	var copied int64
	for ; 3*len(busy[0]) < len(quiet[0]); copied += b.Scale.Backlog { // one fast copy has too few latencies for a p99
		if _, err := producers.MeasureEpisode(b, &busy, next); err != nil {
			return nil, err
		}
	}
	return results.Values{
		results.QuietP99: results.Percentile(quiet[0], 0.99), results.P99: results.Percentile(busy[0], 0.99),
		results.WorkRate: float64(copied) / 1e6 / took.Seconds(),
	}, check()
}

// prepareFirstCopy gives the source its records. MirrorMaker copies no record twice, so it gets a new backlog each time.
func (s *sites) prepareFirstCopy(b *runner.Bench) error {
	if s.subject == results.MirrorMaker {
		return s.fallBehind(b, firstTopic, "lz4")
	}
	if records, err := s.untilCopied(firstTopic); err != nil || records > 1 {
		return err
	}
	return errors.Join(s.fallBehind(b, firstTopic, "lz4"), s.catchUp(firstTopic))
}

// copyAgain deletes the copy at a Gracchus target, and waits until the mirror has begun a new one.
func (s *sites) copyAgain(b *runner.Bench) {
	if s.subject == results.MirrorMaker {
		return
	}
	if err := setup.DeleteTopics(s.target.Addr(), firstTopic); err != nil {
		b.Fatal(err)
	}
	err := untilEnds(s.target.Addr(), firstTopic, func(ends kadm.ListedOffsets) error {
		if ends[firstTopic][0].Offset == 0 {
			return errors.New("the copy has not begun")
		}
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
}
