// Package crowd puts the load of thousands of small producers and consumers on a broker or on the floor. A crowd is a set of such
// clients.
package crowd

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// Load describes many small clients of one topic. Each has a connection of its own.
type Load struct {
	Name       string
	Producers  int
	Partitions int
	Wide       int // partitions in each request, with one batch for each
	Consumers  int // they share the partitions equally
	Rate       int // requests a second of all producers; 0 means as many as the broker answers

	Sessionless bool // the consumers have no fetch sessions
}

func (l Load) String() string { return l.Name }

// Topic is the topic of a crowd, at the broker that leads all its partitions.
type Topic struct {
	Addr, Name string
	ID         [16]byte
	Ends       []int64 // end offsets before the crowd came
}

// Clients is the clients of a Load. One thread serves them all with epoll, so they leave most of the
// machine to the broker. Only one goroutine may use it.
type Clients struct {
	load      Load
	poller    int
	timer     int // wakes the thread when the next request is due
	sockets   []*rawsocket.Frames
	producers []*crowdProducer           // in the order in which their requests are due
	answered  []func(frame []byte) error // for each socket
	buffer    []byte

	acknowledged, consumed int64 // batches since the start

	// The state of a turn:
	more         func() bool // whether a producer sends again right after an answer
	open         int         // requests that are due and not acknowledged
	latencies    []float64   // ms
	lastProgress time.Time   // when a request last became due or was acknowledged
}

func Open(topic Topic, l Load) (_ *Clients, err error) {
	c := &Clients{load: l, poller: -1, timer: -1, buffer: make([]byte, 1<<20)}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	if c.poller, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return nil, err
	}
	if c.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC); err != nil {
		return nil, err
	}
	if err := unix.EpollCtl(c.poller, unix.EPOLL_CTL_ADD, c.timer,
		&unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: timerEvent}); err != nil {
		return nil, err
	}
	chance := rand.New(rand.NewPCG(1, 2))
	batch := smallRecords()
	for i := range l.Producers {
		p, err := openCrowdProducer(topic, batch, i*l.Wide%l.Partitions, l.Wide)
		if err != nil {
			return nil, fmt.Errorf("producer %d: %w", i+1, err)
		}
		p.phase = time.Duration(chance.Float64() * float64(c.period()))
		c.producers = append(c.producers, p)
		if err := c.watch(p.Frames, func(frame []byte) error { return c.acknowledge(p, frame) }); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(c.producers, func(a, b *crowdProducer) int { return cmp.Compare(a.phase, b.phase) })
	for i := range l.Consumers {
		each := l.Partitions / l.Consumers
		consumer, err := openCrowdConsumer(topic, i*each, each, l.Sessionless)
		if err != nil {
			return nil, fmt.Errorf("consumer %d: %w", i+1, err)
		}
		err = c.watch(consumer.Frames, func(frame []byte) error {
			batches, err := consumer.receive(frame)
			c.consumed += batches
			return err
		})
		if err := cmp.Or(err, consumer.fetch()); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// timerEvent marks the events of the timer. Those of a socket have its index.
const timerEvent = -1

func (c *Clients) watch(s *rawsocket.Frames, answered func(frame []byte) error) error {
	i := int32(len(c.sockets))
	c.sockets, c.answered = append(c.sockets, s), append(c.answered, answered)
	return unix.EpollCtl(c.poller, unix.EPOLL_CTL_ADD, s.FD, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: i})
}

func (c *Clients) Close() {
	for _, s := range c.sockets {
		unix.Close(s.FD)
	}
	unix.Close(c.timer)
	unix.Close(c.poller)
	c.sockets, c.timer, c.poller = nil, -1, -1
}

func (c *Clients) period() time.Duration {
	if c.load.Rate == 0 {
		return 0
	}
	return time.Duration(c.load.Producers) * time.Second / time.Duration(c.load.Rate)
}

// AtRate lets each producer send once in each period, at its own time, until more returns false. Each
// sends at least once. It returns the sorted times from when a request was due to its answer, in ms.
func (c *Clients) AtRate(more func() bool) ([]float64, error) {
	c.more, c.latencies = func() bool { return false }, nil
	period, next, ended := time.Now(), 0, false
	more()
	return c.serve(func() (wait time.Duration, err error) {
		for !ended {
			p := c.producers[next]
			due := period.Add(p.phase)
			if wait := time.Until(due); wait > 0 {
				return wait, nil
			}
			if err := c.request(p, due); err != nil {
				return 0, err
			}
			if next++; next == len(c.producers) {
				period, next, ended = period.Add(c.period()), 0, !more()
			}
		}
		return 0, nil
	})
}

// FlatOut is AtRate for producers that send a request as soon as the last one is answered.
func (c *Clients) FlatOut(more func() bool) ([]float64, error) {
	c.more, c.latencies = more, nil
	more()
	for _, p := range c.producers {
		if err := c.request(p, time.Now()); err != nil {
			return nil, err
		}
	}
	return c.serve(func() (time.Duration, error) { return 0, nil })
}

// serve handles answers until everything is sent, acknowledged and consumed. sendDue returns the time until
// the next request is due, or 0 after the last one.
func (c *Clients) serve(sendDue func() (time.Duration, error)) ([]float64, error) {
	events := make([]unix.EpollEvent, 256)
	for wait, due := time.Duration(0), true; ; {
		if due {
			var err error
			if wait, err = sendDue(); err != nil {
				return nil, err
			}
			if err := unix.TimerfdSettime(c.timer, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(wait.Nanoseconds())}, nil); err != nil {
				return nil, err
			}
			due = false
		}
		if wait == 0 && c.open == 0 && (c.load.Consumers == 0 || c.consumed == c.acknowledged) {
			slices.Sort(c.latencies)
			return c.latencies, nil
		}
		n, err := unix.EpollWait(c.poller, events, int(timeout.Response.Milliseconds()))
		if errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return nil, err
		}
		if wait == 0 && time.Since(c.lastProgress) > timeout.Response {
			return nil, fmt.Errorf("%d requests have no answer after %v; %d batches are acknowledged and %d consumed", c.open,
				timeout.Response, c.acknowledged, c.consumed)
		}
		for _, e := range events[:n] {
			if e.Fd == timerEvent {
				due = true
			} else if err := c.sockets[e.Fd].Receive(c.buffer, c.answered[e.Fd]); err != nil {
				return nil, err
			}
		}
	}
}

// request makes a request of a producer due. It waits if the one before has no answer yet.
func (c *Clients) request(p *crowdProducer, due time.Time) error {
	c.open++
	c.lastProgress = due
	if p.due = append(p.due, due); len(p.due) > 1 {
		return nil
	}
	return p.produce()
}

func (c *Clients) acknowledge(p *crowdProducer, frame []byte) error {
	now := time.Now()
	if err := p.check(frame); err != nil {
		return err
	}
	c.latencies = append(c.latencies, now.Sub(p.due[0]).Seconds()*1e3)
	c.open--
	c.acknowledged += int64(c.load.Wide)
	c.lastProgress = now
	if p.due = slices.Delete(p.due, 0, 1); len(p.due) > 0 {
		return p.produce()
	}
	if c.more() {
		return c.request(p, now)
	}
	return nil
}

// detachSocket ends the use of w, and returns its socket.
func detachSocket(w *wire.Conn) (*rawsocket.Frames, error) {
	fd, err := rawsocket.Detach(w.Socket.(*net.TCPConn))
	return &rawsocket.Frames{FD: fd}, err
}
