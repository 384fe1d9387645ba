package large

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/light"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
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

func lightCase(what string, size light.Size, kind light.Kind) string {
	return fmt.Sprintf("%s, %v %s", what, size, kind)
}

func fewerPartitions(s runner.LargeSizes) light.Size {
	return light.Size{Partitions: s.Light.Partitions / 10, Brokers: s.Light.Brokers}
}
func fewerBrokers(s runner.LargeSizes) light.Size {
	return light.Size{Partitions: s.Light.Partitions, Brokers: s.Light.Brokers / 10}
}

// largestLight returns the size at which real brokers join, and the tools run.
func largestLight(s runner.LargeSizes) light.Size {
	if s.Varied {
		return light.Size{Partitions: 5 * s.Light.Partitions, Brokers: s.Light.Brokers}
	}
	return s.Light
}

func lightSizes(s runner.LargeSizes) []light.Size {
	if s.Varied {
		return []light.Size{fewerPartitions(s), fewerBrokers(s), s.Light, largestLight(s)}
	}
	return []light.Size{s.Light}
}

// lightTurn is one subject as the controller of one kind of light brokers.
type lightTurn struct {
	subject string
	kind    light.Kind
}

// lightTurns returns one turn for each other subject. Those send both kinds of brokers the same.
func (r *scaleRun) lightTurns() []lightTurn {
	turns := []lightTurn{{results.Ours, light.LikeGracchus}}
	for _, subject := range r.Brokers {
		turns = append(turns, lightTurn{subject, light.LikeKafka})
	}
	return turns
}

// steps returns the cases of a turn without their size.
func (t lightTurn) steps(largest bool) []string {
	switch {
	case t.kind == light.LikeGracchus && largest:
		return []string{newController, zooKeeperSize, largeDoctor, largeBalance, largeBackup, smallJoins, takeOver, lightCrash}
	case t.kind == light.LikeGracchus:
		return []string{newController, zooKeeperSize, takeOver, lightCrash}
	case t.subject == results.Earlier && largest:
		return []string{newController, smallJoins, lightCrash}
	}
	return []string{newController, lightCrash}
}

func (r *scaleRun) lightCases(t lightTurn, size light.Size) (cases []string) {
	for _, step := range t.steps(size == largestLight(r.sizes)) {
		cases = append(cases, lightCase(step, size, t.kind))
	}
	return cases
}

