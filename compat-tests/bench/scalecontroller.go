package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The cases in a cluster of light brokers, in their order.
const (
	newController = "a new controller"
	zooKeeperSize = "ZooKeeper"
	largeDoctor   = "doctor"
	largeBalance  = "cluster balance"
	largeBackup   = "backup"
	smallJoins    = "a broker with 1 GiB joins"
	takeOver      = "another broker takes over"
	lightCrash    = "a light broker crashes"
)

const (
	untilInformed = "s until all are informed"
	sentMB        = "sent MB"
	smallGetsMB   = "MB sent to the broker with 1 GiB"
)

const (
	partitionsOfLightTopic = 100
	controllerHeapGiB      = 8 // of Kafka
	// smallHeap is what a broker gives its heap in a container of 1 GiB.
	smallHeap = "GOMEMLIMIT=768MiB"
)

func lightCase(what string, size lightSize, kind lightKind) string {
	return fmt.Sprintf("%s, %v %s", what, size, kind)
}

func (s largeSizes) fewerPartitions() lightSize {
	return lightSize{s.light.partitions / 10, s.light.brokers}
}
func (s largeSizes) fewerBrokers() lightSize {
	return lightSize{s.light.partitions, s.light.brokers / 10}
}

// largest returns the size at which real brokers join, and the tools run.
func (s largeSizes) largest() lightSize {
	if s.varied {
		return lightSize{5 * s.light.partitions, s.light.brokers}
	}
	return s.light
}

func (s largeSizes) lightSizes() []lightSize {
	if s.varied {
		return []lightSize{s.fewerPartitions(), s.fewerBrokers(), s.light, s.largest()}
	}
	return []lightSize{s.light}
}

// lightTurn is one subject as the controller of one kind of light brokers.
type lightTurn struct {
	subject string
	kind    lightKind
}

// lightTurns returns one turn for each other subject. Those send both kinds of brokers the same.
func (r *scaleRun) lightTurns() []lightTurn {
	turns := []lightTurn{{ours, likeGracchus}}
	for _, subject := range r.brokers {
		turns = append(turns, lightTurn{subject, likeKafka})
	}
	return turns
}

// steps returns the cases of a turn without their size.
func (t lightTurn) steps(largest bool) []string {
	switch {
	case t.kind == likeGracchus && largest:
		return []string{newController, zooKeeperSize, largeDoctor, largeBalance, largeBackup, smallJoins, takeOver, lightCrash}
	case t.kind == likeGracchus:
		return []string{newController, zooKeeperSize, takeOver, lightCrash}
	case t.subject == earlier && largest:
		return []string{newController, smallJoins, lightCrash}
	}
	return []string{newController, lightCrash}
}

func (r *scaleRun) lightCases(t lightTurn, size lightSize) (cases []string) {
	for _, step := range t.steps(size == r.sizes.largest()) {
		cases = append(cases, lightCase(step, size, t.kind))
	}
	return cases
}

// measureControllers measures one size after the other. The turns of a size share its znodes.
func measureControllers(r *scaleRun) {
	tooLarge := map[lightTurn]bool{} // the controller has failed at the size of the aim
	for _, size := range r.sizes.lightSizes() {
		var turns []lightTurn
		for _, t := range r.lightTurns() {
			cases := r.lightCases(t, size)
			if tooLarge[t] {
				r.failRest(t.subject, cases, errors.New("not tried, because it failed with a fifth of the partitions"))
			} else if r.wanted(t.subject, cases...) {
				turns = append(turns, t)
			}
		}
		if len(turns) == 0 {
			continue
		}
		err := r.scoped(func() error {
			r.progress.at(r.progress.part, r.progress.parts, fmt.Sprint("writing the znodes of ", size))
			plan := newLightPlan(size, partitionsOfLightTopic)
			z, err := startZooKeeperWith(r.bench, plan)
			if err != nil {
				return err
			}
			for _, t := range turns {
				c := &lightCluster{b: r.bench, subject: t.subject, kind: t.kind, plan: plan, zookeeper: z}
				r.share(t.subject, r.lightCases(t, size), func() error {
					err := r.measureLight(c, size, t.steps(size == r.sizes.largest()))
					tooLarge[t] = err != nil && size == r.sizes.light
					return errors.Join(err, c.stop())
				})
			}
			return nil
		})
		if err != nil {
			for _, t := range turns {
				r.failRest(t.subject, r.lightCases(t, size), err)
			}
		}
	}
}

