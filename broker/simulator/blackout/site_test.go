package blackout

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/smallcluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

func TestBlackout(t *testing.T) {
	simulator.EachSeed(t, 4, 16, func(t *testing.T, seed uint64, logger *slog.Logger) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		p := newPlan(rnd)
		all := properties(p.brokers)
		all["gracchus.durable"] = fmt.Sprint(p.hasDurableCoordinators)
		s := newSite(t, simulator.Config{Seed: seed, Logger: logger, Properties: all}, p, rnd)
		s.run()
		s.stop(slices.Concat(s.writers, s.readers))
		s.Close()
		s.Report()
	})
}

const (
	// patience is how long the brokers may take to serve again, and the clients to make progress.
	patience = 90 * time.Second
	// electionWait replaces the five minutes for which a partition waits for a broker. Simulated time also takes processor time.
	electionWait = 12 * time.Second
	// restTime is long enough for a trim of the journal.
	restTime = 30 * time.Second
)

// site is a cluster with its clients. Only the goroutine of the test changes it.
type site struct {
	*simulator.Cluster
	plan       plan
	rnd        *rand.Rand
	history    *history
	tripwire   *tripwire
	bucket     *buckettest.Server // nil without tiered storage
	readTopics []string           // the topics that consumers read
	raises     []raise

	writers, readers []*client
	gone             *client // a transactional producer that never returns, or nil
}

// newSite takes the brokers from the plan, and the rest of the cluster from cfg.
func newSite(t *testing.T, cfg simulator.Config, p plan, rnd *rand.Rand) *site {
	s := &site{plan: p, rnd: rnd, history: newHistory(p.fault), tripwire: newTripwire(), readTopics: localReadTopics}
	s.history.isDurable = p.isDurable
	s.history.hasDurableCoordinators = p.hasDurableCoordinators
	cfg.Brokers = p.brokers
	cfg.Embedded = p.brokers == 1
	cfg.Logger = slog.New(slog.NewMultiHandler(cfg.Logger.Handler(), panicWatcher{s}))
	s.Cluster = simulator.New(t, cfg)
	s.Note("plan: %+v", p)
	return s
}

// patience is shorter with a damaged disk, because no election waits for a broker.
func (s *site) patience() time.Duration {
	if s.plan.fault == damagedDisk {
		return patience / 2
	}
	return patience
}

func properties(brokers int) map[string]string {
	all := smallcluster.Properties(brokers)
	maps.Copy(all, map[string]string{
		"min.insync.replicas":                                         fmt.Sprint(min(brokers, 2)),
		"share.coordinator.state.topic.min.isr":                       fmt.Sprint(min(brokers, 2)),
		"share.coordinator.state.topic.replication.factor":            fmt.Sprint(brokers),
		"share.coordinator.state.topic.num.partitions":                "1",
		"offsets.topic.num.partitions":                                "2",
		"transaction.state.log.num.partitions":                        "2",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "3000",
		"gracchus.leader.election.wait.ms":                            fmt.Sprint(electionWait.Milliseconds()),
		"replica.lag.time.max.ms":                                     "10000",
		"log.cleaner.backoff.ms":                                      "4000",
		"log.cleaner.dedupe.buffer.size":                              "2000000",
	})
	return all
}

// run ends early if a step records a violation.
func (s *site) run() {
	for _, n := range s.Nodes {
		n.BeforeCall = s.tripwire.beforeCall
	}
	if !s.prepare() || !s.startClients() {
		return
	}
	if !s.failAndRecover() {
		return
	}
	s.awaitProgress(slices.Concat(s.writers, s.readers)) // the end state shows why a client makes none
	s.stop(s.writers)
	s.checkEndState(s.readEndState)
}

func (s *site) prepare() bool {
	s.StartNodes()
	knowAll := func() bool {
		return !slices.ContainsFunc(s.Nodes, func(n *simulator.Node) bool {
			return n.Broker() == nil || len(n.Broker().Parts().View.Snapshot().Brokers()) < len(s.Nodes)
		})
	}
	if !s.Within(simulator.StartLimit, "the brokers know each other", knowAll) {
		return false
	}
	if !s.Succeeded("create the topics", s.createTopics()) || !s.Succeeded("configure the queue", s.configureQueue()) {
		return false
	}
	if !s.plan.rests {
		return true
	}
	once := &producer{client: s.newClient(idleProducer), topics: []string{idleTopic}, acks: -1}
	err := once.step()
	once.disconnect()
	time.Sleep(restTime)
	return s.Succeeded("write to the idle topic", err)
}

