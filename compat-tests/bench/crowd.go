package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// crowdLoad describes many small clients of one topic. Each has a connection of its own.
type crowdLoad struct {
	name       string
	producers  int
	partitions int
	wide       int // partitions in each request, with one batch for each
	consumers  int // they share the partitions equally
	rate       int // requests a second of all producers; 0 means as many as the broker answers

	sessionless bool // the consumers have no fetch sessions
}

func (l crowdLoad) String() string { return l.name }

// crowdTopic is the topic of a crowd, at the broker that leads all its partitions.
type crowdTopic struct {
	addr, name string
	id         [16]byte
	ends       []int64 // end offsets before the crowd came
}

// crowd is the clients of a crowdLoad. One thread serves them all with epoll, so they leave most of the
// machine to the broker. Only one goroutine may use it.
type crowd struct {
	load      crowdLoad
	poller    int
	timer     int // wakes the thread when the next request is due
	sockets   []*frameSocket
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

func openCrowd(topic crowdTopic, l crowdLoad) (_ *crowd, err error) {
	c := &crowd{load: l, poller: -1, timer: -1, buffer: make([]byte, 1<<20)}
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	if c.poller, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return nil, err
	}
	if c.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC); err != nil {
		return nil, err
	}
	if err := unix.EpollCtl(c.poller, unix.EPOLL_CTL_ADD, c.timer, &unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: timerEvent}); err != nil {
		return nil, err
	}
	chance := rand.New(rand.NewPCG(1, 2))
	batch := smallRecords()
	for i := range l.producers {
		p, err := openCrowdProducer(topic, batch, i*l.wide%l.partitions, l.wide)
		if err != nil {
			return nil, fmt.Errorf("producer %d: %w", i+1, err)
		}
		p.phase = time.Duration(chance.Float64() * float64(c.period()))
		c.producers = append(c.producers, p)
		if err := c.watch(p.frameSocket, func(frame []byte) error { return c.acknowledge(p, frame) }); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(c.producers, func(a, b *crowdProducer) int { return cmp.Compare(a.phase, b.phase) })
	for i := range l.consumers {
		each := l.partitions / l.consumers
		consumer, err := openCrowdConsumer(topic, i*each, each, l.sessionless)
		if err != nil {
			return nil, fmt.Errorf("consumer %d: %w", i+1, err)
		}
		err = c.watch(consumer.frameSocket, func(frame []byte) error {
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

func (c *crowd) watch(s *frameSocket, answered func(frame []byte) error) error {
	i := int32(len(c.sockets))
	c.sockets, c.answered = append(c.sockets, s), append(c.answered, answered)
	return unix.EpollCtl(c.poller, unix.EPOLL_CTL_ADD, s.fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: i})
}

func (c *crowd) close() {
	for _, s := range c.sockets {
		unix.Close(s.fd)
	}
	unix.Close(c.timer)
	unix.Close(c.poller)
	c.sockets, c.timer, c.poller = nil, -1, -1
}

func (c *crowd) period() time.Duration {
	if c.load.rate == 0 {
		return 0
	}
	return time.Duration(c.load.producers) * time.Second / time.Duration(c.load.rate)
}

// during returns a function that is true for a time, counted from its first call.
func during(d time.Duration) func() bool {
	var begin time.Time
	return func() bool {
		if begin.IsZero() {
			begin = time.Now()
		}
		return time.Since(begin) < d
	}
}

// atRate lets each producer send once in each period, at its own time, until more returns false. Each
// sends at least once. It returns the sorted times from when a request was due to its answer, in ms.
func (c *crowd) atRate(more func() bool) ([]float64, error) {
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

// flatOut is atRate for producers that send a request as soon as the last one is answered.
func (c *crowd) flatOut(more func() bool) ([]float64, error) {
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
func (c *crowd) serve(sendDue func() (time.Duration, error)) ([]float64, error) {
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
		if wait == 0 && c.open == 0 && (c.load.consumers == 0 || c.consumed == c.acknowledged) {
			slices.Sort(c.latencies)
			return c.latencies, nil
		}
		n, err := unix.EpollWait(c.poller, events, int(answerLimit.Milliseconds()))
		if errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return nil, err
		}
		if wait == 0 && time.Since(c.lastProgress) > answerLimit {
			return nil, fmt.Errorf("%d requests have no answer after %v; %d batches are acknowledged and %d consumed", c.open, answerLimit, c.acknowledged, c.consumed)
		}
		for _, e := range events[:n] {
			if e.Fd == timerEvent {
				due = true
			} else if err := c.sockets[e.Fd].receive(c.buffer, c.answered[e.Fd]); err != nil {
				return nil, err
			}
		}
	}
}

// request makes a request of a producer due. It waits if the one before has no answer yet.
func (c *crowd) request(p *crowdProducer, due time.Time) error {
	c.open++
	c.lastProgress = due
	if p.due = append(p.due, due); len(p.due) > 1 {
		return nil
	}
	return p.produce()
}

func (c *crowd) acknowledge(p *crowdProducer, frame []byte) error {
	now := time.Now()
	if err := p.check(frame); err != nil {
		return err
	}
	c.latencies = append(c.latencies, now.Sub(p.due[0]).Seconds()*1e3)
	c.open--
	c.acknowledged += int64(c.load.wide)
	c.lastProgress = now
	if p.due = slices.Delete(p.due, 0, 1); len(p.due) > 0 {
		return p.produce()
	}
	if c.more() {
		return c.request(p, now)
	}
	return nil
}