func startZooKeeperWith(b *bench, plan *lightPlan) (*largeZooKeeper, error) {
	z, err := startLargeZooKeeper(b)
	if err != nil {
		return nil, err
	}
	return z, plan.write(z.conn)
}

// measureLight fails if the first controller does.
func (r *scaleRun) measureLight(c *lightCluster, size lightSize, steps []string) error {
	if err := r.measureAnyway(lightCase(newController, size, c.kind), c.subject, c.startController); err != nil {
		return fmt.Errorf("not tried, because the controller failed: %w", err)
	}
	if err := c.untilReady(c.controller); err != nil {
		return err
	}
	measures := map[string]func() (Values, error){
		zooKeeperSize: func() (Values, error) { return c.zookeeper.size(c.plan) },
		largeDoctor:   c.doctor,
		largeBalance:  c.balance,
		largeBackup:   func() (Values, error) { return backUp(c.b, c.subject, c.zookeeper) },
		smallJoins:    c.joinSmall,
		takeOver:      c.takeOver,
		lightCrash:    c.crashLight,
	}
	for _, step := range steps[1:] {
		r.measureCase(lightCase(step, size, c.kind), c.subject, measures[step])
	}
	return nil
}

// startController measures the first real broker from its exec until it has informed all light brokers.
func (c *lightCluster) startController() (Values, error) {
	addr := freeAddr(c.b)
	if err := c.start(addr); err != nil {
		return nil, err
	}
	begin := time.Now()
	c.controller = c.launch(addr, harness.Options{})
	return c.costSince(begin, 0)
}

// costSince waits until all are informed. before is the processor time that the controller had used at the beginning.
func (c *lightCluster) costSince(begin time.Time, before time.Duration) (Values, error) {
	if err := c.untilInformed(); err != nil {
		return nil, err
	}
	took := time.Since(begin)
	cpu, err := cpuTime(c.controller.Pid())
	if err != nil {
		return nil, err
	}
	m, err := memoryOf(c.controller.Pid())
	return Values{
		untilInformed: took.Seconds(), cpuSeconds: (cpu - before).Seconds(),
		peak: float64(m.peak) / 1e6, sentMB: float64(c.takeReceived()) / 1e6,
	}, err
}

// measureEvent measures what an event costs the broker in c.controller, after earlier work has ended.
func (c *lightCluster) measureEvent(event func() error) (Values, error) {
	time.Sleep(c.b.scale.idle / 2)
	c.takeReceived()
	before, err := cpuTime(c.controller.Pid())
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	if err := event(); err != nil {
		return nil, err
	}
	return c.costSince(begin, before)
}

// crashLight ends a light broker together with its registration. So the time leaves out how long it takes to notice a crash.
func (c *lightCluster) crashLight() (Values, error) {
	last := len(c.light) - 1
	victim := c.light[last]
	c.light, c.crashed = c.light[:last], victim.id
	hosted := c.plan.hostedBy(victim.id)
	for _, l := range c.light {
		l.change(func(v *lightView) { v.expectCrash(victim.id, hosted) })
	}
	return c.measureEvent(func() error {
		victim.stop()
		return c.zookeeper.expire(victim.id)
	})
}

