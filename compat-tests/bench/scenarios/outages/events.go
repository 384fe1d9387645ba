package outages

import (
	"maps"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// outageEvent is something that happens to a cluster while clients work.
type outageEvent struct {
	name   string
	happen func(*outage)

	ofController   bool // the victim is the controller
	needsZooKeeper bool
	lowered        bool // the clients have lowered time-outs

	// fill adds much data first. The data stays, so such an event gets its own cluster.
	fill func(*outageCluster) error
}

// CrashEvent is the event that the README shows.
const CrashEvent = "kill -9"

func outageEvents() []outageEvent {
	return []outageEvent{
		{name: "restart", happen: (*outage).restart},
		{name: "restart, controller", happen: (*outage).restart, ofController: true},
		{name: "preferred leaders", happen: (*outage).returnLeaders},
		{name: CrashEvent, happen: (*outage).kill},
		{name: "kill -9, controller", happen: (*outage).kill, ofController: true},
		{name: "cut from ZooKeeper", happen: (*outage).cutFromZooKeeper, needsZooKeeper: true},
		{name: "cut from peers", happen: (*outage).cutFromPeers},
		{name: "one broken link", happen: (*outage).breakLink},
		{name: "one broken link, controller", happen: (*outage).breakLink, ofController: true},
		{name: "ZooKeeper down", happen: (*outage).stopZooKeeper, needsZooKeeper: true},
		{name: "frozen", happen: (*outage).freeze},
		{name: "cut from everything", happen: (*outage).isolate},
		{name: "frozen, low time-outs", happen: (*outage).freeze, lowered: true},
		{name: "cut from everything, low time-outs", happen: (*outage).isolate, lowered: true},
		{name: "kill -9, 10,000 partitions", happen: (*outage).kill, fill: (*outageCluster).addPartitions},
		{name: "restart, a million offsets", happen: (*outage).restart, fill: (*outageCluster).addOffsets},
	}
}

const (
	// repairAfter is the longest time that a fault lasts. Kafka needs more to move many partitions.
	repairAfter, repairManyAfter = 45 * time.Second, 2 * time.Minute
	// aftermath is the time after a change of leaders in which a client may still run into it.
	aftermath = 1500 * time.Millisecond
	// zooKeeperDown is how long ZooKeeper stays away. The turn then goes on for more than a session timeout.
	zooKeeperDown, zooKeeperBack = time.Minute, 21 * time.Second
)

// outage is one turn of an event.
type outage struct {
	cluster *outageCluster
	load    *outageLoad
	limit   time.Duration // of a fault

	// These are the ids of the three brokers. No fault touches the bystander. It is the controller, unless the victim is.
	victim, neighbour, bystander int

	waits results.Values
}

// measure takes one turn. The cluster is healthy before and after it.
func (e outageEvent) measure(c *outageCluster, l *outageLoad) (results.Values, error) {
	controller, err := c.controller()
	if err != nil {
		return nil, err
	}
	o := &outage{cluster: c, load: l, limit: repairAfter, bystander: controller}
	o.victim, o.neighbour = controller%runner.ClusterSize+1, (controller+1)%runner.ClusterSize+1
	if e.ofController {
		o.victim, o.bystander = o.bystander, o.victim
	}
	if e.fill != nil {
		o.limit = repairManyAfter
	}
	audit, err := l.beginAudit()
	if err != nil {
		return nil, err
	}
	l.rest()
	l.book.open(time.Now())
	e.happen(o)
	l.catchUp(time.Now())
	lost, err := audit()
	maps.Copy(o.waits, lost)
	return o.waits, err
}

func (o *outage) restart() {
	o.cluster.restart(o.victim)
	o.endWhenHealthy()
}

func (o *outage) returnLeaders() {
	o.cluster.stop(o.victim)
	o.load.catchUp(time.Now())
	o.load.rest()
	o.cluster.start(o.victim)
	o.load.book.open(time.Now())
	o.endWhenHealthy()
}

func (o *outage) stopZooKeeper() {
	o.cluster.zookeeper.Kill()
	time.Sleep(zooKeeperDown)
	o.cluster.hosts[zooKeeperHost].Inside(o.cluster.zookeeper.Start)
	time.Sleep(zooKeeperBack)
	o.endWhenHealthy()
}

func (o *outage) kill() {
	o.cluster.brokers[o.victim-1].Kill()
	o.endure()
	o.cluster.start(o.victim)
	o.cluster.settle()
}

func (o *outage) freeze() {
	victim := o.cluster.brokers[o.victim-1]
	victim.Pause()
	o.endureAndRepair(victim.Resume)
}

func (o *outage) cutFromZooKeeper() { o.cut(zooKeeperHost) }
func (o *outage) cutFromPeers()     { o.cut(o.neighbour, o.bystander) }
func (o *outage) breakLink()        { o.cut(o.neighbour) }
func (o *outage) isolate()          { o.cut(clientHost, o.neighbour, o.bystander, zooKeeperHost) }

func (o *outage) cut(from ...int) {
	var hosts []*network.Host
	for _, number := range from {
		hosts = append(hosts, o.cluster.hosts[number])
	}
	o.endureAndRepair(o.cluster.hosts[o.victim].Cut(hosts...))
}

// endWhenHealthy ends the measurement when the preferred replicas lead, and all clients work with them.
func (o *outage) endWhenHealthy() {
	o.cluster.settle()
	o.load.catchUp(time.Now().Add(aftermath))
	o.waits = o.load.book.longest(time.Now(), false)
}

// endure ends the measurement when a broker has been replaced and all clients work again, or at the limit.
// It returns the id of that broker, or 0.
func (o *outage) endure() (replaced int) {
	deadline := time.Now().Add(o.limit)
	err := poll.Within(o.limit).Every(checkPause).Try(func() (err error) {
		replaced, err = o.cluster.replaced(o.bystander, o.load.topics[ProbeAll])
		return err
	})
	if err == nil {
		moved := time.Now()
		err = poll.Within(time.Until(deadline)).Every(checkPause).Try(func() error { return o.load.book.behind(moved.Add(aftermath)) })
	}
	o.waits = o.load.book.longest(time.Now(), err != nil)
	return replaced
}

// endureAndRepair is for faults that the victim's process survives. It must come back by itself.
func (o *outage) endureAndRepair(repair func()) {
	replaced := o.endure()
	repair()
	o.cluster.settle()
	if replaced != 0 && !results.IsJVM(o.cluster.subject) {
		o.cluster.restart(replaced) // otherwise the next turn makes its links unreliable
		o.cluster.settle()
	}
}

// checkPause is the time between two checks of a cluster. It is long, so that the checks do not disturb the measurement.
const checkPause = 200 * time.Millisecond
