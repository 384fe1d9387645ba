package large

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/light"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// lightCluster has light brokers with all replicas, and a few real brokers without any. One of those is the controller.
type lightCluster struct {
	b         *runner.Bench
	subject   string
	kind      light.Kind
	plan      *light.Plan
	zookeeper *largeZooKeeper

	light      []*light.Broker // that run
	real       []*realBroker   // that should run
	controller *realBroker
	small      *realBroker // with 1 GiB; nil unless it has joined
	toSmall    *network.CountingLink
	crashed    int32 // a light broker, or 0
}

type realBroker struct {
	*harness.Broker
	id int32
}

// start registers the light brokers. They pass the requests of tools to the first real broker, which gets this address.
func (c *lightCluster) start(realAddr string) error {
	for i := range c.plan.Brokers {
		l, err := light.Start(light.NewView(c.plan, c.plan.BrokerID(i), c.kind), realAddr)
		if err != nil {
			return err
		}
		c.b.Cleanup(l.Stop)
		c.light = append(c.light, l)
		if err := c.register(l); err != nil {
			return fmt.Errorf("register light broker %d: %w", l.ID, err)
		}
	}
	return nil
}

// register fills the znode that the plan has reserved.
func (c *lightCluster) register(l *light.Broker) error {
	port := int32(l.Listener.Addr().(*net.TCPAddr).Port)
	data, err := zkmeta.BrokerRegistration{
		ID: l.ID, JMXPort: -1, TimestampMS: time.Now().UnixMilli(), Features: c.kind.Features(), MetadataInParts: c.kind == light.LikeGracchus,
		Endpoints: []zkmeta.Endpoint{{Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Host: "127.0.0.1", Port: port}},
	}.Encode()
	if err != nil {
		return err
	}
	_, err = c.zookeeper.Conn.Set(zkmeta.BrokerIDPath(l.ID), data, -1)
	return err
}

// launch starts a real broker, with the properties and the environment of more.
// It waits only for Kafka, which is ready before it acts as the controller.
func (c *lightCluster) launch(addr string, more harness.Options) *realBroker {
	c.zookeeper.brokers++ // an id that comes back with an empty directory would have lost its disk
	r := &realBroker{id: c.zookeeper.brokers}
	// All light brokers read on the same few cores, so each of them is slow.
	o := c.b.Options(fmt.Sprint("broker.id=", r.id), "listeners=PLAINTEXT://"+addr,
		"controller.socket.timeout.ms=300000", "request.timeout.ms=300000")
	o.Properties = append(o.Properties, more.Properties...)
	o.ZooKeeper, o.Env = c.zookeeper.Addr, more.Env
	if c.subject == results.Kafka {
		o.JavaOpts = fmt.Sprintf("-Xmx%dg -XX:+ExitOnOutOfMemoryError", controllerHeapGiB)
		r.Broker = harness.StartKafka(c.b, o)
	} else {
		o.Binary = c.b.Binary(c.subject)
		r.Broker = harness.LaunchGracchus(c.b, o)
	}
	r.Addr = addr
	c.real = append(c.real, r)
	return r
}

func freeAddr(b *runner.Bench) string { return fmt.Sprint("127.0.0.1:", harness.FreePort(b)) }

// until waits until missing returns nil. It gives up if a real broker ends or endangers the machine, or the time is over.
func (c *lightCluster) until(missing func() error) error {
	limit := c.b.Scale.Large.Limit
	var fault error
	err := poll.Within(limit).Try(func() error {
		fault = c.fault()
		if fault != nil {
			return nil // this ends the wait
		}
		return missing()
	})
	if err != nil {
		return fmt.Errorf("after %s, %w", format.Minutes(limit), err)
	}
	return fault
}

// mostResident is the memory at which a real broker is stopped, in bytes.
const mostResident = (controllerHeapGiB + 2) << 30

func (c *lightCluster) fault() error {
	for _, l := range c.light {
		if err := l.Fault.Load(); err != nil {
			return *err
		}
	}
	for _, r := range c.real {
		if r.Ended() {
			return fmt.Errorf("the broker has ended with %q", format.Clip(r.Tail(1), 200))
		}
		m, err := process.MemoryOf(r.Pid())
		if err == nil && m.Resident > mostResident {
			return fmt.Errorf("the broker needs more than %d GiB", mostResident>>30)
		}
	}
	return nil
}

func (c *lightCluster) untilInformed() error {
	waiting := c.light
	return c.until(func() error {
		for ; len(waiting) > 0; waiting = waiting[1:] {
			if err := waiting[0].Lacks(c.controller.id); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *lightCluster) untilReady(r *realBroker) error {
	return c.until(func() error {
		if c.subject != results.Kafka && !strings.Contains(r.Output(), "msg=ready") {
			return errors.New("the broker is not ready")
		}
		return nil
	})
}

// takeReceived returns the bytes that the light brokers have got since the last call.
func (c *lightCluster) takeReceived() (sum int64) {
	for _, l := range c.light {
		sum += l.Received.Swap(0)
	}
	return sum
}

// remove kills a real broker, and deletes its znodes as the end of its session does.
func (c *lightCluster) remove(r *realBroker) error {
	r.Kill()
	c.real = slices.DeleteFunc(c.real, func(other *realBroker) bool { return other == r })
	return c.zookeeper.expire(r.id)
}

// stop leaves ZooKeeper as it was before start, for the next cluster.
func (c *lightCluster) stop() (err error) {
	for _, r := range c.real {
		r.Kill() // first, so that none becomes the controller
	}
	for _, r := range c.real {
		err = errors.Join(err, c.zookeeper.expire(r.id))
	}
	if c.crashed != 0 {
		err = errors.Join(err, c.plan.UndoCrash(c.zookeeper.Conn, c.crashed))
	}
	return err
}