// join starts one more real broker. It fails unless that knows all partitions as soon as it is ready.
func (c *lightCluster) join(addr string, more harness.Options) (*realBroker, Values, error) {
	begin := time.Now()
	r := c.launch(addr, more)
	values, err := c.measureJoined(r, begin)
	if err != nil {
		return nil, nil, errors.Join(err, c.remove(r))
	}
	return r, values, nil
}

func (c *lightCluster) measureJoined(r *realBroker, begin time.Time) (Values, error) {
	if err := c.untilReady(r); err != nil {
		return nil, err
	}
	took := time.Since(begin)
	cpu, err := cpuTime(r.Pid())
	if err != nil {
		return nil, err
	}
	if err := c.knowsAll(r); err != nil {
		return nil, fmt.Errorf("the broker is ready, but %w", err)
	}
	m, err := memoryOf(r.Pid())
	return Values{untilReady: took.Seconds(), cpuSeconds: cpu.Seconds(), peak: float64(m.peak) / 1e6}, err
}

// joinSmall lets the other brokers reach the new one through a link that counts.
func (c *lightCluster) joinSmall() (values Values, err error) {
	addr := freeAddr(c.b)
	c.toSmall, err = startCountingLink(addr)
	if err != nil {
		return nil, err
	}
	c.b.Cleanup(func() { c.toSmall.Close() })
	advertised := fmt.Sprint("advertised.listeners=PLAINTEXT://", c.toSmall.Addr())
	c.small, values, err = c.join(addr, harness.Options{Env: []string{smallHeap}, Properties: []string{advertised}})
	return values, err
}

// knowsAll asks a broker for all topics of the plan, a hundred at a time.
func (c *lightCluster) knowsAll(r *realBroker) error {
	w, err := dial(r.Addr)
	if err != nil {
		return err
	}
	defer w.close()
	right := 0
	for topics := range slices.Chunk(c.plan.topics, 100) {
		response, err := w.ask(metadataRequest(topics...))
		if err != nil {
			return err
		}
		for _, t := range response.(*kmsg.MetadataResponse).Topics {
			topic, known := c.plan.topicOf([]byte(*t.Topic), t.TopicID)
			for _, p := range t.Partitions {
				if known && int(p.Partition) < c.plan.each && p.Leader == c.plan.replicas[topic*c.plan.each+int(p.Partition)][0] {
					right++
				}
			}
		}
	}
	if right != len(c.plan.replicas) {
		return fmt.Errorf("it knows the leaders of %s of %s partitions", counted(right), counted(len(c.plan.replicas)))
	}
	return nil
}

// takeOver kills the controller, and measures a broker that knows the cluster as its successor.
func (c *lightCluster) takeOver() (Values, error) {
	successor, _, err := c.join(freeAddr(c.b), harness.Options{})
	if err != nil {
		return nil, err
	}
	old := c.controller
	c.controller = successor
	for _, l := range c.light {
		l.change((*lightView).expectNewController)
	}
	values, err := c.measureEvent(func() error {
		if c.small != nil {
			c.toSmall.toServer.Store(0)
			c.small.Pause() // so that it does not win the election
			defer c.small.Resume()
		}
		if err := c.remove(old); err != nil {
			return err
		}
		return c.until(c.isElected)
	})
	if err != nil || c.small == nil {
		return values, err
	}
	if err := c.until(c.smallKnowsController); err != nil {
		return nil, err
	}
	time.Sleep(c.b.scale.idle / 2) // more requests may follow the first
	values[smallGetsMB] = float64(c.toSmall.toServer.Load()) / 1e6
	return values, c.knowsAll(c.small)
}

func (c *lightCluster) isElected() error {
	id, err := c.zookeeper.controller()
	if err == nil && id != c.controller.id {
		return fmt.Errorf("broker %d is not elected", c.controller.id)
	}
	return err
}

func (c *lightCluster) smallKnowsController() error {
	id, err := controllerOf(c.small.Addr)
	if err == nil && id != c.controller.id {
		return errors.New("the broker with 1 GiB does not know the new controller")
	}
	return err
}
