package blackout

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/storage/damagetest"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

func TestMain(m *testing.M) {
	// Each start of a broker would parse these certificates, although the simulated bucket has no TLS.
	if err := os.Unsetenv("AWS_CA_BUNDLE"); err != nil {
		panic(err)
	}
	m.Run()
}

func TestDamage(t *testing.T) {
	simulator.EachSeed(t, 2, 12, func(t *testing.T, seed uint64, logger *slog.Logger) { runDamageSeed(t, seed, logger, false) })
}

// TestNoDamage has the stops and reboots of TestDamage, but leaves the disks intact. So a broker must not report damage.
func TestNoDamage(t *testing.T) {
	simulator.EachSeed(t, 1, 3, func(t *testing.T, seed uint64, logger *slog.Logger) { runDamageSeed(t, seed, logger, true) })
}

// damageSite is a site whose disks are damaged.
type damageSite struct {
	*site
	victim   *simulator.Node
	warnings *simulator.Log // of all brokers

	older        []damagetest.Version // of the victim's log directory
	damaged      []*simulator.Node
	damagedPaths []string // within the log directories
	skipped      []span   // by an operator
}

func runDamageSeed(t *testing.T, seed uint64, logger *slog.Logger, harmless bool) {
	rnd := rand.New(rand.NewPCG(seed, 2))
	p := newDamagePlan(rnd)
	p.damage.harmless = harmless
	warnings := &simulator.Log{}
	logger = slog.New(slog.NewMultiHandler(logger.Handler(), slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn})))
	cfg := simulator.Config{Seed: seed, Logger: logger, Properties: p.damage.properties()}
	s := &damageSite{site: newSite(t, cfg, p, rnd), warnings: warnings}
	s.victim = s.Nodes[p.damage.victim-1]
	s.readTopics = readTopics
	s.bucket = buckettest.New()
	listener, err := s.Net.Process(bucketHost).Listen(bucketAddress)
	if err != nil {
		t.Fatal(err)
	}
	stopBucket := s.bucket.Serve(listener)

	s.run()
	if len(s.Violations()) > 0 {
		s.noteWarnings()
	}
	s.stop(slices.Concat(s.writers, s.readers))
	s.Close()
	stopBucket()
	s.Report()
}

// run ends early if a step records a violation.
func (s *damageSite) run() {
	if !s.prepare() || !s.startClients() {
		return
	}
	s.startMoreClients()
	if !s.collectVersions() {
		return
	}
	for _, m := range s.plan.damage.moments {
		s.strike(m)
		if !s.awaitBrokers() {
			return
		}
		time.Sleep(between(s.rnd, 1, 3*time.Second))
	}
	s.skipOnlyReplicas()
	s.history.beginEra()
	s.awaitProgress(slices.Concat(s.writers, s.readers)) // the end state shows why a client makes none
	s.stop(s.writers)
	if s.Succeeded("speed up the scrubber", s.awaitScrubber()) {
		s.checkEndState(s.readEndState)
	}
}

// awaitScrubber shortens the scrubber's period. The pause before the first check of the end state completes a second period, so
// there is time for a whole pass.
func (s *damageSite) awaitScrubber() error {
	allBrokers := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
	allBrokers.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: scrubPeriodProperty, Value: kmsg.StringPtr(fmt.Sprint(finalScrubPeriod.Milliseconds()))},
	}
	err := s.configure(allBrokers)
	time.Sleep(finalScrubPeriod)
	return err
}

func (s *damageSite) startMoreClients() {
	bulk := &producer{client: s.newClient("bulk"), topics: []string{tieredTopic, plainTopic}, acks: -1, idempotent: true, padding: 120}
	s.start(&s.writers, bulk.client, bulk, 1500*time.Millisecond)
	txn := &txnProducer{client: s.newClient("txnD"), topics: []string{tieredTopic}, version2: s.rnd.IntN(2) == 0}
	s.start(&s.writers, txn.client, txn, 2*time.Second)
	d := &deleter{client: s.newClient("deleter")}
	s.start(&s.writers, d.client, d, 2*time.Second)
	c := &committer{client: s.newClient("committer")}
	s.start(&s.writers, c.client, c, 3*time.Second)
	if s.plan.damage.rereads {
		r := rereader{s.newReader("rereader")}
		s.start(&s.readers, r.client, r, 3*time.Second)
	}
}

// collectVersions lets the clients work, and copies the victim's log directory meanwhile.
func (s *damageSite) collectVersions() bool {
	time.Sleep(s.plan.load / 2)
	s.keepVersion()
	if s.plan.damage.stoppedCopy {
		s.victim.Stop()
		s.Note("%s has stopped", s.victim.Name())
		s.keepVersion()
		s.victim.Start()
		if !s.awaitBrokers() {
			return false
		}
	}
	time.Sleep(s.plan.load / 2)
	return true
}

func (s *damageSite) keepVersion() {
	s.older = append(s.older, s.copyOf(s.victim))
	s.Note("version %d of %s is kept", len(s.older), s.victim.Name())
}

func (s *damageSite) awaitBrokers() bool {
	allRun := func() bool { return len(s.running()) == len(s.Nodes) }
	return s.WithinEvery(250*time.Millisecond, simulator.StartLimit, "all brokers start", allRun)
}
