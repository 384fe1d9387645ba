package blackout

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// application is what a client does.
type application interface {
	// step does one piece of work. The client has made progress if it returns nil.
	step() error
	// forget drops all that a restart of the process would lose.
	forget()
}

var (
	errRestarted = errors.New("the client has started anew")
	errStopped   = errors.New("the client has stopped")
)

// requestTimeout is how long a client waits for a response.
const requestTimeout = 3 * time.Second

// client finds brokers and repeats requests for one application. It is away from a failure until the test lets it return.
type client struct {
	name string
	site *site
	rnd  *rand.Rand

	// Only the client's goroutine uses these.
	wires        map[int32]*simulator.Wire
	asks         int32 // the broker that it asks for others
	topics       map[string]kmsg.MetadataResponseTopic
	coordinators map[string]int32
	sentIn       int // the era of the last attempt

	away       atomic.Bool
	anew       atomic.Bool // it returns without its state
	returned   chan struct{}
	progressIn atomic.Int64 // the era in which its last successful step began, or −1
	lastErr    atomic.Pointer[error]
	stop       chan struct{}
	stopped    chan struct{}
}

func (s *site) newClient(name string) *client {
	c := &client{
		name:         name,
		site:         s,
		rnd:          rand.New(rand.NewPCG(s.rnd.Uint64(), 0)),
		wires:        map[int32]*simulator.Wire{},
		asks:         1,
		coordinators: map[string]int32{},
		returned:     make(chan struct{}, 1),
		stop:         make(chan struct{}),
		stopped:      make(chan struct{}),
	}
	c.progressIn.Store(-1)
	return c
}

// run calls the application about once in each interval, until the client stops.
func (c *client) run(app application, interval time.Duration) {
	defer close(c.stopped)
	defer c.disconnect()
	for {
		era := c.site.history.currentEra()
		err := app.step()
		switch {
		case err == nil:
			c.progressIn.Store(int64(era))
		case errors.Is(err, errRestarted):
			app.forget()
			c.disconnect()
			continue
		}
		if !c.sleep(between(c.rnd, interval/2, interval*3/2)) {
			return
		}
	}
}

// sleep returns false if the client stops.
func (c *client) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-c.stop:
		return false
	}
}

func (c *client) disconnect() {
	for _, w := range c.wires {
		w.Close()
	}
}

// comeBack ends the client's absence. Any goroutine may call it.
func (c *client) comeBack() {
	c.away.Store(false)
	async.Signal(c.returned)
}

// try repeats an attempt until it succeeds, or fails with an error after which Kafka's clients do not retry.
func (c *client) try(what string, attempt func() error) error {
	for {
		for c.away.Load() {
			select {
			case <-c.returned:
			case <-c.stop:
				return errStopped
			}
		}
		if c.anew.Swap(false) {
			return errRestarted
		}
		c.sentIn = c.site.history.currentEra()
		err := attempt()
		if err == nil {
			return nil
		}
		err = fmt.Errorf("%s: %w", what, err)
		c.lastErr.Store(&err)
		if isRefusal(err) {
			c.site.Note("%s: %v", c.name, err)
			return err
		}
		c.topics = nil
		clear(c.coordinators)
		c.asks = 1 + c.rnd.Int32N(int32(len(c.site.Nodes)))
		if !c.sleep(between(c.rnd, 200*time.Millisecond, 2*time.Second)) {
			return errStopped
		}
	}
}

// isRefusal reports whether a broker has responded with an error that a retry would not change.
func isRefusal(err error) bool {
	var known *kerr.Error
	if !errors.As(err, &known) {
		return false
	}
	return !known.Retriable && known != kerr.ConcurrentTransactions
}

// ask sends a request to a broker. R is the type of the response.
func ask[R kmsg.Response](c *client, broker int32, req kmsg.Request, version int16) (R, error) {
	resp, err := c.wire(broker).Ask(broker, req, version, requestTimeout)
	return resp.(R), err
}

func (c *client) wire(broker int32) *simulator.Wire {
	if c.wires[broker] == nil {
		c.wires[broker] = c.site.NewWire()
		c.wires[broker].ClientID = c.name
	}
	return c.wires[broker]
}

// askCoordinator is like ask. kind is simulator.GroupKey or simulator.TransactionKey.
func askCoordinator[R kmsg.Response](c *client, kind int8, key string, req kmsg.Request, version int16) (none R, err error) {
	name := fmt.Sprint(kind, key)
	broker, known := c.coordinators[name]
	if !known {
		broker, err = c.wire(c.asks).CoordinatorOf(c.asks, kind, key)
		if err != nil {
			return none, err
		}
		c.coordinators[name] = broker
	}
	return ask[R](c, broker, req, version)
}

// leader returns the leader of a topic's only partition.
func (c *client) leader(topic string) (int32, error) {
	if c.topics == nil {
		resp, err := ask[*kmsg.MetadataResponse](c, c.asks, kmsg.NewPtrMetadataRequest(), 12)
		if err != nil {
			return 0, err
		}
		c.topics = map[string]kmsg.MetadataResponseTopic{}
		for _, t := range resp.Topics {
			c.topics[*t.Topic] = t
		}
	}
	partitions := c.topics[topic].Partitions
	if len(partitions) == 0 || partitions[0].Leader < 0 {
		return 0, kerr.LeaderNotAvailable
	}
	return partitions[0].Leader, nil
}
