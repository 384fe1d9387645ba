package session

import (
	"context"
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// Do sends ops in order, without waiting for responses in between. It returns one result per
// operation, in the same order. When the connection is lost, it waits for the next one and
// sends the outstanding operations again; see Result.Resent.
//
// All operations run in the given session. If that is not the current session, or it ends,
// the remaining results have ErrExpired. Session 0 means the session that is current when Do
// begins, or the next one if there is none. If ctx ends, the remaining results have its
// error, and it is unknown whether those operations were done. Do must not be called from a
// watch or a listener.
func (c *Client) Do(ctx context.Context, session ID, ops ...Op) []Result {
	begun := time.Now()
	defer func() { c.counts.waited.Add(int64(time.Since(begun))) }()
	results := make([]Result, len(ops))
	calls := c.newCalls(ops, results)
	for len(calls) > 0 {
		cn, id, err := c.await(ctx, session)
		if err != nil {
			for _, k := range calls {
				results[k.index] = k.failed(err)
			}
			return results
		}
		session = id // if it was 0, later attempts must stay in this session
		done, rest := c.attempt(ctx, cn, calls)
		for _, k := range done {
			results[k.index] = k.outcome()
		}
		calls = calls[:0] // the array is free again, because the connection has copied the pointers that it needs
		for _, k := range rest {
			if k.keepsBreakingConns() {
				results[k.index] = k.failed(&TooLargeError{Size: k.op.Size()})
				continue
			}
			calls = append(calls, k)
		}
	}
	return results
}

// Do1 does one operation. err is the error of the result.
func (c *Client) Do1(ctx context.Context, session ID, op Op) (Result, error) {
	r := c.Do(ctx, session, op)[0]
	return r, r.Err
}

// newCalls returns a call for each valid operation. A call tracks the operation until it has a result. The errors of the invalid
// operations go into results.
func (c *Client) newCalls(ops []Op, results []Result) []*call {
	calls := make([]*call, 0, len(ops))
	for i := range ops {
		body, err := ops[i].record(&c.cfg)
		if err == nil && ops[i].Size() > c.cfg.MaxPacketBytes {
			err = &TooLargeError{Size: ops[i].Size(), Limit: c.cfg.MaxPacketBytes}
		}
		if err != nil {
			results[i].Err = ops[i].wrapError(err)
			continue
		}
		calls = append(calls, &call{op: &ops[i], body: body, index: i})
	}
	return calls
}

// maxLostConns limits the attempts of a request that may itself be breaking the connection.
const maxLostConns = 3

// keepsBreakingConns reports whether a call must be given up, because sending it again forever would block all other requests.
func (k *call) keepsBreakingConns() bool {
	mayBeRefused := k.op.Size() > zkproto.DefaultMaxFrame // a server with the default packet limit closes the connection
	mayTimeOut := k.op.kind == zkproto.OpMultiRead        // its response may take longer than the connection's timeout
	return k.lostConns >= maxLostConns && (mayBeRefused || mayTimeOut)
}

// await waits for a connection of the given session, and returns it with the session's id. Session 0 means the
// current session, or the next one if there is none.
func (c *Client) await(ctx context.Context, session ID) (*conn, ID, error) {
	for {
		if ctx.Err() != nil {
			return nil, 0, context.Cause(ctx)
		}
		c.mu.Lock()
		cn := c.conn
		id := c.session.id
		changed := c.changed
		stopping := c.stopping
		c.mu.Unlock()
		if session == 0 {
			session = id // id is 0 while there is no session; once there is one, only that one is accepted
		}
		switch {
		case stopping:
			return nil, 0, ErrStopped
		case session != 0 && id != session:
			return nil, 0, ErrExpired
		case cn != nil && !async.IsClosed(cn.dead): // a dead connection stays in c.conn for a moment, and counts as none
			return cn, session, nil
		}
		if async.Wait(ctx, changed) != nil {
			return nil, 0, context.Cause(ctx)
		}
	}
}

// attempt sends calls on one connection. It returns the calls that got a result, and the remaining ones in order. Calls remain only
// if the connection or ctx has ended.
func (c *Client) attempt(ctx context.Context, cn *conn, calls []*call) (done, rest []*call) {
	sent, unsent := c.sendInGroups(ctx, cn, calls)
	for _, g := range sent {
		select {
		case <-g.done:
			for _, k := range g.calls {
				if errors.Is(k.result.Err, errConnection) {
					k.lostConns++
					rest = append(rest, k)
				} else {
					done = append(done, k)
				}
			}
		case <-ctx.Done():
			// The connection may still store results in these calls, so return copies. The copies are never sent: ctx has ended, so
			// the next c.await fails, and Do gives them that error.
			for _, k := range g.calls {
				rest = append(rest, &call{op: k.op, index: k.index, lostConns: k.lostConns})
			}
		}
	}
	return done, append(rest, unsent...)
}

// sendInGroups sends calls, several at a time, until the connection or ctx ends. Each call in flight holds a slot of c.slots.
func (c *Client) sendInGroups(ctx context.Context, cn *conn, calls []*call) (sent []*group, unsent []*call) {
	for len(calls) > 0 {
		n := c.takeSlots(ctx, cn, groupSize(calls))
		if n == 0 {
			break
		}
		g := newGroup(calls[:n:n], c.freeSlot)
		if !cn.send(g) {
			for range n {
				c.freeSlot()
			}
			break
		}
		sent = append(sent, g)
		calls = calls[n:]
	}
	return sent, calls
}

// takeSlots waits for one free slot, and then takes further slots that are free at that moment, up to the given total. It returns
// how many it has taken, or 0 if the connection or ctx ends first.
func (c *Client) takeSlots(ctx context.Context, cn *conn, most int) int {
	select {
	case c.slots <- struct{}{}:
	case <-cn.dead:
		return 0
	case <-ctx.Done():
		return 0
	}
	for n := 1; n < most; n++ {
		select {
		case c.slots <- struct{}{}:
		default:
			return n
		}
	}
	return most
}

func (c *Client) freeSlot() { <-c.slots }
