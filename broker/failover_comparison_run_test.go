package broker_test

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Clients give up early, so that the moment of a retry adds little to a wait.
const (
	planClientTimeout = 500 * time.Millisecond
	planPace          = 200 * time.Millisecond
)

var planAcks = []int16{-1, 1, 0}

// planRun is one run of a plan.
type planRun struct {
	*simulator.Cluster
	plan     faultPlan
	operator *planOperator
	zero     time.Time // the start of the producers

	producers map[planLoad]*simulator.TimedProducer
	// stragglers stay with the first leader of each partition, like a client with old metadata. Their waits do not count.
	stragglers map[protocol.TopicPartition]*simulator.TimedProducer
	finalLogs  map[protocol.TopicPartition][]byte // of the leaders after the recovery; nil if the cluster has not recovered
}

// planLoad names a producer.
type planLoad struct {
	partition protocol.TopicPartition
	acks      int16
}

// run plays the plan in a bubble. What has gone wrong in the cluster is in the result's violations.
func (p faultPlan) run(t *testing.T, failover bool, logger *slog.Logger) *planRun {
	properties := map[string]string{
		"zookeeper.connect":            simulator.EnsembleConnect(),
		"zookeeper.session.timeout.ms": fmt.Sprint(p.session.Milliseconds()),
	}
	if !failover {
		properties["gracchus.failover.timeout.ms"] = "0"
	}
	r := &planRun{plan: p, producers: map[planLoad]*simulator.TimedProducer{}, stragglers: map[protocol.TopicPartition]*simulator.TimedProducer{}}
	synctest.Test(t, func(t *testing.T) {
		r.Cluster = simulator.New(t, simulator.Config{Seed: p.seed, Logger: logger.With("failover", failover)})
		defer r.Close()
		r.addNodes(properties)
		r.operator = newPlanOperator(r.Cluster)
		defer r.operator.close()
		if !r.startBrokers() || !r.createTopics() {
			t.Fatalf("%v\nthe cluster does not start: %q", p, r.Violations())
		}
		r.measure()
		if r.WithinEvery(planPace, 2*time.Minute, "all replicas are in place and in sync", r.recovered) {
			r.checkDurable()
			r.readFinalLogs()
		}
	})
	return r
}

// crowdLimit is the limit of connections that faultCrowd fills.
const crowdLimit = 40

// sharedAddress returns the address of the TLS listener that a broker shares with a crowd.
func sharedAddress(broker int32) string {
	return strings.Replace(simulator.MemberAddress(int(broker)), ":9092", ":9093", 1)
}

// addNodes adds the plan's brokers. For a crowd, they talk to each other on a further listener. The producers keep theirs, because
// they would otherwise wait for a place after each error.
func (r *planRun) addNodes(properties map[string]string) {
	hasCrowd := r.plan.has(faultCrowd)
	if hasCrowd {
		maps.Copy(properties, tlsProperties(r.T))
		properties["security.inter.broker.protocol"] = "SSL"
		properties["listener.name.ssl.max.connections"] = fmt.Sprint(crowdLimit)
	}
	for _, id := range r.plan.brokersExcept() {
		own := maps.Clone(properties)
		if hasCrowd {
			own["listeners"] = "PLAINTEXT://" + simulator.MemberAddress(int(id)) + ",SSL://" + sharedAddress(id)
		}
		r.AddNode(own)
	}
}

// startBrokers leaves nothing to chance that decides who is the controller.
func (r *planRun) startBrokers() bool {
	for i := range simulator.FrontCount {
		r.ZooKeeper.StartFront(i)
	}
	for _, b := range r.Nodes {
		b.Route = simulator.FrontsInTurn(firstFront(b.ID))
		rank := (b.ID - r.plan.successor + r.plan.brokers) % r.plan.brokers
		for _, front := range frontHosts() {
			r.Net.SetQuality(b.Name(), front, simnet.Quality{Delay: time.Duration(rank) * 3 * time.Millisecond})
		}
	}
	first := r.Nodes[0]
	first.Start()
	elected := r.Within(simulator.StartLimit, "broker 1 is the controller", func() bool {
		b := first.Broker()
		if b == nil {
			return false
		}
		_, active := b.Parts().Controller.Active()
		return active
	})
	for _, b := range r.Nodes {
		b.Start()
	}
	return elected && r.AwaitSettled()
}

func (r *planRun) createTopics() bool {
	creator := r.NewWire()
	defer creator.Close()
	for _, factor := range r.plan.factors {
		var replicas [][]int32
		for _, p := range r.plan.partitionsOf(factor) {
			replicas = append(replicas, p.replicas)
			r.Watched = append(r.Watched, p.TopicPartition)
		}
		if err := simulator.CreateAssignedTopic(creator, planTopic(factor), replicas, r.plan.configsOf(factor)); err != nil {
			r.Violation("create a topic: %v", err)
			return false
		}
	}
	return r.AwaitSettled()
}

// measure runs the producers and the faults.
func (r *planRun) measure() {
	var producing sync.WaitGroup
	stop := make(chan struct{})
	// Both runs begin at the same phase of the brokers' timers.
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(2 * time.Second)))
	r.zero = time.Now()
	r.Note("the plan begins")
	for _, p := range r.plan.partitions() {
		r.operator.working.Go(func() { r.operator.follow(p.TopicPartition) })
		for _, acks := range planAcks {
			producer := r.newProducer(p, acks)
			r.producers[planLoad{p.TopicPartition, acks}] = producer
			producing.Go(func() { producer.Run(stop) })
		}
		straggler := r.newProducer(p, 1)
		straggler.Pinned = p.replicas[0]
		straggler.Interval = 2 * planPace
		straggler.Backoff = 2 * planPace
		r.stragglers[p.TopicPartition] = straggler
		producing.Go(func() { straggler.Run(stop) })
	}
	r.playFaults()
	r.sleepUntil(r.plan.repaired() + planTail)
	close(stop)
	producing.Wait()
}

