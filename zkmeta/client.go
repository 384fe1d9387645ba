package zkmeta

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// ErrNotController is returned by a fenced write after another broker has been elected controller. The caller must resign at
// once.
var ErrNotController = errors.New("zkmeta: no longer the controller")

// ErrNoController is returned by writes that need an elected controller in the cluster,
// while there is none, or while a KRaft controller has taken over.
var ErrNoController = errors.New("zkmeta: the cluster has no controller")

// Client has one part for each kind of the cluster's state. Code that needs one kind holds only that
// part. All methods of the parts may be called concurrently. While ZooKeeper cannot be reached they
// wait until ctx ends.
//
// A Client made by New uses the session that is current when a method is called. InSession
// returns a Client for one session: after that session has ended, all methods of its parts fail with
// session.ErrExpired. So an operation that was planned in one session is never done in the next.
//
// A read can set a watch. A watch fires once, and ends with its session.
type Client struct {
	Cluster  *Cluster
	Brokers  *Brokers
	Members  *Members
	Election *Election
	Topics   *Topics
	Requests *Requests
	Configs  *Configs
	ACLs     *ACLs
	Tokens   *Tokens
	Offsets  *Offsets

	RemoteDeletions *RemoteDeletions
	Losses          *Losses
	Faults          *Faults

	tree         tree
	maxFencedOps int
}

// New returns a Client that uses zk, which need not be started yet.
func New(zk *session.Client) *Client {
	return newClient(tree{zk: zk}, new(atomic.Int64), new(topicJournals), maxFencedOps)
}

// newClient builds the parts. registered is the id of the last session in which this process registered its broker. journals list
// this process's recent writes of topics. Both outlast sessions, so InSession passes them on to its Client.
func newClient(z tree, registered *atomic.Int64, journals *topicJournals, maxFencedOps int) *Client {
	return &Client{
		Cluster:         &Cluster{z},
		Brokers:         &Brokers{z, registered},
		Members:         &Members{z},
		Election:        &Election{z},
		Topics:          &Topics{z, journals},
		Requests:        &Requests{z},
		Configs:         &Configs{tree: z},
		ACLs:            &ACLs{z},
		Tokens:          &Tokens{z},
		Offsets:         &Offsets{z},
		RemoteDeletions: &RemoteDeletions{z},
		Losses:          &Losses{z},
		Faults:          &Faults{z},
		tree:            z,
		maxFencedOps:    maxFencedOps,
	}
}

// InSession returns a Client that works in one session only.
func (c *Client) InSession(id session.ID) *Client {
	return newClient(c.tree.inSession(id), c.Brokers.registered, c.Topics.journals, c.maxFencedOps)
}

// Fenced returns the writer for a controller. claim identifies the election that it has won, and the session to use.
func (c *Client) Fenced(claim Claim) *Fenced {
	z := c.tree.inSession(claim.Session)
	return &Fenced{tree: z, claim: claim, maxOps: c.maxFencedOps, topics: Topics{z, c.Topics.journals}}
}

// WriteSeparately gives each fenced write its own ZooKeeper transaction. With it, tests can interrupt
// the controller between any two writes. Call it before other goroutines use c.
func (c *Client) WriteSeparately() { c.maxFencedOps = 1 }

// Session returns the underlying ZooKeeper client.
func (c *Client) Session() *session.Client { return c.tree.zk }

func nowMS() int64 { return time.Now().UnixMilli() }
