package cluster

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/storage/damagetest"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// TestDamagedDisks damages the log directory of one of three brokers under load. Package damagetest chooses the damage. Each round
// hits one broker several times, or one partition on all brokers at different offsets. The next round begins when all has healed.
// damage_checks_test.go has the rules.
//
// CLUSTER_FAULTS is the least number of damages (default one round). CLUSTER_SEED repeats the random choices.
func TestDamagedDisks(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 1)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	w := startDamageWorld(t, rand.New(rand.NewPCG(uint64(seed), 0)))
	w.checkClients()
	for round := 1; w.faults < faults && !t.Failed(); round++ {
		t.Logf("%s round %d, after %d of %d faults", time.Now().Format("15:04:05.000"), round, w.faults, faults)
		w.commitForNewGroup()
		w.strike()
		w.checkClients()
		w.checkHealed()
	}
	t.Logf("%d faults, %d writes", w.faults, len(w.book.snapshot().writes))
}

// The topics that TestDamagedDisks adds to those of newPowerWorld.
const (
	archiveTopic = "archive" // tiered
	latestTopic  = "latest"  // compacted; its writer has the same name
)

const (
	damagesPerRound = 8
	scrubPeriod     = 4 * time.Second
)

type damageWorld struct {
	*powerWorld
	cluster *harness.Cluster
	brokers []*kgo.Client // one for each broker
	store   harness.FakeStore

	older      map[*harness.Member][]damagetest.Version
	damaged    map[*harness.Member]bool // in any round
	faults     int
	lastStrike time.Time
	groups     int64 // the number of groups that have committed once
}

func startDamageWorld(t *testing.T, random *rand.Rand) *damageWorld {
	store := harness.StartFakeStore(t)
	cluster := harness.StartCluster(t, harness.ClusterOptions{Properties: memberProperties(3, slices.Concat(store.Properties(), []string{
		"gracchus.log.scrub.period.ms=" + strconv.FormatInt(scrubPeriod.Milliseconds(), 10),
		"default.replication.factor=3", "transaction.state.log.num.partitions=2", "rlmm.config.remote.log.metadata.topic.num.partitions=2",
		"transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2",
		"group.min.session.timeout.ms=1000", "replica.fetch.backoff.ms=100",
		// Small segments and short intervals fill all kinds of files within seconds.
		"log.segment.bytes=65536", "offsets.topic.segment.bytes=65536", "transaction.state.log.segment.bytes=65536",
		"share.coordinator.state.topic.segment.bytes=65536", "log.index.interval.bytes=1024", "log.index.size.max.bytes=16384",
		"log.initial.task.delay.ms=100", "log.retention.check.interval.ms=1000", "log.segment.delete.delay.ms=500",
		"log.flush.offset.checkpoint.interval.ms=7000", "log.flush.start.offset.checkpoint.interval.ms=7000",
		"log.cleaner.backoff.ms=2000", "remote.log.manager.task.interval.ms=2000",
	})...)})
	awaitBrokers(t, cluster)
	w := &damageWorld{
		powerWorld: newPowerWorld(t, &poweredSite{t: t, cluster: cluster}, random), cluster: cluster, brokers: each(t, cluster), store: store,
		older: map[*harness.Member][]damagetest.Version{}, damaged: map[*harness.Member]bool{},
	}
	w.createTopic(archiveTopic, "remote.storage.enable=true", "retention.ms=-1", "local.retention.ms=8000", "segment.bytes=32768")
	w.createTopic(latestTopic, "cleanup.policy=compact", "segment.bytes=16384", "min.cleanable.dirty.ratio=0.01")
	for _, name := range []string{"java", "librdkafka"} { // librdkafka checks no checksums
		r := &reader{group: name, client: name, topics: []string{eventsTopic, paymentsTopic, archiveTopic}, quick: true}
		w.readers.add(r, powerPartitions)
	}
	w.readers.add(&reader{group: "franz-queue", client: "franz-queue", topics: []string{eventsTopic}, quick: true}, powerPartitions)
	w.readers.start(w.readers.all...)
	version1 := []kgo.Opt{kgo.MaxVersions(harness.Version1Transactions())}
	w.writers = startWriters(t, cluster.Addrs(), w.book, random, []*powerWriter{
		{name: "plain", partitions: partitionsOfAll(eventsTopic, originalsTopic)},
		{name: latestTopic, partitions: partitionsOfAll(latestTopic)},
		{name: "txn-v1", partitions: partitionsOfAll(paymentsTopic, archiveTopic), transactional: true, options: version1},
		{name: "txn-v2", partitions: partitionsOfAll(paymentsTopic, archiveTopic), transactional: true},
	})
	return w
}

// damageMoment says when a disk is damaged.
type damageMoment string

const (
	whileRunning       damageMoment = "while it runs"
	afterStop          damageMoment = "after a clean stop"
	afterKill          damageMoment = "after kill -9"
	afterKillAndReboot damageMoment = "after kill -9 and a reboot"
	afterAllStopped    damageMoment = "after all have stopped, this one last"
	afterAllRebooted   damageMoment = "after kill -9 and a reboot of all"
)