// measureControllers measures one size after the other. The turns of a size share its znodes.
func measureControllers(r *scaleRun) {
	tooLarge := map[lightTurn]bool{} // the controller has failed at the size of the aim
	for _, size := range lightSizes(r.sizes) {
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
		err := r.Scoped(func() error {
			r.Progress.At(r.Progress.Part, r.Progress.Parts, fmt.Sprint("writing the znodes of ", size))
			plan := light.NewPlan(size, partitionsOfLightTopic)
			z, err := startZooKeeperWith(r.Bench, plan)
			if err != nil {
				return err
			}
			for _, t := range turns {
				c := &lightCluster{b: r.Bench, subject: t.subject, kind: t.kind, plan: plan, zookeeper: z}
				r.share(t.subject, r.lightCases(t, size), func() error {
					err := r.measureLight(c, size, t.steps(size == largestLight(r.sizes)))
					tooLarge[t] = err != nil && size == r.sizes.Light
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

func startZooKeeperWith(b *runner.Bench, plan *light.Plan) (*largeZooKeeper, error) {
	z, err := startLargeZooKeeper(b)
	if err != nil {
		return nil, err
	}
	return z, plan.Write(z.Conn)
}

// measureLight fails if the first controller does.
func (r *scaleRun) measureLight(c *lightCluster, size light.Size, steps []string) error {
	if err := r.measureAnyway(lightCase(newController, size, c.kind), c.subject, c.startController); err != nil {
		return fmt.Errorf("not tried, because the controller failed: %w", err)
	}
	if err := c.untilReady(c.controller); err != nil {
		return err
	}
	measures := map[string]func() (results.Values, error){
		zooKeeperSize: func() (results.Values, error) { return c.zookeeper.size(c.plan) },
		largeDoctor:   c.doctor,
		largeBalance:  c.balance,
		largeBackup:   func() (results.Values, error) { return backUp(c.b, c.subject, c.zookeeper) },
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
func (c *lightCluster) startController() (results.Values, error) {
	addr := freeAddr(c.b)
	if err := c.start(addr); err != nil {
		return nil, err
	}
	begin := time.Now()
	c.controller = c.launch(addr, harness.Options{})
	return c.costSince(begin, 0)
}

// costSince waits until all are informed. before is the processor time that the controller had used at the beginning.
func (c *lightCluster) costSince(begin time.Time, before time.Duration) (results.Values, error) {
	if err := c.untilInformed(); err != nil {
		return nil, err
	}
	took := time.Since(begin)
	cpu, err := process.CPUTime(c.controller.Pid())
	if err != nil {
		return nil, err
	}
	m, err := process.MemoryOf(c.controller.Pid())
	return results.Values{
		untilInformed: took.Seconds(), results.CPUSeconds: (cpu - before).Seconds(),
		results.Peak: float64(m.Peak) / 1e6, sentMB: float64(c.takeReceived()) / 1e6,
	}, err
}

// measureEvent measures what an event costs the broker in c.controller, after earlier work has ended.
func (c *lightCluster) measureEvent(event func() error) (results.Values, error) {
	time.Sleep(c.b.Scale.Idle / 2)
	c.takeReceived()
	before, err := process.CPUTime(c.controller.Pid())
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
func (c *lightCluster) crashLight() (results.Values, error) {
	last := len(c.light) - 1
	victim := c.light[last]
	c.light, c.crashed = c.light[:last], victim.ID
	hosted := c.plan.HostedBy(victim.ID)
	for _, l := range c.light {
		l.Change(func(v *light.View) { v.ExpectCrash(victim.ID, hosted) })
	}
	return c.measureEvent(func() error {
		victim.Stop()
		return c.zookeeper.expire(victim.ID)
	})
}

// join starts one more real broker. It fails unless that knows all partitions as soon as it is ready.
func (c *lightCluster) join(addr string, more harness.Options) (*realBroker, results.Values, error) {
	begin := time.Now()
	r := c.launch(addr, more)
	values, err := c.measureJoined(r, begin)
	if err != nil {
		return nil, nil, errors.Join(err, c.remove(r))
	}
	return r, values, nil
}

func (c *lightCluster) measureJoined(r *realBroker, begin time.Time) (results.Values, error) {
	if err := c.untilReady(r); err != nil {
		return nil, err
	}
	took := time.Since(begin)
	cpu, err := process.CPUTime(r.Pid())
	if err != nil {
		return nil, err
	}
	if err := c.knowsAll(r); err != nil {
		return nil, fmt.Errorf("the broker is ready, but %w", err)
	}
	m, err := process.MemoryOf(r.Pid())
	return results.Values{results.UntilReady: took.Seconds(), results.CPUSeconds: cpu.Seconds(), results.Peak: float64(m.Peak) / 1e6}, err
}

// joinSmall lets the other brokers reach the new one through a link that counts.
func (c *lightCluster) joinSmall() (values results.Values, err error) {
	addr := freeAddr(c.b)
	c.toSmall, err = network.StartCountingLink(addr)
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
	w, err := wire.Dial(r.Addr)
	if err != nil {
		return err
	}
	defer w.Close()
	right := 0
	for topics := range slices.Chunk(c.plan.Topics, 100) {
		response, err := w.Ask(wire.MetadataRequest(topics...))
		if err != nil {
			return err
		}
		for _, t := range response.(*kmsg.MetadataResponse).Topics {
			topic, known := c.plan.TopicOf([]byte(*t.Topic), t.TopicID)
			for _, p := range t.Partitions {
				if known && int(p.Partition) < c.plan.Each && p.Leader == c.plan.Replicas[topic*c.plan.Each+int(p.Partition)][0] {
					right++
				}
			}
		}
	}
	if right != len(c.plan.Replicas) {
		return fmt.Errorf("it knows the leaders of %s of %s partitions", format.Counted(right), format.Counted(len(c.plan.Replicas)))
	}
	return nil
}

// takeOver kills the controller, and measures a broker that knows the cluster as its successor.
func (c *lightCluster) takeOver() (results.Values, error) {
	successor, _, err := c.join(freeAddr(c.b), harness.Options{})
	if err != nil {
		return nil, err
	}
	old := c.controller
	c.controller = successor
	for _, l := range c.light {
		l.Change((*light.View).ExpectNewController)
	}
	values, err := c.measureEvent(func() error {
		if c.small != nil {
			c.toSmall.ToServer.Store(0)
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
	time.Sleep(c.b.Scale.Idle / 2) // more requests may follow the first
	values[smallGetsMB] = float64(c.toSmall.ToServer.Load()) / 1e6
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
