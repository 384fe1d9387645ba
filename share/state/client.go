package state

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// ClientConfig is what a Client needs. Only Logger is optional.
type ClientConfig struct {
	BrokerID int32
	View     *cluster.View
	Sender   peer.Sender
	// CreateTopic creates __share_group_state. It returns nil if the topic exists or is being created.
	CreateTopic func(ctx context.Context) error
	Timeout     time.Duration // for how long a call is repeated
	Logger      *slog.Logger
}

// Client reads and changes the states of share-partitions, whichever broker coordinates them. Safe
// for concurrent use.
//
// A method with a callback done calls it once, with no lock held: before the method returns, or from the goroutine that acknowledges
// a write. The callback must not block, and is allowed to call the client. The calls for one key take effect in their order.
// A call is repeated while its coordinator is not available. After ClientConfig.Timeout its error wraps
// kerr.CoordinatorNotAvailable, and it is unknown whether the call has had its effect.
type Client struct {
	cfg     ClientConfig
	local   *Coordinator       // this broker's share coordinator
	finder  coordinator.Client // finds the coordinator of a key
	remote  *outbox            // sends requests to other brokers
	creator *topicCreator      // creates __share_group_state when it is first needed
	tasks   *async.Group
	onReset func(Key)

	mu     sync.Mutex
	queues map[Key]*queue // the calls that wait for their results; enqueue (client_queue.go) adds and sends them
}

// call is one call of a Client's method that has not got its result yet.
type call struct {
	op     Op
	update Update
	// guarded makes the call conditional. A guarded OpInitialize takes effect only if there is no state yet, and a guarded OpWrite
	// only if its state epoch is exactly the current one.
	guarded   bool
	deadline  time.Time
	withdrawn bool // see Client.Withdraw
	// One of these callbacks is set.
	done       func(error)                // for OpInitialize, OpDelete and OpReset
	written    func(full bool, err error) // for OpWrite
	withResult func(Result)               // for OpRead and OpSummary
}

// NewClient returns the client of the broker with this coordinator. It needs no start.
func NewClient(cfg ClientConfig, local *Coordinator) *Client {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	t := &async.Group{}
	return &Client{
		cfg:     cfg,
		local:   local,
		tasks:   t,
		onReset: func(Key) {},
		queues:  map[Key]*queue{},
		finder:  coordinator.Client{Topic: protocol.ShareGroupStateTopic, View: cfg.View},
		remote:  newOutbox(cfg.Sender, cfg.Timeout, t),
		creator: &topicCreator{create: cfg.CreateTopic, logger: cfg.Logger, tasks: t},
	}
}

// Stop ends the calls that are being repeated or wait for another broker. Later calls fail.
func (c *Client) Stop() { c.tasks.Stop() }

// Read returns the state to the partition's leader, and fences all earlier leaders. Its own errors are
// ErrNotInitialized, kerr.FencedLeaderEpoch and kerr.UnknownTopicOrPartition.
func (c *Client) Read(key Key, leaderEpoch int32, done func(State, error)) {
	c.enqueue(key, call{op: OpRead, update: Update{LeaderEpoch: leaderEpoch}, withResult: func(r Result) {
		done(State{StateEpoch: r.StateEpoch, StartOffset: r.StartOffset, Batches: r.Batches, pages: r.pages}, r.Err)
	}})
}

// Write changes the state that Read has returned. With a nil error the change is durable. u.Batches
// must not change until done is called. Errors are those of Read, and kerr.FencedStateEpoch.
//
// If full is true, the state should not grow. The leader then delivers no new records, until a Check
// or a Write reports that there is room again.
func (c *Client) Write(key Key, u Update, done func(full bool, err error)) {
	c.enqueue(key, call{op: OpWrite, update: u, guarded: true, written: done})
}

// Check returns the result that a Write with these epochs would get. It writes nothing.
func (c *Client) Check(key Key, stateEpoch, leaderEpoch int32, done func(full bool, err error)) {
	c.Write(key, Update{StateEpoch: stateEpoch, LeaderEpoch: leaderEpoch, StartOffset: NoOffset}, done)
}

// Initialize creates a state, unless there is one. startOffset may be NoOffset. It sends the same operation as Replace, but as a
// guarded request, so that an existing state stays.
func (c *Client) Initialize(key Key, stateEpoch int32, startOffset int64, done func(error)) {
	c.enqueue(key, call{op: OpInitialize, update: Update{StateEpoch: stateEpoch, StartOffset: startOffset}, guarded: true, done: done})
}

// Replace replaces the state by one that has only a start offset, and tells the partition's leader.
// stateEpoch must be at least that of the old state, or −1 to keep it.
func (c *Client) Replace(key Key, stateEpoch int32, startOffset int64, done func(error)) {
	u := Update{StateEpoch: stateEpoch, StartOffset: startOffset}
	c.enqueue(key, call{op: OpInitialize, update: u, done: c.notifyLeaderThen(key, done)})
}

// Delete deletes the state, if there is one, and tells the partition's leader.
func (c *Client) Delete(key Key, done func(error)) {
	c.enqueue(key, call{op: OpDelete, done: c.notifyLeaderThen(key, func(err error) {
		if errors.Is(err, kerr.UnknownTopicOrPartition) { // the coordinator has no state of it
			err = nil
		}
		done(err)
	})})
}

// notifyLeaderThen returns the callback for a "reset", which is a Replace or a Delete. The callback sends the notification OpReset to
// the partition's leader, and then calls done. It does so after an error too; a reset that has timed out may have had its effect.
// A leader that misses the notification learns of the reset from its next Check or Write.
func (c *Client) notifyLeaderThen(key Key, done func(error)) func(error) {
	return func(err error) {
		// done gets the result of the reset itself. The result of the notification is ignored.
		c.enqueue(key, call{op: OpReset, done: func(error) { done(err) }})
	}
}

// Withdraw makes the calls of Initialize, Replace and Delete for a key fail instead of being sent again.
// It is for a group coordinator that was replaced, and must not change a state that its successor already uses.
func (c *Client) Withdraw(key Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if q := c.queues[key]; q != nil {
		for i := range q.calls {
			op := q.calls[i].op
			q.calls[i].withdrawn = op == OpInitialize || op == OpDelete // Replace also uses OpInitialize
		}
	}
}

var errWithdrawn = apierror.New(kerr.RequestTimedOut, "The request to the share coordinator was withdrawn.")

// ReadSummary returns the summary of a state. If there is no state, its start offset is NoOffset.
func (c *Client) ReadSummary(key Key, done func(Summary, error)) {
	c.enqueue(key, call{op: OpSummary, withResult: func(r Result) { done(r.Summary, r.Err) }})
}

// OnReset sets the function that is called when the state of a partition that this broker leads was
// replaced or deleted. It must be set before the broker serves requests, and must not block.
func (c *Client) OnReset(f func(Key)) { c.onReset = f }

// Serve handles a request that has come to this broker.
func (c *Client) Serve(r *Request) { c.serve(r.Key.String(), r) }

func (c *Client) serve(name string, r *Request) {
	if r.Op == OpReset { // the notification of notifyLeaderThen, which is for the leader and not for the coordinator
		c.onReset(r.Key)
		r.Respond(Result{Summary: noState})
		return
	}
	c.local.handle(name, r)
}
