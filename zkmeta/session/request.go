package session

import (
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// This file turns an Op into a ZooKeeper request, and the response into a Result. An Op can be a multi with several parts. The
// parts of an OpMulti are writes and checks, which succeed or fail together. The parts of an OpMultiRead are reads.

func absolute(chroot, path string) string {
	if path == "/" && chroot != "" {
		return chroot
	}
	return chroot + path
}

func relative(chroot, path string) string {
	if path == chroot {
		return "/"
	}
	if strings.HasPrefix(path, chroot+"/") {
		return path[len(chroot):]
	}
	return path
}

// record returns the body of the request for op. It returns an error for operations that
// every server would reject.
func (op *Op) record(cfg *Config) (zkproto.Record, error) {
	if op.isMulti() {
		multi := &zkproto.MultiRequest{Ops: make([]zkproto.Operation, len(op.multi))}
		for i := range op.multi {
			part := &op.multi[i]
			var allowedIn zkproto.Op
			switch part.kind {
			case zkproto.OpCreate, zkproto.OpSetData, zkproto.OpDelete, zkproto.OpCheck:
				allowedIn = zkproto.OpMulti
			case zkproto.OpGetData, zkproto.OpGetChildren:
				allowedIn = zkproto.OpMultiRead
			default:
				return nil, fmt.Errorf("%v is not allowed in a multi", part.kind)
			}
			if op.kind != allowedIn {
				return nil, fmt.Errorf("%v is not allowed in a %v", part.kind, op.kind)
			}
			body, err := part.record(cfg)
			if err != nil {
				return nil, err
			}
			multi.Ops[i] = zkproto.Operation{Op: part.kind, Request: body}
		}
		return multi, nil
	}
	if err := zkproto.CheckPath(op.path); err != nil {
		return nil, err
	}
	if op.kind == zkproto.OpCreate && op.path == "/" {
		return nil, errors.New("the root node always exists")
	}
	path := op.absolutePath(cfg.Chroot)
	switch op.kind {
	case zkproto.OpGetData, zkproto.OpGetChildren, zkproto.OpGetChildren2, zkproto.OpExists:
		return &zkproto.PathWatchRequest{Path: path, Watch: op.watch != nil}, nil
	case zkproto.OpAddWatch:
		return &zkproto.AddWatchRequest{Path: path, Mode: zkproto.AddWatchPersistent}, nil
	case zkproto.OpCreate:
		return &zkproto.CreateRequest{Path: path, Data: op.data, ACL: cfg.ACL(op.path), Mode: op.mode}, nil
	case zkproto.OpSetData:
		return &zkproto.SetDataRequest{Path: path, Data: op.data, Version: op.version}, nil
	case zkproto.OpSetACL:
		return &zkproto.SetACLRequest{Path: path, ACL: op.acl, Version: AnyVersion}, nil
	case zkproto.OpDelete, zkproto.OpCheck:
		return &zkproto.DeleteRequest{Path: path, Version: op.version}, nil
	case zkproto.OpSync, zkproto.OpGetACL:
		return &zkproto.PathRequest{Path: path}, nil
	}
	return nil, errors.New("the Op was not created by a function of this package")
}

// decode reads the response to op into r. An error code from the server goes into r.Err. decode itself returns an error only
// if the response cannot be decoded; then the connection must be closed.
func (op *Op) decode(chroot string, code zkproto.Error, body []byte, r *Result) error {
	if code != 0 {
		r.Err = op.wrapError(code)
		return nil
	}
	response := zkproto.NewResponse(op.kind)
	if err := zkproto.Unmarshal(body, response); err != nil {
		return fmt.Errorf("response to %v: %w", op.kind, err)
	}
	if op.noChroot {
		chroot = ""
	}
	if multi, ok := response.(*zkproto.MultiResponse); ok {
		return op.decodeMulti(chroot, multi, r)
	}
	op.copyResponse(chroot, response, r)
	return nil
}

func (op *Op) copyResponse(chroot string, response zkproto.Record, r *Result) {
	switch response := response.(type) {
	case *zkproto.GetDataResponse:
		r.Data = response.Data
		r.Stat = response.Stat
	case *zkproto.GetChildrenResponse:
		r.Children = response.Children
	case *zkproto.GetChildren2Response:
		r.Children = response.Children
		r.Stat = response.Stat
	case *zkproto.GetACLResponse:
		r.ACL = response.ACL
		r.Stat = response.Stat
	case *zkproto.StatResponse:
		r.Stat = response.Stat
	case *zkproto.PathResponse:
		r.Path = relative(chroot, response.Path)
	}
}

// decodeMulti puts the result of each part into r.Multi. If a part of an OpMulti has failed, its error also becomes r.Err,
// and all other parts get ErrRolledBack.
func (op *Op) decodeMulti(chroot string, response *zkproto.MultiResponse, r *Result) error {
	if len(response.Results) != len(op.multi) {
		return fmt.Errorf("response to a multi of %d operations has %d results", len(op.multi), len(response.Results))
	}
	r.Multi = make([]Result, len(op.multi))
	if op.kind == zkproto.OpMultiRead {
		return op.decodeReads(chroot, response.Results, r.Multi)
	}
	failedPart, err := response.Err()
	for i := range op.multi {
		part := &op.multi[i]
		result := &r.Multi[i]
		switch {
		case err == nil:
			if got := response.Results[i].Op; got != part.kind {
				return fmt.Errorf("response to a multi has a result of %v for a %v", got, part.kind)
			}
			part.copyResponse(chroot, response.Results[i].Response, result)
		case i == failedPart:
			result.Err = part.wrapError(err)
			r.Err = result.Err
		default:
			result.Err = part.wrapError(ErrRolledBack)
		}
	}
	return nil
}

// decodeReads copies the results of a multiRead. Each read succeeds or fails on its own.
func (op *Op) decodeReads(chroot string, from []zkproto.Result, to []Result) error {
	for i := range op.multi {
		part := &op.multi[i]
		got := &from[i]
		switch {
		case got.Err != 0:
			to[i].Err = part.wrapError(got.Err)
		case got.Op != part.kind:
			return fmt.Errorf("response to a multiRead has a result of %v for a %v", got.Op, part.kind)
		default:
			part.copyResponse(chroot, got.Response, &to[i])
		}
	}
	return nil
}

func (op *Op) isMulti() bool { return op.kind == zkproto.OpMulti || op.kind == zkproto.OpMultiRead }

// wrapError returns err with the operation and its path. A multi has no path, so it is named by the path of its first part.
func (op *Op) wrapError(err error) *OpError {
	path := op.path
	if op.isMulti() && len(op.multi) > 0 {
		path = op.multi[0].path
	}
	return &OpError{Op: op.kind.String(), Path: path, Err: err}
}

func (op *Op) absolutePath(chroot string) string {
	if op.noChroot {
		return op.path
	}
	return absolute(chroot, op.path)
}

// Size estimates the size of the request in bytes.
func (op *Op) Size() int {
	const overhead = 128 // for the header, the fixed fields and an ACL
	size := overhead + len(op.path) + len(op.data)
	for i := range op.multi {
		size += op.multi[i].Size()
	}
	return size
}
