package zkserver

import (
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// This file runs the server's transactions. Each increments l.zxid and decrements it again after an error. So, unlike in ZooKeeper, a
// failed request uses no zxid. The operations collect their events in l.watchEvents, and the watches fire only when the whole
// transaction has succeeded.

// transact runs f as one transaction. It fails while the disk is full.
func (l *loop) transact(f func() (zkproto.Record, error)) (zkproto.Record, error) {
	if !l.acceptsWrites() {
		return nil, zkproto.ErrQuotaExceeded
	}
	l.zxid++
	body, err := f()
	if err != nil {
		l.zxid--
		return nil, err
	}
	l.fireAllWatches()
	return body, nil
}

// multi applies all operations of a request, or none of them. Each operation sees the changes of
// those before it. Errors are in the results, not in the response's header.
func (l *loop) multi(c *conn, r *zkproto.MultiRequest) (zkproto.Record, error) {
	// An invalid create mode, or a read among the operations, fails the whole request as if it could not be parsed.
	for _, o := range r.Ops {
		switch req := o.Request.(type) {
		case *zkproto.CreateRequest:
			if !req.Mode.Valid() {
				return nil, zkproto.ErrMarshalling
			}
		case *zkproto.PathWatchRequest: // the body of a read, such as getData
			return nil, zkproto.ErrMarshalling
		}
	}
	if !l.acceptsWrites() {
		return nil, zkproto.ErrQuotaExceeded
	}
	resp := &zkproto.MultiResponse{Results: make([]zkproto.Result, 0, len(r.Ops))}
	l.zxid++
	l.tree.beginMulti()
	for i, o := range r.Ops {
		body, err := l.write(c, o.Op, o.Request)
		if err == nil {
			resp.Results = append(resp.Results, zkproto.Result{Op: o.Op, Response: body})
			continue
		}
		l.tree.rollbackMulti()
		clear(l.watchEvents)
		l.watchEvents = l.watchEvents[:0]
		l.zxid--
		return failedMulti(len(r.Ops), i, err), nil
	}
	l.tree.commitMulti()
	l.fireAllWatches()
	return resp, nil
}

// failedMulti returns the results of a failed multi. Operations before the failed one have
// error 0. Those after it were not tried, and have ErrRuntimeInconsistency.
func failedMulti(ops, failed int, err error) *zkproto.MultiResponse {
	resp := &zkproto.MultiResponse{Results: make([]zkproto.Result, ops)}
	for i := range resp.Results {
		resp.Results[i].Op = zkproto.OpError
		switch {
		case i == failed:
			resp.Results[i].Err = errorCode(err)
		case i > failed:
			resp.Results[i].Err = zkproto.ErrRuntimeInconsistency
		}
	}
	return resp
}

func (l *loop) fireAllWatches() {
	for _, h := range l.watchEvents {
		l.fireWatches(h)
	}
	clear(l.watchEvents)
	l.watchEvents = l.watchEvents[:0]
}