// strike does the damage of one round. It returns when all brokers run.
func (w *damageWorld) strike() {
	victim := w.cluster.Member(1 + w.random.IntN(3))
	hit := []*harness.Member{victim}
	moments := []damageMoment{whileRunning, whileRunning, afterStop, afterKill, afterKillAndReboot, afterAllStopped, afterAllRebooted}
	if w.random.IntN(8) == 0 {
		hit = w.cluster.Members
		// Not afterAllRebooted: each replica would take its damage for the torn end that a power failure leaves.
		moments = []damageMoment{whileRunning, whileRunning, afterAllStopped}
	}
	moment := moments[w.random.IntN(len(moments))]
	targets := w.aim(hit, len(hit) > 1 || moment == whileRunning)
	w.interrupt(victim, moment)
	if len(hit) > 1 {
		w.damage(hit, targets, moment, func(damagetest.Damage) bool { return true })
	} else {
		w.damageOften(victim, targets[0], moment)
	}
	for _, i := range w.random.Perm(len(w.cluster.Members)) {
		if m := w.cluster.Members[i]; m.Ended() {
			m.Launch()
			time.Sleep(time.Duration(w.random.IntN(700)) * time.Millisecond)
		}
	}
	w.site.awaitReady()
	w.book.noteFailure()
	w.lastStrike = time.Now()
}

// aim copies log directories, and lets the load go on.
func (w *damageWorld) aim(hit []*harness.Member, needsSettled bool) (targets []damagetest.Target) {
	for _, m := range hit {
		target := damagetest.Target{FS: vfs.OS(), Dir: m.Options.Dirs[0], Led: w.ledBy(m)}
		m.Pause() // like a snapshot of the disk
		version, err := damagetest.Copy(target.FS, target.Dir)
		m.Resume()
		require(w.t, "copy a log directory", err)
		w.keepVersion(m, version)
		target.Older = w.older[m]
		if needsSettled {
			target.Settled = version
		}
		targets = append(targets, target)
	}
	time.Sleep(damagetest.SettleTime)
	return targets
}

func (w *damageWorld) keepVersion(m *harness.Member, version damagetest.Version) {
	const kept = 3
	all := slices.Concat(w.older[m], []damagetest.Version{version})
	w.older[m] = all[max(0, len(all)-kept):]
}

// ledBy returns the directories of the partitions that a broker leads.
func (w *damageWorld) ledBy(m *harness.Member) (dirs []string) {
	told := describe(w.t.Context(), w.readers.admin)
	if told == nil { // it only shifts the odds
		return nil
	}
	for _, topic := range told.Topics {
		for _, p := range topic.Partitions {
			if int(p.Leader) == m.ID {
				dirs = append(dirs, filepath.Base(replicaDir(m, *topic.Topic, int(p.Partition))))
			}
		}
	}
	return dirs
}

// interrupt ends the brokers that do not run at a moment.
func (w *damageWorld) interrupt(victim *harness.Member, moment damageMoment) {
	switch moment {
	case whileRunning:
	case afterStop:
		w.stopAndCopy(victim)
	case afterKill:
		victim.Kill()
	case afterKillAndReboot:
		victim.Kill()
		simulateReboot(w.t, victim)
	case afterAllStopped:
		for _, m := range w.cluster.Members {
			if m != victim {
				w.stopAndCopy(m)
			}
		}
		w.stopAndCopy(victim)
	case afterAllRebooted:
		killAll(w.cluster)
		for _, m := range w.cluster.Members {
			simulateReboot(w.t, m)
		}
	}
}

// stopAndCopy keeps a version from a clean stop, for later rounds.
func (w *damageWorld) stopAndCopy(m *harness.Member) {
	m.Terminate(time.Minute)
	version, err := damagetest.Copy(vfs.OS(), m.Options.Dirs[0])
	require(w.t, "copy a log directory", err)
	w.keepVersion(m, version)
}

// damageOften puts back a directory only as the first damage, because that would undo the others.
func (w *damageWorld) damageOften(m *harness.Member, target damagetest.Target, moment damageMoment) {
	setsBack := moment != whileRunning && w.random.IntN(2) == 0
	for i := range damagesPerRound {
		wantsDirectory := setsBack && i == 0
		fits := func(d damagetest.Damage) bool {
			return d.IsDirectory == wantsDirectory && (moment != afterAllStopped || !w.hitsOnlyReplica(m, d))
		}
		w.damage([]*harness.Member{m}, []damagetest.Target{target}, moment, fits)
	}
}

// hitsOnlyReplica reports whether a damage hits what a broker has written after the others had stopped. No replica is intact there, so
// only an operator's skip would help. The simulator tests that.
func (w *damageWorld) hitsOnlyReplica(victim *harness.Member, d damagetest.Damage) bool {
	var others []damagetest.Target
	for _, m := range w.cluster.Members {
		if m != victim {
			others = append(others, damagetest.Target{FS: vfs.OS(), Dir: m.Options.Dirs[0]})
		}
	}
	hits, err := d.HitsOnlyReplica(others...)
	require(w.t, "read the other replicas", err)
	return hits
}

// damage damages each target once. It pauses a running broker meanwhile, so that the files stay as they were at the choice.
func (w *damageWorld) damage(hit []*harness.Member, targets []damagetest.Target, moment damageMoment, fits func(damagetest.Damage) bool) {
	if moment == whileRunning {
		for _, m := range hit {
			m.Pause()
			defer m.Resume()
		}
	}
	var damages []damagetest.Damage
	for len(damages) == 0 || !fits(damages[0]) {
		var err error
		damages, err = damagetest.Choose(w.random, targets...)
		require(w.t, "choose a damage", err)
	}
	for i, d := range damages {
		w.t.Logf("%s DAMAGE of broker %d, %s: %v", time.Now().Format("15:04:05.000"), hit[i].ID, moment, d)
		require(w.t, "damage a disk", d.Apply())
		w.damaged[hit[i]] = true
		w.faults++
	}
}
