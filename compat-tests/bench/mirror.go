package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const mirrorCopy = "mirror-copy"

const (
	backlogCell   = "a backlog with lz4"
	slowLinkCell  = "50 ms between the sites"
	firstCopyCell = "producers during a first copy"
)

// The topics of the source. Each of the first three also names its flow.
const liveTopic, bulkTopic, farTopic, firstTopic = "live", "bulk", "far", "bulk-first"

// mirrorCopyScenario measures all cells with the same processes, so that the JVMs warm up only once.
func mirrorCopyScenario(b *bench) error {
	if inOwnNetwork() {
		startSlowLink(b)
	}
	var all []*sites
	for _, subject := range b.copiers(backlogCell) {
		s, err := startCopying(b, subject)
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		if err := heatJVM(b, subject, func(cluster) error { _, err := s.copyLive(b); return err }); err != nil {
			return err
		}
		all = append(all, s)
	}
	cells := []struct {
		name, cost string
		rounds     int
		measure    func(*sites) (Values, error)
	}{
		{backlogCell, cpuPerGB, b.scale.rounds, func(s *sites) (Values, error) { return s.copyBacklog(b, bulkTopic, "lz4") }},
		{latencyCell, cpuUsRecord, b.scale.rounds, func(s *sites) (Values, error) { return s.copyLive(b) }},
		{slowLinkCell, rate, b.scale.long, func(s *sites) (Values, error) { return s.copyBacklog(b, farTopic, "none") }},
		{firstCopyCell, choreSpeed, b.scale.long, func(s *sites) (Values, error) { return s.copyBesideProducers(b) }},
	}
	for i, cell := range cells {
		if !b.wants(cell.name) {
			continue
		}
		if cell.name == slowLinkCell && !inOwnNetwork() {
			b.Logf("NOT MEASURED: %s; run the benchmark as root", cell.name)
			continue
		}
		if last := len(all) - 1; !slices.Contains(b.copiers(cell.name), all[last].subject) {
			all[last].destroy()
			all = all[:last]
		}
		b.progress.at(i, len(cells), cell.name)
		if err := measureSites(b, cell.name, cell.cost, cell.rounds, all, cell.measure); err != nil {
			return err
		}
	}
	return nil
}

// measureSites adds a cell. Without MirrorMaker, it saves the time of a warm-up.
func measureSites(b *bench, name, cost string, rounds int, all []*sites, measure func(*sites) (Values, error)) error {
	var turns []turn
	for _, s := range all {
		turns = append(turns, turn{s.subject, func() (Values, error) { return measure(s) }})
	}
	if slices.Contains(b.copiers(name), mirrorMaker) {
		return b.measureLoad(name, cost, rounds, turns)
	}
	return b.measure(name, steadyLoad, rounds, turns)
}

// startCopying starts both sites, and waits until the target follows each topic.
func startCopying(b *bench, subject string) (*sites, error) {
	var settings []string
	if isJVM(subject) {
		settings = []string{
			"socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1",
			fmt.Sprint("log.retention.bytes=", b.scale.backlog), "log.retention.check.interval.ms=10000", // a warm-up could fill the disk
		}
	}
	const linger = 20 * time.Millisecond
	near, port := fmt.Sprint("127.0.0.1:", harness.FreePort(b)), harness.FreePort(b)
	flows, topics := []flow{{liveTopic, near, 0}, {bulkTopic, near, linger}}, []string{liveTopic, bulkTopic, firstTopic}
	listeners := []string{"listeners=PLAINTEXT://" + near}
	if inOwnNetwork() {
		flows, topics = append(flows, flow{farTopic, fmt.Sprint(farAddr, ":", port), linger}), append(topics, farTopic)
		listeners = []string{
			fmt.Sprintf("listeners=PLAINTEXT://%s,FAR://%s:%d", near, nearAddr, port),
			fmt.Sprintf("advertised.listeners=PLAINTEXT://%s,FAR://%s:%d", near, farAddr, port),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT",
		}
	}
	s := &sites{subject: subject, source: b.launch(ours, b.options(slices.Concat(settings, listeners)...))}
	if err := createTopics(near, 1, topics...); err != nil {
		return nil, err
	}
	s.startTarget(b, flows, settings...)
	if err := s.copyOneEach(manyPartitions{topics, 1}); err != nil {
		return nil, err
	}
	return s, createTopics(s.target.addr(), foreground.partitions, foreground.name)
}