// startClients returns when each client has made progress.
func (s *site) startClients() bool {
	// A queue that begins at the end of its topic must be there before the first job.
	w := &worker{client: s.newClient(queueName)}
	s.start(&s.readers, w.client, w, 1500*time.Millisecond)
	database := databaseReader{s.newReader("database")}
	s.start(&s.readers, database.client, database, 2*time.Second)
	group := &groupReader{consumer: s.newReader("group")}
	s.start(&s.readers, group.client, group, 2*time.Second)
	if !s.awaitProgress(s.readers) {
		return false
	}

	plain := &producer{client: s.newClient("plain"), topics: []string{plainTopic, compactedTopic}, acks: -1}
	if len(s.Nodes) == 1 { // without followers, that commits a record too
		plain.acks = pick[int16](s.rnd, 1, -1)
	}
	for _, p := range []*producer{
		plain,
		{client: s.newClient("sender"), topics: []string{relayTopic}, acks: -1},
		{client: s.newClient("idempotent"), topics: []string{idempotentTopic, syncedTopic, jobsTopic}, acks: -1, idempotent: true},
	} {
		s.start(&s.writers, p.client, p, 2*time.Second)
	}

	synced := []string{syncedTopic, otherSyncedTopic}
	unsynced := []string{plainTopic, idempotentTopic}
	mixed := []string{otherSyncedTopic, plainTopic}
	for i, topics := range [][]string{synced, unsynced, pick(s.rnd, synced, unsynced, mixed, mixed)} {
		p := &txnProducer{topics: topics, version2: s.rnd.IntN(2) == 0}
		p.client = s.newClient(fmt.Sprintf("txn%c-v%d", 'A'+i, p.version(1, 2)))
		s.start(&s.writers, p.client, p, 2*time.Second)
		if s.rnd.IntN(10) == 0 && s.plan.fault != damagedDisk {
			s.gone = p.client
		}
	}
	return s.awaitProgress(s.writers)
}

// start runs a client, and adds it to the writers or the readers.
func (s *site) start(list *[]*client, c *client, app application, interval time.Duration) {
	*list = append(*list, c)
	s.Go(func() { c.run(app, interval) })
}

func (s *site) newReader(name string) *consumer {
	return newConsumer(s.newClient(name), func(e entry) { s.history.addSeen(name, e) })
}

// awaitProgress waits until each client has done a whole step in this era.
func (s *site) awaitProgress(clients []*client) bool {
	era := s.history.currentEra()
	isStuck := func(c *client) bool {
		isGone := c == s.gone && era > 0
		return !isGone && c.progressIn.Load() < int64(era)
	}
	if poll.Within(s.patience()).Every(250 * time.Millisecond).Reaches(func() bool { return !slices.ContainsFunc(clients, isStuck) }) {
		return true
	}
	for _, c := range clients {
		if err := c.lastErr.Load(); isStuck(c) && err != nil {
			s.Violation("%s: %s makes no progress: %v", stuckClient, c.name, *err)
		} else if isStuck(c) {
			s.Violation("%s: %s makes no progress", stuckClient, c.name)
		}
	}
	return false
}

// stop stops the clients that still run.
func (s *site) stop(clients []*client) {
	for _, c := range clients {
		select {
		case <-c.stop:
		default:
			close(c.stop)
		}
	}
	for _, c := range clients {
		<-c.stopped
	}
}

// running returns the nodes whose broker has started.
func (s *site) running() []*simulator.Node {
	return slices.DeleteFunc(slices.Clone(s.Nodes), func(n *simulator.Node) bool { return n.Broker() == nil })
}

// leaders returns all partitions that a broker knows, each with the node that leads it, or nil.
func (s *site) leaders() map[protocol.TopicPartition]*simulator.Node {
	leaders := map[protocol.TopicPartition]*simulator.Node{}
	for _, n := range s.Nodes {
		b := n.Broker()
		if b == nil {
			continue
		}
		for topic := range b.Parts().View.Snapshot().Topics() {
			for _, p := range topic.Partitions {
				tp := protocol.TopicPartition{Topic: topic.Name, Partition: p.ID}
				if b.Leads(tp) {
					leaders[tp] = n
				} else if leaders[tp] == nil {
					leaders[tp] = nil
				}
			}
		}
	}
	return leaders
}
