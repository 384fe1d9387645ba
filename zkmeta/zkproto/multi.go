package zkproto

// A multi has a list of writes, and a "multiRead" a list of reads. These lists have no length on the wire. Each element follows a
// header, and a last header marks the end. The package's generic encoder cannot handle such lists. So the method fields returns a
// codec here: an encode and a decode function.

// Operation is one part of a multi or multiRead.
type Operation struct {
	Op      Op
	Request Record // the body that NewRequest(Op) returns
}

// MultiRequest is the body of multi (all kinds of create, delete, setData, check) and
// multiRead (getData, getChildren).
type MultiRequest struct {
	Ops []Operation
}

// multiNoCode is the error code in a header that needs none: in requests, and at the end of a list.
const multiNoCode Error = -1

// appendMultiHeader appends the header of an operation or result. With done, the header marks the end of the list instead.
func appendMultiHeader(dst []byte, op Op, done bool, err Error) []byte {
	dst = AppendInt(dst, int32(op))
	dst = AppendBool(dst, done)
	return AppendInt(dst, int32(err))
}

func appendMultiEnd(dst []byte) []byte {
	const done = true
	return appendMultiHeader(dst, OpError, done, multiNoCode)
}

func (d *Decoder) multiHeader() (op Op, done bool, err Error) {
	return Op(d.Int()), d.Bool(), Error(d.Int())
}

func (r *MultiRequest) fields() []any { return []any{codec{r.encode, r.decode}} }

func (r *MultiRequest) encode(dst []byte) []byte {
	for _, o := range r.Ops {
		dst = appendMultiHeader(dst, o.Op, false, multiNoCode)
		dst = Append(dst, o.Request)
	}
	return appendMultiEnd(dst)
}

func (r *MultiRequest) decode(d *Decoder) {
	r.Ops = nil
	for {
		op, done, _ := d.multiHeader()
		if done || d.r.Failed() {
			return
		}
		var req Record
		switch op {
		case OpCreate, OpCreate2, OpCreateContainer, OpCreateTTL, OpDelete, OpSetData, OpCheck, OpGetData, OpGetChildren:
			req = NewRequest(op)
		default:
			d.fail("%v is not allowed in a multi", op)
			return
		}
		d.Record(req)
		if d.r.Failed() {
			return
		}
		// Both kinds of request share this decoder, but one list must have only reads or only writes.
		if len(r.Ops) > 0 && isRead(op) != isRead(r.Ops[0].Op) {
			d.fail("a multi of reads and writes")
			return
		}
		r.Ops = append(r.Ops, Operation{op, req})
	}
}

func isRead(op Op) bool { return op == OpGetData || op == OpGetChildren }

// Result is the result of one operation of a multi. After a success, Response has the type that NewResponse(Op) returns, or is nil
// for delete and check.
//
// If one operation of a multi fails, none is done, and Op is OpError in all results. The failed operation has its own error.
// Those before it have Err 0, and those after it ErrRuntimeInconsistency. In a multiRead each operation succeeds or fails on its own.
type Result struct {
	Op       Op
	Err      Error
	Response Record
}

// MultiResponse is the response to multi and multiRead.
type MultiResponse struct {
	Results []Result
}

// Err returns the index and the error of the operation that made a multi fail. If there is none, it returns -1 and nil.
// ErrRuntimeInconsistency normally marks the operations after the failed one, so it counts only if there is no other error.
func (r *MultiResponse) Err() (int, error) {
	for i, res := range r.Results {
		if res.Err != 0 && res.Err != ErrRuntimeInconsistency {
			return i, res.Err
		}
	}
	for i, res := range r.Results {
		if res.Err != 0 {
			return i, res.Err
		}
	}
	return -1, nil
}

func (r *MultiResponse) fields() []any { return []any{codec{r.encode, r.decode}} }

func (r *MultiResponse) encode(dst []byte) []byte {
	for _, res := range r.Results {
		if res.Op == OpError || res.Err != 0 {
			dst = appendMultiHeader(dst, OpError, false, res.Err)
			dst = AppendInt(dst, int32(res.Err)) // the body of an error repeats the code
			continue
		}
		op := res.Op
		if op == OpCreateContainer || op == OpCreateTTL {
			op = OpCreate2 // results have only two kinds of create
		}
		dst = appendMultiHeader(dst, op, false, 0)
		if res.Response != nil {
			dst = Append(dst, res.Response)
		}
	}
	return appendMultiEnd(dst)
}

func (r *MultiResponse) decode(d *Decoder) {
	r.Results = nil
	for {
		op, done, _ := d.multiHeader()
		if done || d.r.Failed() {
			return
		}
		res := Result{Op: op}
		switch op {
		case OpError:
			res.Err = Error(d.Int())
		case OpDelete, OpCheck: // these results have no body
		case OpCreate, OpCreate2, OpSetData, OpGetData, OpGetChildren:
			res.Response = NewResponse(op)
			d.Record(res.Response)
		default:
			d.fail("%v in the response to a multi", op)
		}
		if d.r.Failed() {
			return
		}
		r.Results = append(r.Results, res)
	}
}