// copyLive measures the time from a producer at the source to a consumer at the target.
func (s *sites) copyLive(b *bench) (Values, error) {
	end, err := s.untilCopied(liveTopic)
	if err != nil {
		return nil, err
	}
	values, err := latencyTurn(b, latencyPath{from: s.source.Addr, to: s.target.addr(), topic: liveTopic, end: end}, s.target.spent, latencyRate)
	if err != nil {
		return nil, err
	}
	_, err = s.untilCopied(liveTopic)
	return values, err
}

// fallBehind pauses the copier, and produces a backlog at the source.
func (s *sites) fallBehind(b *bench, topic, codec string) error {
	s.copier().Pause()
	l := load{record: 1 << 10, batch: 256 << 10, codec: codec, acks: "all", bytes: b.scale.backlog}
	_, err := produce(s.source.Addr, topic, l, b.payload.values(l.record))
	return err
}

// catchUp resumes the copier, and waits until the target has the backlog.
func (s *sites) catchUp(topic string) error {
	s.copier().Resume()
	_, err := s.untilCopied(topic)
	return err
}

// copyBacklog measures the processor time and the speed of the target site.
func (s *sites) copyBacklog(b *bench, topic, codec string) (Values, error) {
	if err := s.fallBehind(b, topic, codec); err != nil {
		return nil, err
	}
	bytes := b.scale.backlog
	release, err := backFreeMemory(bytes)
	if err != nil {
		return nil, err
	}
	defer release()
	begin := time.Now()
	cpu, err := s.target.spent(func() error { return s.catchUp(topic) })
	return Values{cpuPerGB: cpu.Seconds() / (float64(bytes) / gb), rate: float64(bytes) / 1e6 / time.Since(begin).Seconds()}, err
}

// copyBesideProducers measures the target's own producers, first when it is quiet and then during a first copy.
func (s *sites) copyBesideProducers(b *bench) (Values, error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU() + 1)) // the crowd keeps one while it waits
	c, check, err := crowdAt(s.target.addr(), foreground.name, foreground)
	if err != nil {
		return nil, err
	}
	defer c.close()
	producers := foregrounds{c}
	var quiet, busy [2][]float64
	if err := producers.measureQuiet(b, &quiet); err != nil {
		return nil, err
	}
	var took time.Duration
	next := func() (episode, error) {
		return episode{
			begin: func() { s.copyAgain(b) },
			work: func() error {
				begin := time.Now()
				err := s.catchUp(firstTopic)
				took += time.Since(begin)
				return err
			},
			cleanUp: func() error { return nil },
		}, s.prepareFirstCopy(b)
	}
	var copied int64
	for ; 3*len(busy[0]) < len(quiet[0]); copied += b.scale.backlog { // one fast copy has too few latencies for a p99
		if _, err := producers.measureEpisode(b, &busy, next); err != nil {
			return nil, err
		}
	}
	return Values{
		quietP99: percentile(quiet[0], 0.99), p99: percentile(busy[0], 0.99),
		choreSpeed: float64(copied) / 1e6 / took.Seconds(),
	}, check()
}

// prepareFirstCopy gives the source its records. MirrorMaker copies no record twice, so it gets a new backlog each time.
func (s *sites) prepareFirstCopy(b *bench) error {
	if s.subject == mirrorMaker {
		return s.fallBehind(b, firstTopic, "lz4")
	}
	if records, err := s.untilCopied(firstTopic); err != nil || records > 1 {
		return err
	}
	return errors.Join(s.fallBehind(b, firstTopic, "lz4"), s.catchUp(firstTopic))
}

// copyAgain deletes the copy at a Gracchus target, and waits until the mirror has begun a new one.
func (s *sites) copyAgain(b *bench) {
	if s.subject == mirrorMaker {
		return
	}
	if err := deleteTopics(s.target.addr(), firstTopic); err != nil {
		b.Fatal(err)
	}
	err := untilEnds(s.target.addr(), firstTopic, func(ends kadm.ListedOffsets) error {
		if ends[firstTopic][0].Offset == 0 {
			return errors.New("the copy has not begun")
		}
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
}