func (r *planRun) newProducer(p planPartition, acks int16) *simulator.TimedProducer {
	return &simulator.TimedProducer{
		Cluster: r.Cluster, Topic: p.Topic, Partition: p.Partition, Acks: acks, Brokers: r.plan.brokersExcept(),
		Timeout: planClientTimeout, Backoff: planPace, Interval: planPace, Wire: simulator.Wire{Timeout: planClientTimeout},
	}
}

func (r *planRun) sleepUntil(at time.Duration) { time.Sleep(time.Until(r.zero.Add(at))) }

// faultOffset keeps faults away from the instants at which timers fire. The scheduler would decide which comes first.
const faultOffset = 37 * time.Millisecond

func (r *planRun) playFaults() {
	var before defects
	for _, at := range r.plan.changes() {
		r.sleepUntil(at + faultOffset)
		now := r.plan.defectsAt(at)
		r.Note("%v of the plan: %d defects", at, len(now))
		for _, d := range before {
			if !slices.Contains(now, d) {
				r.mend(d, now)
			}
		}
		for _, d := range now {
			if !slices.Contains(before, d) {
				r.cause(d)
			}
		}
		before = now
		for _, f := range r.plan.faults {
			if f.at == at {
				r.operator.working.Go(func() { r.command(f) })
			}
		}
	}
}

func (r *planRun) command(f planFault) {
	if err := r.operator.command(f.kind, r.plan.partitions()); err != nil {
		r.Violation("%v: %v", f, err)
	}
}

func (r *planRun) cause(d defect) {
	switch d.kind {
	case wayCut:
		r.Net.Cut(d.from, d.to)
	case wayBlocked:
		r.Net.Block(d.from, d.to)
	case wayRejected:
		r.Net.Reject(d.from, d.to)
	case wayJittery:
		r.Net.SetQuality(d.from, d.to, simnet.Quality{Jitter: heavyJitter})
	case brokerKilled:
		r.Nodes[d.number-1].Kill()
	case brokerOff:
		r.Nodes[d.number-1].PowerOff(r.Random(1))
	case frontKilled:
		r.ZooKeeper.StopFront(d.number, (*simnet.Process).Kill)
	case frontOff:
		r.ZooKeeper.StopFront(d.number, (*simnet.Process).PowerOff)
	case zooKeeperStopped:
		r.ZooKeeper.Stop()
	case limitsFilled:
		clients := &crowd{cluster: r.Cluster, login: loginWithTLS}
		for _, n := range r.Nodes {
			clients.add(crowdLimit, sharedAddress(n.ID)) // those that wait take the places that brokers give up
		}
	}
}

func (r *planRun) mend(d defect, remaining defects) {
	switch d.kind {
	case wayCut:
		r.Net.Mend(d.from, d.to)
	case wayBlocked:
		r.Net.Unblock(d.from, d.to)
	case wayRejected:
		r.Net.Admit(d.from, d.to)
	case wayJittery:
		r.Net.SetQuality(d.from, d.to, simnet.Normal)
	case brokerKilled, brokerOff:
		if remaining.runs(int32(d.number)) {
			r.Nodes[d.number-1].Start()
		}
	case frontKilled, frontOff:
		r.ZooKeeper.StartFront(d.number)
	case zooKeeperStopped:
		r.ZooKeeper.Start()
	}
}

// recovered reports whether all brokers agree with ZooKeeper, and each partition is in sync on its target.
func (r *planRun) recovered() bool {
	for _, m := range r.Nodes {
		b := m.Broker()
		if b == nil {
			return false
		}
		for _, p := range r.plan.partitions() {
			found, ok := b.Parts().View.Snapshot().Partition(p.TopicPartition)
			if !ok || !simulator.InSync(found) || found.Leader != r.operator.leader(p.TopicPartition) || !slices.Equal(found.Replicas, p.target) {
				return false
			}
		}
	}
	return true
}

// readFinalLogs fills r.finalLogs, because the checks run after the cluster has closed.
func (r *planRun) readFinalLogs() {
	r.finalLogs = map[protocol.TopicPartition][]byte{}
	for _, p := range r.plan.partitions() {
		leader := r.operator.leader(p.TopicPartition)
		r.finalLogs[p.TopicPartition] = simulator.LogOf(r.Nodes[leader-1].Disk, p.TopicPartition)
	}
}

// checkDurable looks for each record with acks=all in the log of the final leader.
func (r *planRun) checkDurable() {
	for _, p := range r.plan.partitions() {
		producer := r.producers[planLoad{p.TopicPartition, -1}]
		leader := r.operator.leader(p.TopicPartition)
		if len(producer.Acked) == 0 {
			r.Violation("%v, acks=all: nothing was acknowledged", p)
		}
		if lost := producer.Lost(r.Nodes[leader-1]); lost > 0 {
			r.Violation("%v, acks=all: the leader %d lacks %d of %d acknowledged records", p, leader, lost, len(producer.Acked))
		}
	}
}
